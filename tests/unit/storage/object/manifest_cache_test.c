/* manifest_cache_test.c: what the cache of manifests finds, keeps and evicts. */
#include "storage/object/manifest_cache.h"

#include <criterion/criterion.h>

#include "config/base/alloc.h"
#include "tests/unit/storage/object/fake_env.h"

static struct fake_bed bed;
static struct manifest_cache *cache;

static void set_up(void) {
  fake_bed_open(&bed, 1);
  cache = manifest_cache_new(&bed.env);
}

static void tear_down(void) {
  manifest_cache_free(cache);
  fake_bed_close(&bed);
}

TestSuite(manifest_cache, .init = set_up, .fini = tear_down);

/* Every third part is empty. */
static struct manifest *add(struct manifest_key key, unsigned count) {
  struct upload_part *parts = xcalloc(count, sizeof *parts);
  for (unsigned i = 0; i < count; i++) parts[i].size = i % 3;
  return manifest_cache_add(cache, &key, parts, count);
}

static bool has(struct manifest_key key) {
  struct manifest *m = manifest_cache_find(cache, &key);
  const bool found = m;
  manifest_unref(m);
  return found;
}

static struct manifest_key numbered(unsigned number) {
  return (struct manifest_key){.size = number};
}

Test(manifest_cache, each_offset_is_found_in_its_part) {
  for (unsigned count = 1; count < 20; count++) {
    struct manifest *m = add(numbered(0), count);
    for (unsigned i = 0, offset = 0; i < count; i++)
      for (unsigned byte = 0; byte < i % 3; byte++) cr_assert_eq(manifest_part_at(m, offset++), i);
    manifest_unref(m);
  }
}

Test(manifest_cache, a_sealed_read_takes_no_manifest_that_was_not_checked_against_its_seal) {
  const struct id128 bucket = {{1}};
  const struct row row = {.data_id = {{2}}}, other = {.data_id = {{3}}};
  const struct object_key key = {.manifest = {{4}}};
  manifest_unref(add(manifest_key_of(&bucket, &row, nullptr), 100));
  cr_assert(has(manifest_key_of(&bucket, &row, nullptr)));
  cr_assert_not(has(manifest_key_of(&bucket, &other, nullptr)));
  cr_assert_not(has(manifest_key_of(&bucket, &row, &key)));
}

Test(manifest_cache, the_least_recently_used_is_evicted_and_stays_valid_for_its_reader) {
  manifest_unref(add(numbered(0), MANIFEST_CACHE_PARTS_MAX / 5));
  struct manifest *held = add(numbered(1), MANIFEST_CACHE_PARTS_MAX / 5);
  for (unsigned i = 2; i <= 5; i++) {
    manifest_unref(add(numbered(i), MANIFEST_CACHE_PARTS_MAX / 5));
    cr_assert(has(numbered(0)));
  }
  cr_assert(has(numbered(2)) && !has(numbered(1)));
  cr_assert_eq(held->parts[manifest_part_at(held, 1)].size, 2);
  manifest_unref(held);
  for (unsigned i = 0; i <= MANIFEST_CACHE_ENTRIES_MAX; i++)
    manifest_unref(add(numbered(10 + i), MANIFEST_CACHE_PARTS_MIN));
  cr_assert(has(numbered(11)) && !has(numbered(10)));
}

Test(manifest_cache, readers_share_one_entry_and_an_idle_cache_is_empty) {
  struct manifest *first = add(numbered(0), 100), *second = add(numbered(0), 100);
  cr_assert_eq(first, second);
  manifest_unref(first);
  manifest_unref(second);
  fake_run(&bed);
  cr_assert_not(has(numbered(0)));
}
