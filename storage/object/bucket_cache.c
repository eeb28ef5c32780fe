/* bucket_cache.c: see bucket_cache.h. */
#include "storage/object/bucket_cache.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

struct bucket_cache {
  struct cache *entries;
  unsigned reviving;
};

int bucket_cache_new(struct bucket_cache **ret_cache) {
  struct bucket_cache *cache = calloc(1, sizeof *cache);
  if (!cache) return -ENOMEM;
  struct cache_args args = {.sets = BUCKET_CACHE_SETS,
                            .name_bytes_max = sizeof((struct bucket_info *)0)->name,
                            .value_bytes = sizeof(struct bucket_info)};
  int err = cache_new(&args, &cache->entries);
  if (err < 0) {
    free(cache);
    return err;
  }
  *ret_cache = cache;
  return 0;
}

void bucket_cache_free(struct bucket_cache *cache) {
  if (!cache) return;
  cache_free(cache->entries);
  free(cache);
}

bool bucket_cache_find(const struct bucket_cache *cache, struct slice name, uint64_t now_ms,
                       uint64_t age_max_ms, struct bucket_info *ret_info) {
  const struct bucket_info *e = cache_find(cache->entries, name, now_ms, age_max_ms);
  if (e) *ret_info = *e;
  return e;
}

void bucket_cache_store(struct bucket_cache *cache, const struct bucket_info *info,
                        uint64_t read_ms) {
  struct bucket_info *e = cache_store(cache->entries, slice_str(info->name), read_ms);
  if (e) *e = *info;
}

void bucket_cache_drop(struct bucket_cache *cache, struct slice name) {
  cache_drop(cache->entries, name);
}

bool bucket_cache_find_fresh(struct object_layer *o, struct slice name,
                             struct bucket_info *ret_info) {
  const uint64_t now_ms = caches_now_ms(o, CACHED_BUCKETS, BUCKET_CACHE_FRESH_MS);
  return bucket_cache_find(o->buckets, name, now_ms, BUCKET_CACHE_FRESH_MS, ret_info);
}

void bucket_cache_changed(struct object_layer *o, struct slice name) {
  bucket_cache_drop(o->buckets, name);
  caches_void_own(o, CACHED_BUCKETS);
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
