/* manifest_cache.h: decoded manifests, and one loop's cache of the long ones.
 *
 * Without it, each range of an object with thousands of parts would fetch and decode them all. A
 * manifest never changes and every GET still reads the object's row, so no entry can be stale. */
#ifndef KOFN_STORAGE_OBJECT_MANIFEST_CACHE_H
#define KOFN_STORAGE_OBJECT_MANIFEST_CACHE_H

#include "storage/object/object.h"

#define MANIFEST_CACHE_PARTS_MIN 64 /* A shorter manifest comes with the row at little cost. */
#define MANIFEST_CACHE_PARTS_MAX 50000
#define MANIFEST_CACHE_ENTRIES_MAX 128
#define MANIFEST_CACHE_IDLE_MS 10000

struct manifest_key {
  struct id128 bucket, data_id, chunk_digest;
  struct id128 sealed_digest; /* that the bytes were checked against, or zero */
  uint64_t size;
};

struct manifest {
  struct list link;
  unsigned refs, count;
  struct manifest_key key;
  uint64_t used_ms;
  struct upload_part *parts;
  uint64_t starts[] _counted_by_(count); /* each part's offset in the object */
};

/* `cipher_key` is NULL for a plain object. */
struct manifest_key manifest_key_of(const struct id128 *bucket, const struct row *row,
                                    const struct object_key *cipher_key);
/* Returns the index of the part that holds the object's byte at `offset`. */
unsigned manifest_part_at(const struct manifest *m, uint64_t offset);
void manifest_unref(struct manifest *m);

struct manifest_cache *manifest_cache_new(struct env *env);
void manifest_cache_free(struct manifest_cache *cache);
/* Returns a new reference, or NULL. */
struct manifest *manifest_cache_find(struct manifest_cache *cache, const struct manifest_key *key);
/* Takes over `parts` and returns a reference to their manifest, which is cached if it is long. */
struct manifest *manifest_cache_add(struct manifest_cache *cache, const struct manifest_key *key,
                                    struct upload_part *parts, unsigned count);

#endif
