/* align_test.c: how far a target without our ids has come. A letter is a version's bytes, and a
 * dash a delete marker. Histories are written oldest first. */
#include "server/copy/format/align.h"

#include <criterion/criterion.h>

#define VERSIONS_MAX 700

static void history_make(const char *text, uint64_t time_ms, struct copy_version *versions,
                         struct list *newest) {
  list_init(newest);
  for (size_t i = 0; text[i]; i++) {
    const struct slice letter = slice_of(text + i, 1);
    versions[i] = (struct copy_version){
        .id = letter, .etag = letter, .marker = text[i] == '-', .time_ms = time_ms};
    list_push_front(newest, &versions[i].link);
  }
}

static struct copy_version originals[VERSIONS_MAX], copies[VERSIONS_MAX];
static const struct copy_version *paired[VERSIONS_MAX];

static struct align aligned(struct align_rules rules, const char *source, const char *target,
                            uint64_t copied_ms) {
  struct list newest[2];
  struct align a;
  history_make(source, 10000, originals, &newest[0]);
  history_make(target, copied_ms, copies, &newest[1]);
  align_begin(&a, &rules, &newest[1], strlen(target));
  for (size_t i = 0; source[i]; i++) align_add(&a, &originals[i]);
  const struct copy_version *newest_first[VERSIONS_MAX] = {0};
  align_pair(&a, &newest[0], newest_first);
  for (size_t i = 0; i < a.seen; i++) paired[i] = newest_first[a.seen - 1 - i];
  return a;
}

static const struct align_rules plain = {.slack_ms = 2000};

Test(copy_align, by_contents) {
  static const struct {
    const char *source, *target;
    uint64_t reached;
  } cases[] = {
      {"ab", "", 0},      {"ab", "ab", 2},     {"aaa", "aa", 2},
      {"abab", "ab", 2},  {"a-b-", "a-", 2},   {"bc", "ab", 1}, /* The source has lost a version. */
      {"ac", "ab", 1},    {"abcd", "abxc", 3}, {"a-b", "a-b-", 3},
      {"aba", "ba", 3},   /* The target has let one expire. */
      {"a-x-", "a--", 4}, /* One could not be copied. */
  };
  for (size_t i = 0; i < ARRAY_LEN(cases); i++)
    cr_assert_eq(aligned(plain, cases[i].source, cases[i].target, 20000).reached, cases[i].reached,
                 "%s at %s", cases[i].source, cases[i].target);
}

Test(copy_align, a_copy_is_not_older_than_its_original) {
  cr_assert_eq(aligned(plain, "a", "a", 8000).reached, 1);
  cr_assert_eq(aligned(plain, "a", "a", 7999).reached, 0);
}

/* A store that lists markers apart leaves their order among objects of the same time open. */
Test(copy_align, markers_and_objects_of_one_time) {
  cr_assert_eq(aligned(plain, "aa--ba", "a-a-", 20000).reached, 4);
  cr_assert(paired[0] == &copies[0] && paired[1] == &copies[2]);
  cr_assert_eq(aligned(plain, "a-xa-a-", "aa--", 20000).reached, 5);
  cr_assert_eq(aligned(plain, "-a", "a-", 20000).reached, 1, "the newest one is certain");
}

Test(copy_align, pairs_end_at_the_newest) {
  aligned(plain, "abac", "ba", 20000);
  cr_assert(!paired[0] && paired[1] == &copies[0]);
  cr_assert(paired[2] == &copies[1] && !paired[3]);
}

/* MinIO writes no marker on top of another. */
Test(copy_align, a_dropped_marker_hides_no_copy) {
  aligned(plain, "a-b--c", "a-b-c", 20000);
  cr_assert(paired[0] == &copies[0] && paired[2] == &copies[2]);
}

Test(copy_align, the_count_decides_in_a_long_history_of_equals) {
  char text[VERSIONS_MAX] = "";
  memset(text, 'a', 600);
  cr_assert_eq(aligned(plain, text, text + 100, 20000).reached, 500);
}

Test(copy_align, by_id) {
  const struct align_rules ids = {.exact = true, .by_id = true};
  cr_assert_eq(aligned(ids, "abcd", "acx", 1).reached, 3);
  cr_assert_not(aligned(ids, "abcd", "acx", 1).out_of_order);
  cr_assert(aligned(ids, "abc", "bac", 1).out_of_order);
}
