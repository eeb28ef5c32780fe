/* findings_test.c: the codes with which an operator accepts findings. They stand in Compose files
 * and in the record, so the same findings must give the same code in every release. */
#include <criterion/criterion.h>

#include "server/minio/move/steps.h"

static struct move move = {.options.accept = ""};
static struct move_shared shared;
static struct attempt attempt = {&move, &shared, .fingerprint = 0x1122334455667788};

static const char *code(void) {
  static char text[MOVE_CODE_LEN + 1];
  findings_code(&attempt, text);
  return text;
}

Test(move_findings, codes) {
  static const struct {
    struct import_finding finding;
    const char *code;
    uint64_t uncopied;
  } rows[] = {
      {{IMPORT_NOTE, "object", "box", "it has a tier", "key", "null"}, ""},
      {{IMPORT_LEFT, "bucket", "box", "its rule is not supported"}, "k329915b"},
      /* The copy begins here. */
      {{IMPORT_FAILED, "object", "box", "a shard is short", "key", "null"}, "k329915b08d040", 1},
      {{IMPORT_UNSUPPORTED, "object", "box", "other words", "key", "null"}, "k329915b08d040", 1},
      {{IMPORT_EXTRA, "object", "box", "MinIO no longer has it", "key", "null"},
       "k329915b5d3efe",
       1},
  };
  for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
    findings_add(&attempt, &rows[i].finding);
    if (i < 2) findings_close_early(&attempt);
    cr_expect_str_eq(code(), rows[i].code);
    cr_expect_eq(shared.findings.uncopied, rows[i].uncopied, "row %zu", i);
  }
}

Test(move_findings, the_consent_given_to_0_4_0_covers_all_but_a_dropped_lock) {
  findings_add(&attempt,
               &(struct import_finding){IMPORT_LEFT, "bucket", "box", "its rule is not supported"});
  findings_close_early(&attempt);
  cr_expect_not(findings_permit_copy(&attempt));
  attempt.record.inherits_consent = true;
  cr_expect(findings_permit_copy(&attempt) && !code()[0]);
  shared.findings.drops_lock = true;
  cr_expect_not(findings_permit_copy(&attempt));
  move.options.accept = "k329915b";
  cr_expect(findings_permit_copy(&attempt));
}
