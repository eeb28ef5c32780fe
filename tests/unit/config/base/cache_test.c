/* cache_test.c: ages, eviction and the release of values, in a cache of a single set. */
#include "config/base/cache.h"

#include <criterion/criterion.h>

static struct cache *cache;
static int released; /* the sum of the released values */

static void release(void *value) {
  released += *(int *)value;
}

static void begin(void) {
  struct cache_args args = {
      .sets = 1, .name_bytes_max = 3, .value_bytes = sizeof(int), .release = release};
  cr_assert_eq(cache_new(&args, &cache), 0);
}

static void end(void) {
  cache_free(TAKE(cache));
}

static bool store(const char *name, int value, uint64_t read_ms) {
  int *to = cache_store(cache, slice_str(name), read_ms);
  if (to) *to = value;
  return to != nullptr;
}

static int held(const char *name) {
  const int *value = cache_find(cache, slice_str(name), 1000, UINT64_MAX);
  return value ? *value : 0;
}

TestSuite(cache, .init = begin, .fini = end);

Test(cache, the_caller_chooses_the_age) {
  cr_assert(store("a", 1, 100));
  cr_assert_null(cache_find(cache, SLICE_LIT("a"), 151, 50));
  cr_assert_not_null(cache_find(cache, SLICE_LIT("a"), 151, 51));
}

Test(cache, a_slow_read_changes_nothing) {
  cr_assert(store("a", 1, 100));
  cr_assert_not(store("a", 2, 99));
  cr_assert_not(cache_drop_as_of(cache, SLICE_LIT("a"), 99));
  cr_assert(held("a") == 1 && released == 0);
  cr_assert(store("a", 4, 100));
  cr_assert(held("a") == 4 && released == 1);
  cr_assert(cache_drop_as_of(cache, SLICE_LIT("a"), 100));
  cr_assert(held("a") == 0 && released == 5);
}

Test(cache, a_free_entry_makes_room_or_else_the_oldest) {
  cr_assert(store("a", 1, 20) && store("b", 2, 10) && store("c", 4, 30) && store("d", 8, 40));
  cache_drop(cache, SLICE_LIT("d"));
  cr_assert(store("e", 16, 50));
  cr_assert_eq(released, 8);
  cr_assert(store("f", 32, 60));
  cr_assert(held("b") == 0 && released == 8 + 2);
  cr_assert(held("a") == 1 && held("c") == 4 && held("e") == 16 && held("f") == 32);
  end();
  cr_assert_eq(released, 63, "each value is released once");
}

Test(cache, names_match_whole_and_have_a_limit) {
  cr_assert(store("abc", 1, 0));
  cr_assert_not(store("abcd", 2, 0));
  cr_assert_not(store("", 4, 0));
  cr_assert(held("abc") == 1 && held("ab") == 0 && held("abcd") == 0);
  cr_assert_null(cache_find(cache, SLICE_LIT(""), 0, 0), "a free entry matches no name");
}
