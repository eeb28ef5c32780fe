/* tombstone.h: the records of deletions that a backup at another store cannot show.
 *
 * Replication destroys nothing at its target. Where no delete marker can stand for a deletion, it
 * writes an empty object into the catalog bucket, and a restore leaves that copy out:
 *
 *   deleted-versions/TARGET_BUCKET/HASH
 *
 * The hash is of the key and the original's version id, or of its whole stamp if the id is "null".
 * A tombstone applies only to copies that are not younger than itself. */
#ifndef KOFN_SERVER_COPY_TOMBSTONE_H
#define KOFN_SERVER_COPY_TOMBSTONE_H

#include "server/copy/store/request.h"

#define TOMBSTONE_FOLDER "deleted-versions/"

struct tombstones {
  struct slice bucket; /* the catalog bucket; empty: there are none */
  const char *folder;  /* NULL, except for the records of records.c */
  bool loaded;
  uint8_t *filter; /* once loaded, a bit for each hash that may exist, or NULL if none does */
  uint64_t cut_ms, later; /* The load counts those that are later than the caller's `cut_ms`. */
};

struct tombstone {
  char key[320];
  uint32_t bit;
};

/* What a stamp (format/align.h) says. It borrows the stamp. */
struct original {
  struct slice stamp, id, etag;
  uint64_t time_ms; /* 0: there is no valid stamp */
};
struct original original_parse(struct slice stamp);
/* Sets v->stamp, if the copy has one. */
_waits_ enum outcome original_read(struct copy_store *s, struct copy_version *v, char *why);

/* In all calls, `s` is the bucket of the copies. */
struct tombstone tombstone_of(const struct copy_store *s, struct slice key, struct original o);
struct tombstone tombstone_in(const char *folder, const struct copy_store *s, struct slice key,
                              struct original o);
/* Returns true if the loaded list surely lacks the name. */
bool tombstones_lack(const struct tombstones *all, const struct tombstone *t);
/* Lists all tombstones once, so that most searches need no request. They then miss later ones. */
_waits_ enum outcome tombstones_load(struct tombstones *all, const struct copy_store *s, char *why);
void tombstones_unload(struct tombstones *all);
/* Gives a tombstone that applies to the copy, and its time by the store's clock, or the time 0. */
_waits_ enum outcome tombstones_find(const struct tombstones *all, const struct copy_store *s,
                                     const struct copy_version *copy, struct original o,
                                     struct tombstone *ret, uint64_t *ret_ms, char *why);

#endif
