/* bucket_cache_test.c: what a loop remembers of buckets, and for how long. */
#include "storage/object/bucket_cache.h"

#include <criterion/criterion.h>
#include <stdio.h>

Test(bucket_cache, the_cache_is_bounded_and_keeps_the_newest) {
  struct cache *cache = nullptr;
  struct bucket_info info = {.created_ms = 1}, got;
  cr_assert_eq(bucket_cache_new(&cache), 0);
  for (unsigned i = 0; i < 5000; i++) {
    snprintf(info.name, sizeof info.name, "n%u", i);
    bucket_cache_store(cache, &info, 100 + i);
    cr_assert(bucket_cache_find(cache, slice_str(info.name), 100 + i, 0, &got));
  }
  unsigned found = 0;
  for (unsigned i = 0; i < 5000; i++) {
    snprintf(info.name, sizeof info.name, "n%u", i);
    found += bucket_cache_find(cache, slice_str(info.name), 6000, 6000, &got);
  }
  cr_assert_leq(found, BUCKET_CACHE_SETS * CACHE_WAYS);
  cr_assert_gt(found, 500);
  snprintf(info.name, sizeof info.name, "n4999");
  info.created_ms = 2;
  bucket_cache_store(cache, &info, 50); /* a slow read that began earlier */
  cr_assert(bucket_cache_find(cache, SLICE_LIT("n4999"), 6000, 6000, &got) && got.created_ms == 1);
  cr_assert(!bucket_cache_find(cache, SLICE_LIT("n4999"), 6000, 900, &got), "too old");
  cache_drop(cache, SLICE_LIT("n4999"));
  cr_assert(!bucket_cache_find(cache, SLICE_LIT("n4999"), 6000, 6000, &got));
  cache_free(cache);
}
