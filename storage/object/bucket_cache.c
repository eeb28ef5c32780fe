/* bucket_cache.c: a cache of buckets that notices changes made by the host's other loops. */
#include "storage/object/bucket_cache.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

struct bucket_cache_entry {
  struct bucket_info info;
  uint32_t changes; /* when it was stored */
};

struct bucket_cache {
  struct cache *entries;
  unsigned reviving;
  uint32_t *changes; /* the host's, or `own` */
  uint32_t own;
};

int bucket_cache_new(uint32_t *changes, struct bucket_cache **ret_cache) {
  struct bucket_cache *cache = calloc(1, sizeof *cache);
  if (!cache) return -ENOMEM;
  struct cache_args args = {.sets = BUCKET_CACHE_SETS,
                            .name_bytes_max = sizeof((struct bucket_info *)0)->name,
                            .value_bytes = sizeof(struct bucket_cache_entry)};
  int err = cache_new(&args, &cache->entries);
  if (err < 0) {
    free(cache);
    return err;
  }
  cache->changes = changes ? changes : &cache->own;
  *ret_cache = cache;
  return 0;
}

void bucket_cache_free(struct bucket_cache *cache) {
  if (!cache) return;
  cache_free(cache->entries);
  free(cache);
}

static uint32_t changes_now(const struct bucket_cache *cache) {
  return __atomic_load_n(cache->changes, __ATOMIC_ACQUIRE);
}

bool bucket_cache_find(const struct bucket_cache *cache, struct slice name, uint64_t now_ms,
                       uint64_t age_max_ms, struct bucket_info *ret_info) {
  const struct bucket_cache_entry *e = cache_find(cache->entries, name, now_ms, age_max_ms);
  if (!e) return false;
  /* Once this host has changed any bucket, older entries serve only as the stale fallback. */
  if (e->changes != changes_now(cache) && age_max_ms <= BUCKET_CACHE_FRESH_MS) return false;
  *ret_info = e->info;
  return true;
}

void bucket_cache_store(struct bucket_cache *cache, const struct bucket_info *info,
                        uint64_t read_ms) {
  struct bucket_cache_entry *e = cache_store(cache->entries, slice_str(info->name), read_ms);
  if (e) *e = (struct bucket_cache_entry){.info = *info, .changes = changes_now(cache)};
}

void bucket_cache_drop(struct bucket_cache *cache, struct slice name) {
  cache_drop(cache->entries, name);
}

void bucket_cache_changed(struct bucket_cache *cache, struct slice name) {
  bucket_cache_drop(cache, name);
  __atomic_fetch_add(cache->changes, 1, __ATOMIC_ACQ_REL);
}

bool bucket_cache_revive_begin(struct bucket_cache *cache) {
  if (cache->reviving == BUCKET_REVIVES_MAX) return false;
  cache->reviving++;
  return true;
}

void bucket_cache_revive_end(struct bucket_cache *cache) {
  assert(cache->reviving > 0);
  cache->reviving--;
}
