/* lock_test.c: object lock: what is stored comes back, what keeps a version, and which changes
 * are let through. */
#include "server/s3/format/lock.h"

#include <criterion/criterion.h>

#include "config/base/err.h"
#include "server/s3/format/error.h"

#define NOW 1798761600000ull /* 2027-01-01 */
#define DAY 86400000ull

static const enum s3_lock_mode G = S3_LOCK_GOVERNANCE, C = S3_LOCK_COMPLIANCE;

static struct s3_lock lock_of(enum s3_lock_mode mode, uint64_t until_ms) {
  return (struct s3_lock){.mode = mode, .until_ms = until_ms};
}

Test(s3_lock, what_is_stored_comes_back) {
  char text[S3_LOCK_TEXT_BYTES];
  for (unsigned i = 0; i < 3 * 3 * 2; i++) {
    struct s3_lock in = {.mode = i % 3, .hold = i / 3 % 3, .deleted = i / 9}, out;
    if (in.mode) in.until_ms = UINT64_MAX - i;
    cr_assert_eq(s3_lock_decode(s3_lock_encode(&in, text), &out), 0, "%s", text);
    cr_assert(in.mode == out.mode && in.until_ms == out.until_ms && in.hold == out.hold, "%s",
              text);
    cr_assert_eq(in.deleted, out.deleted, "%s", text);
  }
  static const char *const bad[] = {
      "-",        "- -", "GOVERNANCE - ON", "X 1 ON", "- - on", "COMPLIANCE 1", "- - ON DELETE",
      "- - ON  ", " ",   "GOVERNANCE -1 -"};
  struct s3_lock none;
  for (size_t i = 0; i < ARRAY_LEN(bad); i++)
    cr_assert_eq(s3_lock_decode(slice_str(bad[i]), &none), ERR_CORRUPT, "\"%s\"", bad[i]);
  cr_assert_eq(s3_lock_decode((struct slice){nullptr, 0}, &none), 0);
  cr_assert(none.mode == S3_LOCK_NONE && none.hold == S3_HOLD_UNSET && !none.deleted);
}

Test(s3_lock, what_keeps_a_version) {
  struct s3_lock governed = lock_of(G, NOW + 1), complied = lock_of(C, NOW + 1);
  cr_assert(s3_lock_keeps(&governed, NOW, false) && !s3_lock_keeps(&governed, NOW, true));
  cr_assert(s3_lock_keeps(&complied, NOW, false) && s3_lock_keeps(&complied, NOW, true));
  cr_assert(!s3_lock_keeps(&governed, NOW + 1, false) && !s3_lock_keeps(&complied, NOW + 1, false));
  struct s3_lock held = {.hold = S3_HOLD_ON}, let_go = {.hold = S3_HOLD_OFF};
  cr_assert(s3_lock_keeps(&held, NOW, true) && !s3_lock_keeps(&let_go, NOW, false));
}

Test(s3_lock, what_may_change) {
  static const struct {
    int from, to; /* modes */
    int days;     /* later than before; from: until tomorrow */
    bool may, may_bypassing;
  } cases[] = {{0, 1, 0, true, true},   {1, 1, 1, true, true},    {1, 1, 0, true, true},
               {1, 1, -1, false, true}, {1, 0, -1, false, true},  {1, 2, 0, false, true},
               {2, 2, 1, true, true},   {2, 2, -1, false, false}, {2, 0, -1, false, false},
               {2, 1, 5, false, false}};
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    struct s3_lock from = lock_of((enum s3_lock_mode)cases[i].from, NOW + 2 * DAY);
    struct s3_lock to = lock_of((enum s3_lock_mode)cases[i].to,
                                from.until_ms + (uint64_t)(cases[i].days * (int64_t)DAY));
    cr_assert_eq(s3_lock_may_become(&from, &to, NOW, false), cases[i].may, "%zu", i);
    cr_assert_eq(s3_lock_may_become(&from, &to, NOW, true), cases[i].may_bypassing, "%zu", i);
    cr_assert(s3_lock_may_become(&from, &to, from.until_ms, false), "%zu: it is over", i);
  }
}

Test(s3_lock, dates_keep_their_milliseconds) {
  char text[S3_LOCK_DATE_BYTES];
  uint64_t ms;
  cr_assert_eq(s3_lock_date_parse(SLICE_LIT("2027-01-01T00:00:00Z"), &ms), 0);
  cr_assert_eq(ms, NOW);
  cr_assert_eq(s3_lock_date_parse(SLICE_LIT("2027-01-01T00:00:00.000Z"), &ms), 0);
  cr_assert_eq(ms, NOW);
  cr_assert_eq(s3_lock_date_parse(SLICE_LIT("2027-01-01T00:00:00.123999Z"), &ms), 0);
  cr_assert_eq(ms, NOW + 123);
  cr_assert_eq(s3_lock_date_parse(SLICE_LIT("2027-01-01T01:00:00.5+01:00"), &ms), 0);
  cr_assert_eq(ms, NOW + 500);
  cr_assert_eq(s3_lock_date_parse(SLICE_LIT("tomorrow"), &ms), ERR_INVALID);
  s3_lock_date(NOW + 7, text);
  cr_assert_str_eq(text, "2027-01-01T00:00:00.007Z");
}

#define RULE(period)                                                              \
  "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule>" \
  "<DefaultRetention><Mode>COMPLIANCE</Mode>" period                              \
  "</DefaultRetention></Rule>"                                                    \
  "</ObjectLockConfiguration>"

Test(s3_lock, rules_of_a_bucket) {
  struct s3_lock_rule rule = {0};
  struct s3_lock lock = {.hold = S3_HOLD_ON}, own = lock_of(G, NOW + 5);
  cr_assert_eq(s3_lock_rule_read(SLICE_LIT(RULE("<Years>2</Years>")), &rule, nullptr), 0);
  cr_assert_lt(s3_lock_default(&lock, &rule, 0), 0);
  cr_assert_eq(s3_lock_default(&lock, &rule, NOW), 0);
  cr_assert_eq(s3_lock_default(&own, &rule, 0), 0);
  cr_assert(lock.mode == C && lock.until_ms == NOW + 730 * DAY && lock.hold == S3_HOLD_ON);
  cr_assert(own.mode == G && own.until_ms == NOW + 5);
  static const struct {
    const char *xml;
    enum s3_error e;
  } bad[] = {{RULE(""), S3E_MALFORMED_XML},
             {RULE("<Days>1</Days><Years>1</Years>"), S3E_MALFORMED_XML},
             {RULE("<Days>0</Days>"), S3E_INVALID_RETENTION_PERIOD},
             {RULE("<Years>-1</Years>"), S3E_INVALID_RETENTION_PERIOD},
             {RULE("<Days>36501</Days>"), S3E_INVALID_RETENTION_PERIOD},
             {"<ObjectLockConfiguration/>", S3E_MALFORMED_XML},
             {"<Retention/>", S3E_MALFORMED_XML}};
  for (size_t i = 0; i < ARRAY_LEN(bad); i++)
    cr_assert_eq(s3_lock_rule_read(slice_str(bad[i].xml), &rule, nullptr), bad[i].e, "%s",
                 bad[i].xml);
}
