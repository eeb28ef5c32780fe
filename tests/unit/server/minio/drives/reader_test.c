/* reader_test.c: which versions the drives of a set agree on, and the order of a huge directory. */
#include <criterion/criterion.h>

#include "server/minio/drives/format/vote.h"
#include "server/minio/drives/sorter.h"

struct outcome {
  unsigned verdict, remnants;
  char winner;
};

static void vote_keep(void *arg, const struct minio_vote *vote) {
  struct outcome *o = arg;
  o->verdict = vote->verdict;
  o->winner = (char)vote->record->attrs->value.data[0];
  o->remnants += vote->verdict == MINIO_REMNANT;
}

/* Each letter is a drive's record of the version "null", and also its tag:
 *   a, b  one write with two tags     c  a later copy onto itself     n, o  later overwrites
 *   g     like a, without its shard   -  no record                    ?     a missing drive
 * A k of 0 makes it a delete marker. */
static struct minio_record record_of(const char *c, unsigned k, struct minio_attr attrs[2]) {
  attrs[0] = (struct minio_attr){SLICE_LIT("X-Amz-Tagging"), slice_of(c, 1)};
  attrs[1] = (struct minio_attr){SLICE_LIT("etag"), slice_of(*c >= 'n' ? c : "a", k > 0)};
  return (struct minio_record){k ? MINIO_OBJECT : MINIO_MARKER,
                               .time_ns = strchr("cno", *c) ? (uint64_t)*c : 1,
                               .stored_size = k,
                               .k = k,
                               .shard.is_gone = *c == 'g',
                               .attrs = attrs,
                               .attr_count = 2};
}

Test(vote, decides_as_minio_does) {
  static const struct {
    const char *drives;
    unsigned k;
    struct outcome expected;
  } cases[] = {{"a", 1, {MINIO_AGREED, 0, 'a'}},        {"?a?a", 2, {MINIO_AGREED, 0, 'a'}},
               {"aa--", 2, {MINIO_AGREED, 0, 'a'}},     {"aaa--", 0, {MINIO_AGREED, 0, 'a'}},
               {"baaa", 2, {MINIO_AGREED, 0, 'b'}},     {"aabb", 4, {MINIO_AGREED, 0, 'a'}},
               {"?a?b", 2, {MINIO_AGREED, 0, 'a'}},     {"aann", 2, {MINIO_AGREED, 0, 'n'}},
               {"naaa", 2, {MINIO_AGREED, 1, 'a'}},     {"annn", 3, {MINIO_AGREED, 0, 'n'}},
               {"naa?", 2, {MINIO_AGREED, 1, 'a'}},     {"aacc", 3, {MINIO_AGREED, 0, 'a'}},
               {"aggb", 2, {MINIO_AGREED, 0, 'a'}},     {"a?--", 2, {MINIO_UNDECIDED, 0, 'a'}},
               {"aa?--", 0, {MINIO_UNDECIDED, 0, 'a'}}, {"an??", 2, {MINIO_UNDECIDED, 0, 'n'}},
               {"agg?", 2, {MINIO_UNDECIDED, 0, 'a'}},  {"aa--", 3, {MINIO_REMNANT, 1, 'a'}},
               {"a---", 2, {MINIO_REMNANT, 1, 'a'}},    {"aa---", 3, {MINIO_REMNANT, 1, 'a'}},
               {"a?---", 0, {MINIO_REMNANT, 1, 'a'}},   {"aann", 3, {MINIO_REMNANT, 1, 'n'}},
               {"ano-", 2, {MINIO_REMNANT, 1, 'o'}},    {"ac--", 2, {MINIO_REMNANT, 1, 'c'}},
               {"g", 1, {MINIO_REMNANT, 1, 'g'}},       {"aggg", 2, {MINIO_REMNANT, 1, 'a'}}};
  for (size_t n = 0; n < ARRAY_LEN(cases); n++) {
    struct minio_records lists[5];
    struct minio_record records[5];
    struct minio_attr attrs[5][2];
    struct outcome got = {0};
    unsigned width = 0, unknown = 0;
    for (const char *c = cases[n].drives; *c; c++, width++) {
      records[width] = record_of(c, cases[n].k, attrs[width]);
      lists[width] = (struct minio_records){&records[width], *c >= 'a'};
      unknown += *c == '?';
    }
    minio_vote(lists, width, unknown, vote_keep, &got);
    cr_expect_eq(got.verdict, cases[n].expected.verdict, "%s", cases[n].drives);
    cr_expect_eq(got.remnants, cases[n].expected.remnants, "%s", cases[n].drives);
    cr_expect_eq(got.winner, cases[n].expected.winner, "%s", cases[n].drives);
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
