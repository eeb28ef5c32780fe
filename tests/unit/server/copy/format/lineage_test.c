/* lineage_test.c: the lineage in a replica of 0.5.0 is not passed on. */
#include <criterion/criterion.h>

#include "server/copy/format/facts.h"

#define THEIRS "bbbbbbbb000000000000000000000000"
#define TEXT THEIRS "/5000/aaaaaaaa,eeeeeeee"
#define LINEAGE_DIRECTIVE "kofn-replaces=\""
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
