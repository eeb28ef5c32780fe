/* bucket_cache.c: see bucket_cache.h. */
#include "storage/object/bucket_cache.h"

int bucket_cache_new(struct cache **ret_cache) {
  const struct cache_args args = {.sets = BUCKET_CACHE_SETS,
                                  .name_bytes_max = sizeof((struct bucket_info *)0)->name,
                                  .value_bytes = sizeof(struct bucket_info)};
  return cache_new(&args, ret_cache);
}

bool bucket_cache_find(const struct cache *cache, struct slice name, uint64_t now_ms,
                       uint64_t age_max_ms, struct bucket_info *ret_info) {
  const struct bucket_info *e = cache_find(cache, name, now_ms, age_max_ms);
  if (e) *ret_info = *e;
  return e;
}

void bucket_cache_store(struct cache *cache, const struct bucket_info *info, uint64_t read_ms) {
  struct bucket_info *e = cache_store(cache, slice_str(info->name), read_ms);
  if (e) *e = *info;
}

bool bucket_cache_find_fresh(struct object_layer *o, struct slice name,
                             struct bucket_info *ret_info) {
  const uint64_t now_ms = caches_now_ms(o, CACHED_BUCKETS, BUCKET_CACHE_FRESH_MS);
  return bucket_cache_find(o->buckets, name, now_ms, BUCKET_CACHE_FRESH_MS, ret_info);
}

void bucket_cache_changed(struct object_layer *o, struct slice name) {
  cache_drop(o->buckets, name);
  caches_void_own(o, CACHED_BUCKETS);
}
