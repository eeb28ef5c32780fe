/* point.h: recovery points as a remote stores them, for hosts and for `kofn site restore`.
 *
 * A point is a JSON document in the catalog's bucket, encrypted like the catalog.
 * docs/internals/points.md describes its members. */
#ifndef KOFN_SERVER_REPLICATE_POINT_H
#define KOFN_SERVER_REPLICATE_POINT_H

#include <jansson.h>

#include "server/catalog/cluster/sealed.h"
#include "server/copy/store/store.h"
#include "server/s3/history/points.h"

#define POINT_BYTES_MAX (64u << 20)
#define POINT_REQUEST_MS 20000

/* Where the points of one cluster are. */
struct point_place {
  struct remote *remote;
  struct slice bucket;
  const struct catalog_key *key; /* for points and manifests; its salt is `cluster` */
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

#endif
