/* reader_test.c: which versions the drives of a set agree on, and the order of a huge directory. */
#include <criterion/criterion.h>

#include "server/minio/drives/format/vote.h"
#include "server/minio/drives/sorter.h"

static void vote_keep(void *kept, const struct minio_vote *vote) {
  *(struct minio_vote *)kept = *vote;
}

/* A letter is a drive's tag of the version, '-' a drive without the version, and '?' a missing
 * drive. A k of 0 makes it a delete marker. */
Test(vote, needs_enough_drives_that_agree) {
  static const struct {
    const char *drives;
    unsigned k, verdict;
  } cases[] = {
      {"a", 1, MINIO_AGREED},        {"?a?a", 2, MINIO_AGREED},    {"aa--", 2, MINIO_AGREED},
      {"baaa", 2, MINIO_AGREED},     {"baaa", 4, MINIO_AGREED},    {"aabb", 2, MINIO_UNDECIDED},
      {"?a?b", 2, MINIO_UNDECIDED},  {"a?--", 2, MINIO_UNDECIDED}, {"aa--", 3, MINIO_UNDECIDED},
      {"a---", 2, MINIO_REMNANT},    {"aa---", 3, MINIO_REMNANT},  {"aaa--", 0, MINIO_AGREED},
      {"aa?--", 0, MINIO_UNDECIDED}, {"a?---", 0, MINIO_REMNANT}};
  for (size_t n = 0; n < ARRAY_LEN(cases); n++) {
    struct minio_records lists[5];
    struct minio_record records[5];
    struct minio_attr tags[5];
    struct minio_vote vote = {0};
    unsigned width = 0, unknown = 0;
    for (const char *c = cases[n].drives; *c; c++, width++) {
      tags[width] = (struct minio_attr){SLICE_LIT("X-Amz-Tagging"), slice_of(c, 1)};
      records[width] =
          (struct minio_record){cases[n].k ? MINIO_OBJECT : MINIO_MARKER, .stored_size = cases[n].k,
                                .k = cases[n].k, .attrs = &tags[width], .attr_count = 1};
      lists[width] = (struct minio_records){&records[width], *c >= 'a'};
      unknown += *c == '?';
    }
    minio_vote(lists, width, unknown, vote_keep, &vote);
    cr_assert_eq(vote.verdict, cases[n].verdict, "case %zu", n);
    if (vote.verdict == MINIO_AGREED) cr_assert_eq(vote.record->attrs->value.data[0], 'a');
  }
}

Test(sorter, merges_runs_from_its_file) {
  enum { COUNT = 30011 };
  _cleanup_(sorter_free) struct sorter s = {0};
  char name[SORTER_NAME_BYTES];
  bool good = true;
  for (int i = 0; good && i < COUNT; i++) {
    const int n = i * 7919 % COUNT;
    snprintf(name, sizeof name, "%05d%*s", n, n % 500, "");
    good = sorter_add(&s, slice_str(name), "/", (uint8_t)n) == 0;
  }
  sorter_finish(&s);
  cr_assert(good && s.run_count > 5);
  for (int n = 0; good && n < COUNT; n++) {
    const struct sorter_entry *entry = sorter_peek(&s);
    snprintf(name, sizeof name, "%05d%*s/", n, n % 500, "");
    good =
        entry && entry->tag == (uint8_t)n && strcmp(entry->name, name) == 0 && sorter_pop(&s) == 0;
  }
  cr_assert(good && !sorter_peek(&s));
}
