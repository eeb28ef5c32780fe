/* lineage_test.c: which replicas a cluster must leave as they are. */
#include "server/copy/format/lineage.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "server/copy/format/facts.h"

#define OURS "aaaaaaaa000000000000000000000000"
#define THEIRS "bbbbbbbb000000000000000000000000"
#define FORMER "eeeeeeee000000000000000000000000"

Test(copy_lineage, who_yields) {
  static const struct {
    const char *text;
    uint64_t chosen_ms;
    int64_t ahead_ms;
    bool yields;
  } cases[] = {
      {THEIRS "/5000/aaaaaaaa", 0, 0, true},
      {THEIRS "/5000/cccccccc,aaaaaaaa,dddddddd", 0, 9000, true},
      {THEIRS "/5000/cccccccc", 0, 0, false},
      {THEIRS "/5000/ccccaaaa,aaaadddd", 0, 0, false},
      {OURS "/5000/aaaaaaaa", 0, 0, false},
      {THEIRS "/5000/aaaaaaaa", 4999, 0, true},
      {THEIRS "/5000/aaaaaaaa", 5000, 0, false},
      {THEIRS "/5000/aaaaaaaa", 4000, 2000, false},
      {THEIRS "/5000/aaaaaaaa", 6000, -2000, true},
      {THEIRS "/900000/aaaaaaaa", 4000, 0, false},
      {THEIRS "/900000/aaaaaaaa", 0, 0, true},
      {FORMER "/5000/", 4000, 0, true},
      {FORMER "/5000/", 6000, 0, false},
      {THEIRS "/5000/", 4000, 0, false},
      {"", 0, 0, false},
      {THEIRS, 0, 0, false},
      {THEIRS "/aaaaaaaa", 0, 0, false},
      {"b/5000/aaaaaaaa,aaaaaaaa,aaaaaaaa,aaaaaaaa", 0, 0, false},
  };
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    const struct lineage ours = {OURS, "eeeeeeee", cases[i].chosen_ms};
    char writer[ID128_HEX_LEN + 1];
    const struct lineage_clocks now = {100000, (uint64_t)(100000 + cases[i].ahead_ms)};
    const bool yields = lineage_yields(&ours, now, slice_str(cases[i].text), writer);
    cr_expect_eq(yields, cases[i].yields, "case %zu", i);
    if (yields) cr_expect_arr_eq(writer, cases[i].text, ID128_HEX_LEN);
  }
}

#define TEXT THEIRS "/5000/aaaaaaaa"
#define DIRECTIVE LINEAGE_DIRECTIVE TEXT "\""

Test(copy_lineage, only_a_lineage_is_left_out_of_the_facts) {
  static const struct {
    const char *name, *value, *kept; /* NULL: there is no header */
  } cases[] = {
      {FACT_LINEAGE, TEXT, nullptr},
      {FACT_LINEAGE, "", ""},
      {FACT_LINEAGE, "report.txt", "report.txt"},
      {FACT_LINEAGE, THEIRS "/5000/a.txt", THEIRS "/5000/a.txt"},
      {FACT_LINEAGE, THEIRS "//a", THEIRS "//a"},
      {"Cache-Control", DIRECTIVE, nullptr},
      {FACT_CACHE, "," DIRECTIVE, ""},
      {FACT_CACHE, "max-age=1, private=\"a\"," DIRECTIVE, "max-age=1, private=\"a\""},
      {FACT_CACHE, "public," DIRECTIVE " ," DIRECTIVE, "public"},
      {FACT_CACHE, "public, " DIRECTIVE, "public"},
      {FACT_CACHE, "x" DIRECTIVE, "x" DIRECTIVE},
      {FACT_CACHE, DIRECTIVE ",public", DIRECTIVE ",public"},
      {FACT_CACHE, LINEAGE_DIRECTIVE, LINEAGE_DIRECTIVE},
      {FACT_CACHE, LINEAGE_DIRECTIVE "a\"", LINEAGE_DIRECTIVE "a\""},
      {FACT_CACHE, "\"" TEXT "\"", "\"" TEXT "\""},
  };
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    _cleanup_(byte_writer_free) struct byte_writer facts = {nullptr};
    struct slice name, value;
    facts_add(&facts, slice_str(cases[i].name), slice_str(cases[i].value));
    struct slice lines = written(&facts);
    if (remote_headers_next(&lines, &name, &value))
      cr_expect(cases[i].kept && slice_eq(value, slice_str(cases[i].kept)), "case %zu", i);
    else
      cr_expect_null(cases[i].kept, "case %zu", i);
  }
}

Test(copy_lineage, the_time_is_by_the_targets_clock) {
  struct lineage theirs = {THEIRS, .chosen_ms = 5000};
  lineage_add(&theirs, OURS);
  cr_expect_str_eq(lineage_format(&theirs, (struct lineage_clocks){9000, 8000}).text,
                   THEIRS "/4000/aaaaaaaa");
}

Test(copy_lineage, the_latest_predecessors_are_kept) {
  struct lineage theirs = {THEIRS, .chosen_ms = INT64_MAX}, ours[LINEAGE_CLUSTERS_MAX + 3] = {0};
  const struct lineage_clocks now = {0};
  char writer[ID128_HEX_LEN + 1];
  for (unsigned i = 0; i < ARRAY_LEN(ours); i++) {
    snprintf(ours[i].own, sizeof ours[i].own, "%08x%024x", i, 0);
    lineage_add(&theirs, ours[i].own);
  }
  const struct lineage_text text = lineage_format(&theirs, now);
  for (unsigned i = 0; i < ARRAY_LEN(ours); i++)
    cr_expect_eq(lineage_yields(&ours[i], now, slice_str(text.text), writer), i >= 3, "%u", i);
}
