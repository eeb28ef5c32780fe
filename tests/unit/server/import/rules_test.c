/* rules_test.c: the decisions of an import, each as a table. */
#include "server/import/rules.h"

#include <criterion/criterion.h>

static json_t *json_of(const char *text) {
  char copy[1024];
  cr_assert_lt(snprintf(copy, sizeof copy, "%s", text), (int)sizeof copy);
  for (char *c = copy; (c = strchr(c, '\''));) *c = '"';
  json_t *value = json_loads(copy, 0, nullptr);
  cr_assert(value, "%s", text);
  return value;
}

Test(import_rules, options_that_exclude_each_other) {
  char *const drives[] = {(char[]){"/d1"}, (char[]){"bytes"}};
  const struct {
    struct import_options options;
    const char *words; /* NULL: they are accepted */
  } rows[] = {
      {{}, nullptr},
      {{.plan = true, .deletes = true, .force = true, .objects_only = true}, nullptr},
      {{.verify = true, .objects_only = true, .listed_only = true}, nullptr},
      {{.verify = true, .plan = true}, "only compares, and cannot be used with --plan"},
      {{.verify = true, .deletes = true}, "only compares, and cannot be used with --delete"},
      {{.verify_bytes = true, .force = true}, "only compares, and cannot be used with --force"},
      {{.finish = true, .verify_bytes = true, .force = true}, nullptr},
      {{.finish = true, .plan = true}, "cannot be used with --plan"},
      {{.reopen = true, .verify = true}, "cannot be used with --reopen"},
      {{.repair = true, .objects_only = true}, nullptr},
      {{.repair = true, .plan = true}, "--repair cannot"},
      {{.repair = true, .verify = true}, "--repair cannot"},
      {{.repair = true, .verify_bytes = true}, "--repair cannot"},
      {{.repair = true, .deletes = true}, "--repair cannot"},
      {{.repair = true, .force = true}, "--repair cannot"},
      {{.drives = drives, 2, .verify = true}, "write --verify=bytes"},
      {{.drives = drives, 1, .verify = true}, nullptr},
      {{.drives = drives, 2, .verify_bytes = true}, nullptr}};
  for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
    const char *words = import_options_conflict(&rows[i].options);
    cr_expect(rows[i].words ? words && strstr(words, rows[i].words) : !words, "row %zu", i);
  }
}

Test(import_rules, exit_status) {
  static const struct {
    struct import_options options;
    struct import_result result;
    int status;
  } rows[] = {{{}, {}, CMD_OK},
              {{}, {.notes = 3, .skips_hidden = true}, CMD_OK},
              {{}, {.findings = 1}, CMD_FAILED},
              {{.verify = true}, {.findings = 1}, CMD_FAILED},
              {{.repair = true}, {.findings = 1}, CMD_FAILED},
              {{.plan = true}, {.space = {IMPORT_FITS}}, CMD_OK},
              {{.plan = true}, {.findings = 1, .space = {IMPORT_FITS}}, CMD_FAILED},
              {{.plan = true}, {.space = {IMPORT_DOES_NOT_FIT}}, CMD_FAILED},
              {{.plan = true}, {.space = {IMPORT_SPACE_UNKNOWN}}, CMD_FAILED},
              {{.in_place = true}, {.findings = 1}, CMD_OK}};
  for (size_t i = 0; i < ARRAY_LEN(rows); i++)
    cr_expect_eq(import_exit_status(&rows[i].options, &rows[i].result), rows[i].status, "row %zu",
                 i);
}

Test(import_rules, a_migration_in_place_asks_only_about_losses) {
  static const struct {
    struct import_options options;
    const char *noun, *name;
    bool is_minor;
    enum import_finding_kind kind;
  } rows[] = {{{}, "bucket", "photos", true, IMPORT_LEFT},
              {{.in_place = true}, "bucket", "photos", true, IMPORT_NOTE},
              {{.in_place = true}, "bucket", "*", false, IMPORT_LEFT},
              {{.in_place = true, .has_served = true}, "bucket", "*", false, IMPORT_NOTE},
              {{.in_place = true, .has_served = true}, "bucket", "photos", false, IMPORT_LEFT},
              {{.in_place = true, .has_served = true}, "user", "*", false, IMPORT_LEFT}};
  for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
    const struct import_finding f = {.noun = rows[i].noun, .name = rows[i].name};
    cr_expect_eq(import_left_kind(&rows[i].options, &f, rows[i].is_minor), rows[i].kind, "row %zu",
                 i);
  }
}

Test(import_rules, whether_the_data_fits) {
#define UPPER_BOUND "{'free_bytes': 100, 'usable_bytes': null, 'used_bytes': 5}"
  static const struct {
    const char *summary;
    long long needed_bytes;
    struct import_space space;
  } rows[] = {{"{'free_bytes': 100, 'usable_bytes': 200}", 100, {IMPORT_FITS, 100, 100}},
              {"{'free_bytes': 100, 'usable_bytes': 200}", 101, {IMPORT_DOES_NOT_FIT, 101, 100}},
              {"{'free_bytes': 0, 'usable_bytes': 200}", -7, {IMPORT_FITS, 0, 0}},
              {"{'free_bytes': null}", 1, {IMPORT_SPACE_UNKNOWN, 1, 0}},
              {UPPER_BOUND, 100, {IMPORT_SPACE_UNKNOWN, 100, 100}},
              {UPPER_BOUND, 101, {IMPORT_DOES_NOT_FIT, 101, 100}}};
  for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
    json_auto_t *summary = json_of(rows[i].summary);
    const struct import_space space = import_space_judge(summary, rows[i].needed_bytes);
    cr_expect_eq(space.verdict, rows[i].space.verdict, "row %zu", i);
    cr_expect_eq(space.needed_bytes, rows[i].space.needed_bytes, "row %zu", i);
    cr_expect_eq(space.free_bytes, rows[i].space.free_bytes, "row %zu", i);
  }
}

Test(import_rules, when_delete_must_ask) {
  static const struct {
    uint64_t keys, gone;
    bool of_bucket, of_folder;
  } rows[] = {{0, 0, false, false},   {1, 0, false, false},   {1, 1, true, false},
              {9, 9, true, false},    {10, 9, false, false},  {10, 10, true, true},
              {19, 10, true, true},   {20, 10, false, false}, {1000, 500, false, false},
              {1000, 501, true, true}};
  for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
    cr_expect_eq(import_deletion_is_drastic(rows[i].keys, rows[i].gone, false), rows[i].of_bucket,
                 "row %zu", i);
    cr_expect_eq(import_deletion_is_drastic(rows[i].keys, rows[i].gone, true), rows[i].of_folder,
                 "row %zu", i);
  }
}

Test(import_rules, changes_that_need_the_base) {
#define BUCKET(field) "{'kind': 'bucket', 'fields': [{'field': 'tags'}, {'field': '" field "'}]}"
  static const struct {
    const char *change;
    bool is_risky;
  } rows[] = {{"{'kind': 'user', 'fields': []}", true},
              {"{'kind': 'policy', 'fields': []}", true},
              {"{'kind': 'bucket', 'fields': []}", false},
              {BUCKET("policy"), true},
              {BUCKET("acl"), true},
              {BUCKET("grants"), true},
              {BUCKET("cors"), true},
              {BUCKET("lifecycle"), true},
              {BUCKET("versioning"), false},
              {BUCKET("quota"), false}};
  for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
    json_auto_t *change = json_of(rows[i].change);
    cr_expect_eq(import_change_may_grant_or_expire(change), rows[i].is_risky, "row %zu", i);
  }
}

/* It is 1000 now, and tombstones can be trusted from after 900. */
Test(import_rules, what_a_run_without_its_ledger_holds_back) {
  static const struct {
    struct import_gap gap;
    uint64_t time_ms;
    bool is_marked;
    enum import_absence absence;
  } rows[] = {{{.new_after_ms = 500}, 500, false, IMPORT_IS_HELD_BACK},
              {{.new_after_ms = 500}, 501, false, IMPORT_COUNTS_AS_NEW},
              {{.new_after_ms = 500}, 501, true, IMPORT_IS_HELD_BACK},
              {{.new_after_ms = UINT64_MAX}, 900, false, IMPORT_IS_HELD_BACK},
              {{.new_after_ms = UINT64_MAX}, 901, false, IMPORT_IS_GUARDED},
              {{.new_after_ms = 500}, 901, false, IMPORT_IS_GUARDED},
              {{.created_ms = 901, .new_after_ms = 950}, 1, false, IMPORT_IS_GUARDED},
              {{.created_ms = 901, .restored_ms = 920, 950}, 919, false, IMPORT_IS_HELD_BACK},
              {{.created_ms = 901, .restored_ms = 920, 950}, 920, false, IMPORT_IS_GUARDED},
              {{.new_after_ms = 500, .has_caught_up = true}, 1, false, IMPORT_IS_NEW},
              {{.has_caught_up = true}, 1, true, IMPORT_IS_HELD_BACK},
              {{.has_caught_up = true}, 901, true, IMPORT_IS_GUARDED}};
  for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
    struct import_gap gap = rows[i].gap;
    gap.now_ms = 1000;
    gap.purge_after_ms = 200;
    cr_expect_eq(import_absence_judge(&gap, rows[i].time_ms, rows[i].is_marked), rows[i].absence,
                 "row %zu", i);
  }
}

/* least[set] is the free space that the best order of these steps needs. */
Test(import_rules, no_order_of_buckets_needs_less_space) {
  constexpr unsigned COUNT = 6;
  for (unsigned seed = 0; seed < 500; seed++) {
    struct import_step steps[COUNT];
    long long least[1 << COUNT] = {0};
    unsigned state = seed;
    for (unsigned i = 0; i < COUNT; i++)
      steps[i] = (struct import_step){"b", rand_r(&state) % 20, rand_r(&state) % 20};
    for (unsigned set = 1; set < 1u << COUNT; set++) {
      least[set] = INT_MAX;
      for (unsigned first = 0; first < COUNT; first++) {
        const struct import_step *s = &steps[first];
        const long long rest = least[set & ~(1u << first)] + s->needed_bytes - s->freed_bytes;
        if (set >> first & 1) least[set] = MIN(least[set], MAX(s->needed_bytes, rest));
      }
    }
    cr_assert_eq(import_steps_sort(steps, COUNT), least[(1 << COUNT) - 1], "seed %u", seed);
  }
}
