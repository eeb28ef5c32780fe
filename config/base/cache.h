/* cache.h: a table of fixed size that remembers what a read found under a name, and when.
 *
 * A name hashes to a set of CACHE_WAYS entries, and the oldest entry of a full set makes room, so
 * the cache allocates only once. The caller supplies the clock and decides how old a value may be.
 * A cache belongs to one thread. */
#ifndef KOFN_CONFIG_BASE_CACHE_H
#define KOFN_CONFIG_BASE_CACHE_H

#include "config/base/base.h"

#define CACHE_WAYS 4

struct cache;

struct cache_args {
  unsigned sets;
  size_t name_bytes_max;
  size_t value_bytes;           /* 0: the cache holds names only */
  void (*release)(void *value); /* runs for each value that leaves the cache; may be NULL */
};

_must_check_ int cache_new(const struct cache_args *args, struct cache **ret_cache);
void cache_free(struct cache *cache);

/* Returns the value of `name` if its read began at most `age_max_ms` ago, else NULL. The pointer is
 * valid until the cache changes. */
const void *cache_find(const struct cache *cache, struct slice name, uint64_t now_ms,
                       uint64_t age_max_ms);
/* Makes the entry for a read that began at `read_ms`, and returns its value for the caller to fill.
 * Returns NULL and changes nothing if the name is empty or too long, or if the cache holds it from
 * a read that began later: a slow read must not replace a newer result. */
void *cache_store(struct cache *cache, struct slice name, uint64_t read_ms);
/* Removes `name` because a read that began at `read_ms` did not find it. Returns false and keeps
 * the entry if that comes from a read that began later. */
bool cache_drop_as_of(struct cache *cache, struct slice name, uint64_t read_ms);
/* Removes `name`, whatever its age. */
void cache_drop(struct cache *cache, struct slice name);

#endif
