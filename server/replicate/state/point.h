/* point.h: recovery points as a remote stores them, for hosts and for `kofn site restore`.
 *
 * A point is a JSON document in the catalog's bucket, encrypted like the catalog.
 * docs/internals/points.md describes its members. */
#ifndef KOFN_SERVER_REPLICATE_POINT_H
#define KOFN_SERVER_REPLICATE_POINT_H

#include <jansson.h>

#include "server/catalog/cluster/sealed.h"
#include "server/copy/store/store.h"
#include "server/replicate/state/receipts.h"
#include "server/s3/history/points.h"

struct s3;

#define POINT_BYTES_MAX (64u << 20)
#define POINT_REQUEST_MS 20000
#define TALLY_GROUPS 64

/* Where the points of one cluster are. */
struct point_place {
  struct remote *remote;
  struct slice bucket;
  const struct catalog_key *key; /* for point_find; its salt is `cluster` */
  char cluster[ID128_HEX_LEN + 1];
};
struct point_key {
  char text[96];
};
/* Consecutive points are versions of one key, and later keys sort first. */
struct point_key point_key(const struct point_place *place, const char *folder, uint64_t number);

static inline uint64_t point_get(const json_t *object, const char *name) {
  return (uint64_t)json_integer_value(json_object_get(object, name));
}
static inline void point_set(json_t *object, const char *name, uint64_t value) {
  json_object_set_new(object, name, json_integer((json_int_t)value));
}

/* Limits for a search. Each may be 0, for none. */
struct point_query {
  uint64_t number, time_ms;
  uint64_t stored_ms; /* by the remote's clock */
};
/* Finds the last point within the limits, or NULL. It adds its "stored_ms", and the number of later
 * ones that are "unreadable". Returns false if the remote fails, and says why in WHY_BYTES. */
_waits_ bool point_find(const struct point_place *place, struct point_query query,
                        json_t **ret_point, char *why);

/* Returns whether a bucket can be read as it was at a time of its store's clock. */
static inline bool point_can_cut(const struct store_traits *traits) {
  return traits->versioned && (traits->history || !traits->kofn);
}

/* Some stores keep one version of a folder, so a later one may have replaced that of the point. */
static inline bool point_may_have_folder(const struct store_traits *traits,
                                         const struct copy_version *v) {
  return (traits->minio || traits->seaweed) && !v->marker && !v->size && v->key.len &&
         v->key.data[v->key.len - 1] == '/';
}

/* What a list of a bucket has shown. */
struct tally {
  uint64_t objects, versions; /* without delete markers; the objects are the current versions */
  uint64_t sizes, dates;      /* hashes of the objects' keys, with their sizes and their dates */
  uint64_t later;             /* versions that are left out as too new */
  uint64_t later_tombstones;
  uint64_t listed, heads; /* its cost */
  /* The counts by a hash of the key. A surplus can hide a loss only within its own group. */
  uint64_t object_groups[TALLY_GROUPS], version_groups[TALLY_GROUPS];
  uint64_t folder_groups[TALLY_GROUPS]; /* later ones; see point_may_have_folder */
  bool has_client_writes;               /* at a copy, where they hide replicas */
  bool has_tombstones, has_replicas;
  uint64_t lost; /* versions that a snapshot shows to be missing from the copy */
  /* What no later write can change in a copy: its objects, their hash, and that of all versions. */
  struct tally_fingerprint {
    uint64_t objects, current, all;
  } fingerprint;
  struct store_traits traits;
};

/* A list of a copy as of a cut. Unlike that of the source, it is exact while clients write. */
struct snapshot {
  /* The caller may set these, to learn what the copy has lost since the last summary. */
  const json_t *last;
  struct receipts sent;
  uint64_t gap_ms;

  struct tally tally;
  struct tally earlier;  /* Only its fingerprint counts, which is as of the last snapshot. */
  uint8_t *filter;       /* a Bloom filter of its versions, or NULL if there is no such list */
  bool may_have_expired; /* It lacks versions, but only the source's list can show a loss. */

  /* For tally_source. */
  struct remote *remote;
  struct slice bucket;
  uint64_t known_ms;               /* A later object needs a copy with its ETag or its stamp. */
  const struct copy_version *next; /* for the fiber that is being spawned */
  uint64_t lost;
  bool has_failed;
};
/* `at` has the cut's "cut_ms" and "time_ms". `traits` saves requests, and may be all zero. */
_waits_ void snapshot_take(struct remote *remote, struct slice bucket, struct store_traits traits,
                           const json_t *at, struct snapshot *copy);
void snapshot_free(struct snapshot *copy);
/* Returns whether the copy lacks something that the last summary or the receipts show it had. */
bool snapshot_shows_loss(const struct snapshot *copy);
void snapshot_store(const struct snapshot *copy, const struct tally *source, json_t *summary);
/* Returns whether the summary has found all the versions that it lists in the copy too. */
static inline bool summary_lacks_nothing(const json_t *summary) {
  return json_object_get(summary, "lost") && !point_get(summary, "lost");
}
/* Returns whether point_can_cut held for the summary's copy. */
static inline bool summary_can_cut(const json_t *summary) {
  return json_object_get(json_object_get(summary, "snapshot"), "from_ms");
}
static inline bool point_omits_replicas(const json_t *entry) {
  return json_is_true(json_object_get(entry, "omits_replicas"));
}
/* Returns whether a copy that is as the entry describes it has all of the source at that point. */
bool point_entry_is_conclusive(const json_t *entry);
/* Sets `lost` in the tally of a copy at the summary's cut. Returns false if the remote fails. */
_waits_ bool snapshot_check(const struct point_place *place, struct slice bucket,
                            const json_t *summary, struct tally *copy, char *why);

/* Counts the versions up to a date in one of this host's buckets, and those that `copy` lacks. */
_waits_ bool tally_source(struct s3 *s3, const char *bucket, uint64_t time_ms,
                          struct snapshot *copy, struct tally *ret, char *why);
/* Counts all versions in a bucket of the restored cluster. */
_waits_ bool tally_restored(struct remote *cluster, const char *bucket, struct tally *ret,
                            char *why);
/* Counts what had arrived in a copy by `cut_ms`, or all of it if the store cannot tell. It also
 * notes in `sent`, which may be NULL, what it has found. */
_waits_ bool tally_copy(const struct point_place *place, struct slice bucket, uint64_t cut_ms,
                        struct receipts *sent, struct tally *ret, char *why);
/* Counts a copy at another store again, without any version that has a tombstone. That costs a HEAD
 * for each. */
_waits_ bool tally_undeleted(const struct point_place *place, struct slice bucket, uint64_t cut_ms,
                             struct tally *t, char *why);
/* Returns a date since which no replaced or deleted version can have expired in a copy. Rules that
 * cannot be read excuse no loss. */
_waits_ uint64_t point_expiry_horizon(struct remote *remote, struct slice bucket,
                                      const struct store_traits *traits);
void tally_groups_store(const struct tally *source, json_t *summary);
/* Returns a lower bound of how many of a summary's versions a copy lacks. Without a history, only
 * current versions count, because a full scan cannot put others back. */
uint64_t tally_missing(const struct tally *copy, const json_t *summary);
/* Counts the later folders that fill gaps in a copy, and returns whether there are any. */
bool tally_folders_take(struct tally *copy, const json_t *summary);
/* Compares only the numbers of versions, including noncurrent ones. */
uint64_t tally_versions_missing(const struct tally *copy, const json_t *summary);
/* Returns whether a copy has the summary's objects and no others. */
bool tally_matches(const struct tally *copy, const json_t *summary);

#endif
