/* catalogue.h: reads all buckets with their quotas, and the owners that have a quota. */
#ifndef KOFN_STORAGE_OBJECT_QUOTA_CATALOGUE_H
#define KOFN_STORAGE_OBJECT_QUOTA_CATALOGUE_H

#include "storage/object/quota/limits.h"

#define CATALOGUE_ENTRIES_MAX 50000

struct catalogue_entry {
  char name[CONFIG_NAME_BYTES_MAX + 1];
  char owner[CONFIG_CANONICAL_ID_LEN + 1];
  struct id128 uuid;
  unsigned pool;
  struct bucket_move move;
  struct quota_amount most;
};

struct catalogue {
  uint64_t read_ms;
  unsigned buckets, count;
  struct catalogue_entry entries[]; /* the buckets by name, and then the owners */
};

static inline size_t catalogue_size(size_t count) {
  return sizeof(struct catalogue) + count * sizeof(struct catalogue_entry);
}

/* If `owner` is not NULL, it reads only what is that owner's. If this returns 0, cb runs exactly
 * once, later. On success its receiver frees `c`. */
typedef void (*catalogue_cb)(void *arg, int err, struct catalogue *c);
_must_check_ int catalogue_read_start(struct object_layer *o, const char *owner, catalogue_cb cb,
                                      void *arg);

#endif
