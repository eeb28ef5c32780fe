/* decide_test.c: what a start does with MinIO's volumes, and what a removal may remove. */
#include "server/minio/move/decide.h"

#include <criterion/criterion.h>

#define EARLY "k1234567"
#define LATE "k1234567abcdef"

/* ---- a start ---- */

#define UNCHANGED {.has_source = true, .matches_stamps = true}
#define CHANGED {.has_source = true}
#define REFUSED {.has_source = true, .matches_stamps = true, .refusal_stands = true}
#define GONE {.matches_stamps = true}
#define MOVED .serial = 3, .served = true, .concluded = true

Test(move_decide, start) {
  json_auto_t *question = json_pack("{s:[s]}", "lines", "left: bucket box");
  json_auto_t *space = json_pack("{s:i, s:i}", "versions", 1000, "bytes", 1000);
  const struct move_record fresh = {}, killed = {.serial = 1}, moved = {MOVED};
  const struct move_record put_off = {.serial = 3, .served = true};
  const struct move_record of_0_4_0 = {MOVED, .needs_recheck = true};
  const struct move_record early = {.serial = 2, .code = EARLY, .refusal = question};
  const struct move_record late = {
      .serial = 3, .concluded = true, .code = LATE, .refusal = question};
  const struct move_record conflict = {MOVED, .code = LATE, .refusal = question};
  const struct move_record too_large = {.serial = 1, .refusal = space};
  const struct {
    const char *name;
    struct move_record record;
    struct move_options options;
    struct move_facts facts;
    enum move_start start;
  } rows[] = {
      {"the first start", fresh, {""}, CHANGED, MOVE_ATTEMPT},
      {"after a kill", killed, {""}, UNCHANGED, MOVE_ATTEMPT},
      {"after the move", moved, {""}, UNCHANGED, MOVE_SERVE},
      {"with a spent code", moved, {LATE}, UNCHANGED, MOVE_SERVE},
      {"MinIO has run since", moved, {""}, CHANGED, MOVE_ATTEMPT},
      {"again", moved, {"", .again = true}, UNCHANGED, MOVE_ATTEMPT},
      {"a move that was put off", put_off, {"", .later = true}, UNCHANGED, MOVE_ATTEMPT},
      {"a recheck is due", of_0_4_0, {""}, UNCHANGED, MOVE_ATTEMPT},
      {"the state is back", moved, {""}, {true, true, .state_is_back = true}, MOVE_ATTEMPT},

      {"after the removal", moved, {"", .again = true}, GONE, MOVE_SERVE},
      {"no files, and no record", fresh, {""}, GONE, MOVE_SERVE},
      {"no files to recheck", of_0_4_0, {""}, GONE, MOVE_SERVE},
      {"no files before the end", killed, {""}, GONE, MOVE_ATTEMPT},

      {"no code", early, {""}, REFUSED, MOVE_REPEAT_QUESTION},
      {"no code, but later", early, {"", .later = true}, REFUSED, MOVE_REPEAT_QUESTION},
      {"a word for a code", early, {"on"}, REFUSED, MOVE_REPEAT_QUESTION},
      {"another code", early, {"k1234560"}, REFUSED, MOVE_REPEAT_QUESTION},
      {"another letter", early, {"x1234567"}, REFUSED, MOVE_REPEAT_QUESTION},
      {"the code", early, {EARLY}, REFUSED, MOVE_ATTEMPT},
      {"the code that deletes", early, {"d1234567"}, REFUSED, MOVE_ATTEMPT},
      {"the late code before the copy", early, {LATE}, REFUSED, MOVE_ATTEMPT},
      {"the early code after the copy", late, {EARLY}, REFUSED, MOVE_REPEAT_QUESTION},
      {"the late code", late, {LATE}, REFUSED, MOVE_ATTEMPT},
      {"a conflict after serving", conflict, {""}, REFUSED, MOVE_REPEAT_QUESTION},
      {"the cause may be removed", early, {""}, UNCHANGED, MOVE_ATTEMPT},
      {"again after a question", early, {"", .again = true}, REFUSED, MOVE_ATTEMPT},

      {"no space", too_large, {""}, REFUSED, MOVE_MEASURE_SPACE},
      {"no space, but later", too_large, {"", .later = true}, REFUSED, MOVE_ATTEMPT},
      {"no space, and other files", too_large, {""}, CHANGED, MOVE_ATTEMPT},
  };
  for (auto row = &rows[0]; row < rows + ARRAY_LEN(rows); row++)
    cr_expect_eq(move_start_decide(&row->record, &row->options, row->facts), row->start, "%s",
                 row->name);
}

Test(move_decide, an_attempt_skips_the_copy_only_if_nothing_has_changed) {
  static const struct {
    const char *name;
    struct move_record record;
    struct move_options options;
    struct move_facts facts;
    bool is_accepted, is_current;
  } rows[] = {
      {"after a recheck", {MOVED}, {""}, UNCHANGED, true, true},
      {"MinIO has run", {MOVED}, {""}, CHANGED, true, false},
      {"again", {MOVED}, {"", .again = true}, UNCHANGED, true, false},
      {"killed before serving", {.concluded = true}, {""}, UNCHANGED, true, false},
      {"a code before the copy", {.code = EARLY}, {EARLY}, REFUSED, false, false},
      {"a code after the copy", {.concluded = true, .code = LATE}, {LATE}, REFUSED, true, true},
      {"a part of that code", {.concluded = true, .code = LATE}, {EARLY}, REFUSED, false, false},
      {"a code, and touched files", {MOVED, .code = LATE}, {LATE}, UNCHANGED, true, false},
  };
  for (auto row = &rows[0]; row < rows + ARRAY_LEN(rows); row++) {
    cr_expect_eq(move_is_accepted(&row->record, &row->options), row->is_accepted, "%s", row->name);
    cr_expect_eq(move_is_current(&row->record, &row->options, row->facts), row->is_current, "%s",
                 row->name);
  }
}

Test(move_decide, only_a_host_that_has_served_puts_the_recheck_off) {
  static const struct {
    bool needs_recheck, has_source, served, later;
    enum move_recheck recheck;
  } rows[] = {
      {false, true, true, false, RECHECK_NONE}, {true, false, true, false, RECHECK_NONE},
      {true, true, true, false, RECHECK_NOW},   {true, true, false, true, RECHECK_NOW},
      {true, true, true, true, RECHECK_LATER},
  };
  for (auto row = &rows[0]; row < rows + ARRAY_LEN(rows); row++) {
    const struct move_record r = {.served = row->served, .needs_recheck = row->needs_recheck};
    const struct move_options o = {"", .later = row->later};
    cr_expect_eq(move_recheck_decide(&r, &o, (struct move_facts){row->has_source}), row->recheck,
                 "row %td", row - rows);
  }
}

/* ---- a removal ---- */

#define PROVEN .proves_itself = true

Test(move_decide, versions) {
  static const struct {
    const char *name;
    struct version_facts facts;
    enum version_verdict verdict;
  } rows[] = {
      {"equal", {.is_equal = true, PROVEN}, VERSION_GOES},
      {"equal, without a ledger", {.is_equal = true, .ledger_is_lost = true, PROVEN}, VERSION_GOES},
      {"equal, without an ETag", {.is_equal = true}, VERSION_GOES_IF_PARITY_AGREES},
      {"deleted by a client", {.was_migrated = true, PROVEN}, VERSION_GOES},
      {"deleted, without an ETag", {.was_migrated = true}, VERSION_GOES_IF_PARITY_AGREES},
      {"a delete marker", {.is_marker = true}, VERSION_GOES},
      {"left out", {PROVEN}, VERSION_NEVER_MIGRATED},
      {"left out or deleted", {.ledger_is_lost = true, PROVEN}, VERSION_NOT_RECORDED},
      {"unreadable", {.is_unreadable = true, .was_migrated = true}, VERSION_UNREADABLE},
      {"a disputed marker", {.is_unreadable = true, .is_marker = true}, VERSION_UNREADABLE},

      {"half removed", {.was_released = true, .is_unreadable = true}, VERSION_GOES},
      {"a new file under a removed name",
       {.was_released = true, .is_fs_file = true, PROVEN},
       VERSION_NEVER_MIGRATED},

      {"not repaired", {.was_migrated = true, .is_doubted = true, PROVEN}, VERSION_MISREAD},
      {"not rechecked", {.was_migrated = true, .awaits_recheck = true}, VERSION_MISREAD},
      {"0.4.0 has checked its ETag",
       {.was_migrated = true, .awaits_recheck = true, PROVEN},
       VERSION_GOES},
      {"0.4.0 has read it well",
       {.is_equal = true, .awaits_recheck = true},
       VERSION_GOES_IF_PARITY_AGREES},
  };
  for (auto row = &rows[0]; row < rows + ARRAY_LEN(rows); row++)
    cr_expect_eq(removal_version_decide(row->facts), row->verdict, "%s", row->name);
}

Test(move_decide, force_removes_only_leftovers) {
  static const struct {
    const char *name;
    struct file_facts facts;
    enum file_verdict plain, forced;
  } rows[] = {
      {"released", {.is_released = true}, FILE_GOES, FILE_GOES},
      {"released in FS mode", {.is_released = true, .fs_mode = true}, FILE_GOES, FILE_GOES},
      {"released, and then kept",
       {.is_kept = true, .is_released = true, .bucket_is_judged = true},
       FILE_STAYS_WITH_KEY,
       FILE_STAYS_WITH_KEY},
      {"released, and then written",
       {.is_released = true, .is_late = true, .bucket_is_judged = true},
       FILE_UNJUDGED,
       FILE_UNJUDGED},
      {"of no key", {.bucket_is_judged = true}, FILE_LEFTOVER, FILE_GOES},
      {"any file is an object in FS mode",
       {.bucket_is_judged = true, .fs_mode = true},
       FILE_UNJUDGED,
       FILE_UNJUDGED},
      {"in a bucket that was not read", {}, FILE_UNJUDGED, FILE_UNJUDGED},
  };
  for (auto row = &rows[0]; row < rows + ARRAY_LEN(rows); row++) {
    struct file_facts facts = row->facts;
    cr_expect_eq(removal_file_decide(facts), row->plain, "%s", row->name);
    facts.force = true;
    cr_expect_eq(removal_file_decide(facts), row->forced, "%s", row->name);
  }
}

Test(move_decide, volumes_and_settings) {
  static const struct {
    struct removal_tally tally;
    bool needs_recheck;
    const char *objection;
    bool keeps, keeps_if_forced;
  } rows[] = {
      {{}},
      {{.removable_keys = 1}, .needs_recheck = true},
      {{.removable_keys = 1, .has_unmigrated_settings = true}, .keeps = true},
      {{.removable_keys = 1, .leftovers = 1}, .keeps = true, true},
      {{.removable_keys = 1, .unjudged = 1}, .keeps = true, true},
      {{.kept_keys = 1}, .objection = "every object has to stay", true, true},
      {{.removable_keys = 1, .kept_keys = 1, .keeps_misread = true}, .keeps = true, true},
      {{.removable_keys = 1, .kept_keys = 1, .keeps_misread = true}, true, "misread", true, true},
  };
  for (auto row = &rows[0]; row < rows + ARRAY_LEN(rows); row++) {
    const char *said =
        removal_objection(&(struct move_record){.needs_recheck = row->needs_recheck}, &row->tally);
    cr_expect(row->objection ? said && strstr(said, row->objection) : !said, "row %td", row - rows);
    cr_expect_eq(removal_keeps_settings(&row->tally, false), row->keeps, "row %td", row - rows);
    cr_expect_eq(removal_keeps_settings(&row->tally, true), row->keeps_if_forced, "row %td",
                 row - rows);
  }
}
