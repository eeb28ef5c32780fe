/* cache.c: the entries of a cache lie in one array, set after set; see cache.h. */
#include "config/base/cache.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#define XXH_INLINE_ALL /* This library is not linked with libxxhash. */
#include <xxhash.h>

#include "config/base/alloc.h"

struct cache_entry {
  uint64_t read_ms;
  size_t name_len;                      /* 0: the entry is free */
  alignas(max_align_t) uint8_t bytes[]; /* the value, then the name */
};

struct cache {
  struct cache_args args;
  size_t entry_bytes;
  uint8_t *entries;
};

static struct cache_entry *entry_at(const struct cache *cache, size_t index) {
  return (void *)(cache->entries + index * cache->entry_bytes);
}

/* Returns the index of the first entry in the name's set. The hash needs no secret seed, because a
 * client that finds collisions causes only misses. */
static size_t set_of(const struct cache *cache, struct slice name) {
  return (size_t)(XXH3_64bits(name.data, name.len) % cache->args.sets) * CACHE_WAYS;
}

static struct cache_entry *entry_find(const struct cache *cache, struct slice name) {
  size_t set = set_of(cache, name);
  for (size_t i = set; i < set + CACHE_WAYS; i++) {
    struct cache_entry *e = entry_at(cache, i);
    struct slice held = slice_of(e->bytes + cache->args.value_bytes, e->name_len);
    if (held.len > 0 && slice_eq(held, name)) return e;
  }
  return nullptr;
}

static struct cache_entry *entry_free_or_oldest(const struct cache *cache, size_t set) {
  struct cache_entry *oldest = entry_at(cache, set);
  for (size_t i = set; i < set + CACHE_WAYS; i++) {
    struct cache_entry *e = entry_at(cache, i);
    if (e->name_len == 0) return e;
    if (e->read_ms < oldest->read_ms) oldest = e;
  }
  return oldest;
}

static void entry_clear(const struct cache *cache, struct cache_entry *e) {
  if (e->name_len > 0 && cache->args.release) cache->args.release(e->bytes);
  e->name_len = 0;
}

int cache_new(const struct cache_args *args, struct cache **ret_cache) {
  assert(args->sets > 0);
  size_t align = alignof(struct cache_entry);
  size_t bytes = sizeof(struct cache_entry) + args->value_bytes + args->name_bytes_max;
  struct cache *cache = malloc(sizeof *cache);
  if (!cache) return -ENOMEM;
  cache->args = *args;
  cache->entry_bytes = DIV_UP(bytes, align) * align;
  cache->entries = calloc_sparse((size_t)args->sets * CACHE_WAYS, cache->entry_bytes);
  if (!cache->entries) {
    free(cache);
    return -ENOMEM;
  }
  *ret_cache = cache;
  return 0;
}

void cache_free(struct cache *cache) {
  if (!cache) return;
  for (size_t i = 0; cache->args.release && i < (size_t)cache->args.sets * CACHE_WAYS; i++)
    entry_clear(cache, entry_at(cache, i));
  free(cache->entries);
  free(cache);
}

const void *cache_find(const struct cache *cache, struct slice name, uint64_t now_ms,
                       uint64_t age_max_ms) {
  const struct cache_entry *e = entry_find(cache, name);
  return e && now_ms - e->read_ms <= age_max_ms ? e->bytes : nullptr;
}

void *cache_store(struct cache *cache, struct slice name, uint64_t read_ms) {
  if (name.len == 0 || name.len > cache->args.name_bytes_max) return nullptr;
  struct cache_entry *e = entry_find(cache, name);
  if (e && e->read_ms > read_ms) return nullptr;
  if (!e) e = entry_free_or_oldest(cache, set_of(cache, name));
  entry_clear(cache, e);
  e->read_ms = read_ms;
  e->name_len = name.len;
  memcpy(e->bytes + cache->args.value_bytes, name.data, name.len);
  return e->bytes;
}

bool cache_drop_as_of(struct cache *cache, struct slice name, uint64_t read_ms) {
  struct cache_entry *e = entry_find(cache, name);
  if (e && e->read_ms > read_ms) return false;
  if (e) entry_clear(cache, e);
  return true;
}

void cache_drop(struct cache *cache, struct slice name) {
  (void)cache_drop_as_of(cache, name, UINT64_MAX);
}
