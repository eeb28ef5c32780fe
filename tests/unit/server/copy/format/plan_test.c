/* plan_test.c: a table of decisions, and the properties of plans for random histories. */
#include "server/copy/format/plan.h"

#include <criterion/criterion.h>
#include <ctype.h>
#include <stdio.h>

#define VERSIONS_MAX 64
#define TICK_MS UINT64_C(10000) /* between two versions */
#define AHEAD_MS 3600000        /* another store's clock */

struct side {
  struct copy_version at[VERSIONS_MAX]; /* oldest first */
  struct stamp stamps[VERSIONS_MAX];
  unsigned count;
  uint64_t now_ms;
  struct key_versions listed;
};

enum {
  KOFN = 1,
  OPAQUE = 2, /* The target's ETags are no MD5s. */
  FLAT_SOURCE = 4,
  FLAT_TARGET = 8,
  IMPORT = 16,
  COMPARE = 32,
  STALE = 64,
  UNSTAMPED = 128,
  FOLDER = 256,
};

static struct plan_rules rules_of(unsigned flags) {
  return (struct plan_rules){.goal = flags & COMPARE ? PLAN_COMPARE : PLAN_WRITE,
                             .replica = !(flags & IMPORT),
                             .deletes = true,
                             .source.versioned = !(flags & FLAT_SOURCE),
                             .target = {.minio = flags & FOLDER,
                                        .exact = flags & (KOFN | IMPORT),
                                        .versioned = !(flags & FLAT_TARGET),
                                        .clock_slack_ms = 2000,
                                        .clock_ahead_ms = AHEAD_MS},
                             .key = slice_str(flags & FOLDER ? "key/" : "key"),
                             .stale = flags & STALE};
}

static struct slice name_of(unsigned n) {
  static char names[256][4];
  snprintf(names[n], sizeof names[n], "%u", n % 256);
  return slice_str(names[n]);
}

/* All objects have one size, and `bytes` is 0 for a marker. */
static struct copy_version original_of(unsigned flags, unsigned serial, unsigned bytes) {
  return (struct copy_version){.id = flags & FLAT_SOURCE ? SLICE_LIT("null") : name_of(serial),
                               .etag = bytes ? name_of(bytes) : SLICE_LIT(""),
                               .size = bytes > 0,
                               .time_ms = serial * TICK_MS,
                               .marker = !bytes};
}

/* Writes a copy as the target would. */
static void target_write(unsigned flags, struct side *target, struct copy_version v) {
  if (flags & FLAT_TARGET) target->count = 0;
  if (flags & FLAT_TARGET && v.marker) return;
  const unsigned n = target->count++;
  cr_assert(n < VERSIONS_MAX);
  target->stamps[n] = align_stamp(&v);
  v.imported = flags & (KOFN | IMPORT);
  if (!v.imported) {
    v.id = name_of(128 + n);
    v.time_ms = target->now_ms + AHEAD_MS + n;
    if (!v.marker && flags & OPAQUE) v.etag = SLICE_LIT("opaque-2");
    if (!v.marker && !(flags & UNSTAMPED)) v.stamp = target->stamps[n].text;
  }
  target->at[n] = v;
}

static const struct key_versions *side_list(struct side *s, unsigned count) {
  s->listed = (struct key_versions){.count = count};
  list_init(&s->listed.newest);
  for (unsigned i = s->count - count; i < s->count; i++) {
    list_push_front(&s->listed.newest, &s->at[i].link);
    s->listed.hash = s->listed.hash * 131 + (uint32_t)s->at[i].time_ms;
  }
  return &s->listed;
}

static struct plan planned(struct plan_rules rules, struct side *source, struct side *target) {
  const unsigned count = newest_only(&rules) ? MIN(source->count, 1) : source->count;
  struct plan p = {rules, side_list(source, count), side_list(target, target->count)};
  plan_key(&p);
  return p;
}

/* Histories are written oldest first. A letter is an object, a digit a delete marker, and a capital
 * an object that a client has written at the target. A question mark stands for `may_be_gap`. */
Test(copy_plan, table) {
  static const char *const verbs[] = {"none",    "leave",    "count",  "send",    "check",
                                      "fill",    "delete",   "relist", "missing", "unsupported",
                                      "differs", "conflict", "extra",  "note"};
  static const struct {
    unsigned flags;
    const char *source, *target, *actions;
    char changed;
  } cases[] = {
      {KOFN, "a1b", "", "send send send "},
      {KOFN, "abc", "ab", "check check send "},
      {KOFN, "abc", "ab", "none check send ", 'b'},
      {KOFN, "abc", "ac", "check fill check "},
      {KOFN, "b", "abX", "check "},
      {KOFN | COMPARE, "abc", "b", "missing check missing "},
      {KOFN | COMPARE, "a", "a1", "check note "},
      {KOFN | COMPARE, "ab", "ba", "check check differs note "},
      {KOFN | FLAT_SOURCE, "", "ab", "delete "},
      {KOFN | FLAT_SOURCE, "", "a1", ""},
      {KOFN | FLAT_SOURCE, "a", "a1", "send "},
      {KOFN | FLAT_TARGET, "a", "b", "none "},
      {KOFN | FLAT_TARGET, "a1", "", "none "},
      {KOFN | FLAT_TARGET | COMPARE, "ab", "a", "differs note "},
      {KOFN | FLAT_TARGET | COMPARE, "A1", "A", "missing note "},
      {IMPORT, "ac", "ab", "check send delete "},
      {IMPORT, "abc", "aX", "check conflict "},
      {IMPORT, "ab", "b", "missing check "},
      {IMPORT, "", "X", "none "},
      {IMPORT | COMPARE, "", "XY", "extra "},
      {KOFN | STALE, "a", "", "send "},
      {KOFN | STALE | COMPARE, "a", "", "relist "},
      {STALE, "ab", "a", "relist "},
      {STALE, "a", "a", "check "},
      {STALE | FLAT_SOURCE, "", "a", "relist "},
      {UNSTAMPED, "a12b", "a1b", "check none check check "},
      {UNSTAMPED, "ab", "b", "missing? check "},
      {UNSTAMPED, "ab", "b", "missing? none ", 'a'},
      {FOLDER, "ab1", "", "unsupported send unsupported "},
      {FOLDER | FLAT_SOURCE, "", "a", ""},
      {OPAQUE | FLAT_TARGET, "ab", "a", "send "},
      {OPAQUE | FLAT_TARGET, "ab", "b", "check "},
      {OPAQUE | FLAT_TARGET | COMPARE, "b", "a", "missing note "},
      {OPAQUE | UNSTAMPED, "a", "a", "send "},
      {OPAQUE, "c3d4", "a1b2c", "check send send send "},
      {0, "ab2", "a1", "none send send ", 'b'},
      {0, "a1b3c", "a12", "check check send send send "},
      {0, "ab2", "a1b2", "check check check "},
      {OPAQUE | UNSTAMPED, "a1b", "a1b", "send send send "},
  };
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    const unsigned flags = cases[i].flags;
    struct side source = {0}, target = {.now_ms = 256 * TICK_MS};
    struct plan_rules rules = rules_of(flags);
    char got[200] = "";
    for (const char *c = cases[i].source; *c; c++)
      source.at[source.count++] = original_of(flags, *c, isdigit(*c) ? 0 : *c);
    for (const char *c = cases[i].target; *c; c++) {
      target_write(flags, &target, original_of(flags, *c, isdigit(*c) ? 0 : *c));
      if (isupper(*c)) target.at[target.count - 1].imported = false;
    }
    if (cases[i].changed) rules.changed_id = name_of(cases[i].changed);
    _cleanup_(plan_free) struct plan p = planned(rules, &source, &target);
    for (size_t n = 0, len = 0; n < p.count; n++)
      len += (size_t)snprintf(got + len, sizeof got - len, "%s%s ", verbs[p.actions[n].kind],
                              p.actions[n].may_be_gap ? "?" : "");
    cr_expect_str_eq(got, cases[i].actions, "case %zu gives %s", i, got);
  }
}

Test(copy_plan, a_version_that_was_imported_from_its_copy_is_not_sent_back) {
  struct side source = {.count = 1}, target = {0};
  target_write(OPAQUE, &target, original_of(0, 1, 1));
  source.at[0] = target.at[0];
  _cleanup_(plan_free) struct plan p = planned(rules_of(OPAQUE), &source, &target);
  cr_assert(p.count == 1 && p.actions[0].kind == ACTION_CHECK);
}

Test(copy_plan, equal_bytes_that_a_fast_clock_has_dated_need_the_stamp) {
  struct side source = {{original_of(0, 1, 7), original_of(0, 3, 7)}, .count = 2};
  struct side target = {{original_of(0, 2, 7)}, .count = 1};
  _cleanup_(plan_free) struct plan p = planned(rules_of(0), &source, &target);
  cr_assert(plan_needs_stamp(&p, &target.at[0]));
  source.at[1].time_ms += AHEAD_MS;
  cr_assert(!plan_needs_stamp(&p, &target.at[0]));
}

Test(copy_plan, a_copy_with_the_etag_of_another_version_needs_the_stamp) {
  for (unsigned kms = 0; kms < 2; kms++) {
    struct side source = {{original_of(0, 1, 7), original_of(1, 2, 7)}, .count = 2};
    struct side target = {{original_of(0, 3, 7), original_of(1, 4, 7)}, .count = 2};
    _cleanup_(plan_free) struct plan p = planned(rules_of(0), &source, &target);
    cr_assert(!plan_needs_stamp(&p, &target.at[kms]));
    source.at[kms].etag = SLICE_LIT("random");
    cr_assert(plan_needs_stamp(&p, &target.at[kms]));
  }
}

/* The copy's original is deleted. A fast clock may have dated an older version after it. */
Test(copy_plan, a_copy_counts_as_expired_only_beyond_the_skew_of_the_clocks) {
  struct side source = {{original_of(0, 3, 1)}, .count = 1}, target = {0};
  struct plan_rules rules = rules_of(OPAQUE);
  rules.changed_id = source.at[0].id;
  target_write(OPAQUE, &target, source.at[0]);
  target_write(OPAQUE, &target, original_of(0, 2, 2));
  _cleanup_(plan_free) struct plan p = planned(rules, &source, &target);
  cr_assert(!plan_can_start_at(&p, &target.at[1]));
  source.at[0].time_ms += AHEAD_MS;
  cr_assert(plan_can_start_at(&p, &target.at[1]));
}

/* The target's last marker has lost its original, and also fits the source's first one. */
Test(copy_plan, a_plan_does_not_start_below_an_ambiguous_marker) {
  for (unsigned has_marker = 0; has_marker < 2; has_marker++) {
    struct side source = {{original_of(0, 1, !has_marker), original_of(0, 2, 2)}, .count = 2};
    struct side target = {.now_ms = 3 * TICK_MS};
    struct plan_rules rules = rules_of(0);
    rules.changed_id = source.at[1].id;
    for (unsigned i = 0; i < 2; i++) target_write(UNSTAMPED, &target, source.at[i]);
    target_write(UNSTAMPED, &target, original_of(0, 3, 0));
    _cleanup_(plan_free) struct plan p = planned(rules, &source, &target);
    cr_assert_eq(plan_can_start_at(&p, &target.at[1]), !has_marker);
  }
}

Test(copy_plan, an_object_between_misdated_markers_needs_the_stamp) {
  struct side source = {{original_of(0, 1, 0), original_of(0, 2, 2), original_of(0, 3, 0)},
                        .count = 3};
  struct side target = {.now_ms = 3 * TICK_MS};
  for (unsigned i = 0; i < 3; i++) target_write(UNSTAMPED, &target, source.at[i]);
  _cleanup_(plan_free) struct plan p = planned(rules_of(0), &source, &target);
  cr_assert(!plan_needs_stamp(&p, &target.at[1]));
  source.at[2].time_ms += 10000;
  cr_assert(plan_needs_stamp(&p, &target.at[1]));
}

/* The replica has the later date, and its original is deleted. */
Test(copy_plan, the_id_tells_whether_a_version_follows_a_deleted_one) {
  static const char *const ids[] = {"000000001000000000000000000000aa",
                                    "000000003000000000000000000000aa",
                                    "ffffffffffff000000000000000000aa"};
  for (unsigned i = 0; i < ARRAY_LEN(ids); i++) {
    struct side source = {{original_of(0, 1, 1)}, .count = 1}, target = {0};
    target_write(KOFN | FLAT_TARGET, &target, original_of(0, 2, 2));
    source.at[0].id = slice_str(ids[i]);
    source.at[0].time_ms = 0x1000;
    target.at[0].time_ms = 0x2000;
    _cleanup_(plan_free) struct plan p = planned(rules_of(KOFN | FLAT_TARGET), &source, &target);
    cr_assert_eq(p.actions[0].kind, i == 1 ? ACTION_SEND : ACTION_NONE);
  }
}

/* ---- properties ---- */

static unsigned below(uint64_t *state, unsigned bound) {
  *state = *state * 6364136223846793005u + 1442695040888963407u;
  return (unsigned)(*state >> 33) % bound;
}

static unsigned copies_of(const struct side *target, const struct copy_version *v) {
  unsigned count = 0;
  for (unsigned i = 0; i < target->count; i++)
    count += strcmp(target->stamps[i].text, align_stamp(v).text) == 0;
  return count;
}

/* Carries out a plan until it is killed after `writes_max` writes, and returns their number. */
static unsigned replicate(unsigned flags, struct side *source, struct side *target,
                          unsigned writes_max) {
  _cleanup_(plan_free) struct plan p = planned(rules_of(flags), source, target);
  unsigned writes = 0;
  for (size_t i = 0; i < p.count && writes < writes_max; i++) {
    const struct action *a = &p.actions[i];
    cr_assert(a->kind != ACTION_DELETE, "a key that the source has is never deleted");
    if (a->kind != ACTION_SEND) continue;
    target_write(flags, target, *a->source);
    writes++;
  }
  return writes;
}

/* Clients write few different bytes and markers, old versions expire, and runs are killed. */
static void history_play(unsigned flags, uint64_t seed) {
  static struct side source, target;
  const struct plan_rules rules = rules_of(flags);
  uint64_t state = seed;
  source.count = target.count = 0;
  for (unsigned serial = 1; serial <= 12; serial++) {
    target.now_ms = serial * TICK_MS;
    source.at[source.count++] =
        original_of(flags, serial, below(&state, 3) + !!(flags & FLAT_SOURCE));
    replicate(flags, &source, &target, below(&state, 4));
    if (source.count > 1 && below(&state, 2))
      memmove(source.at, source.at + 1, --source.count * sizeof *source.at);
  }
  replicate(flags, &source, &target, VERSIONS_MAX);
  cr_assert_eq(replicate(flags, &source, &target, 1), 0, "flags %u, seed %u: not idempotent", flags,
               (unsigned)seed);

  const struct copy_version *ours = &source.at[source.count - 1];
  const char *theirs = target.count ? strrchr(target.stamps[target.count - 1].text, '/') + 1 : "";
  cr_assert(slice_eq(slice_str(theirs), ours->etag), "flags %u, seed %u: wrong current bytes",
            flags, (unsigned)seed);
  for (const struct copy_version *v = source.at; !newest_only(&rules) && v <= ours; v++)
    cr_assert(v->marker || copies_of(&target, v) == 1, "flags %u, seed %u: %u copies", flags,
              (unsigned)seed, copies_of(&target, v));
}

Test(copy_plan, each_object_arrives_once_and_the_newest_is_current) {
  for (unsigned flags = 0; flags < IMPORT; flags++)
    for (uint64_t seed = 0; seed < 500; seed++) history_play(flags, seed);
}

/* The source has lost its oldest version, so its order does not account for all copies. */
Test(copy_plan, a_copy_is_found_above_a_later_marker_of_the_same_second) {
  struct side source = {{original_of(0, 2, 2), original_of(0, 3, 0), original_of(0, 4, 4)},
                        .count = 3};
  struct side target = {.now_ms = 256 * TICK_MS};
  target_write(UNSTAMPED, &target, original_of(0, 1, 1));
  target_write(UNSTAMPED, &target, source.at[1]);
  target_write(UNSTAMPED, &target, source.at[0]);
  target_write(UNSTAMPED, &target, source.at[2]);
  target.at[2].time_ms = target.at[1].time_ms;
  _cleanup_(plan_free) struct plan p = planned(rules_of(UNSTAMPED), &source, &target);
  cr_assert(p.actions[0].kind == ACTION_CHECK && p.actions[0].target == &target.at[2]);
}

/* The histories are written as in the first table. */
Test(copy_plan, the_current_version_at_the_target) {
  const struct plan_attempt rule = {0}, backup = {.follows_current = true};
  const struct plan_attempt loss = {.only_loss = true, .follows_current = true};
  const struct plan_attempt sent = {.follows_current = true, .has_sent = true};
  const struct plan_attempt recheck = {.rechecks = true};
  const struct {
    typeof(plan_current) *decide;
    const char *source, *target;
    const struct plan_attempt *attempt;
    enum plan_step step;
    struct plan_answers known;
    unsigned flags;
  } rows[] = {
      {plan_current, "a", "a1", &backup, PLAN_RESEND},
      {plan_current, "a", "a1", &recheck, PLAN_RESEND},
      {plan_current, "a", "a1", &rule, PLAN_KEEP},
      {plan_current, "a", "a1", &sent, PLAN_KEEP},
      {plan_current, "a", "a1", &backup, PLAN_RELIST, .flags = STALE},
      {plan_current, "a", "a1", &backup, PLAN_KEEP, .flags = KOFN},
      {plan_current, "a", "a1", &backup, PLAN_KEEP, .flags = FLAT_SOURCE},
      {plan_current, "a", "", &backup, PLAN_KEEP},
      {plan_current, "ab", "ab", &backup, PLAN_KEEP},
      {plan_current, "ac", "ab", &backup, PLAN_KEEP},
      {plan_current, "a", "ab", &backup, PLAN_ASK_DAMAGE},
      {plan_current, "a", "ab", &backup, PLAN_KEEP, {.damage = DAMAGE_POSSIBLE}},
      {plan_current, "a", "ab", &backup, PLAN_ASK_WRITER, {.damage = DAMAGE_NONE}},
      {plan_current, "a", "ab", &loss, PLAN_ASK_WRITER},
      {plan_current, "a", "ab", &loss, PLAN_RESEND, {WRITER_REPLICATION}},
      {plan_current, "a", "ab", &loss, PLAN_RESEND, {WRITER_UNKNOWN}},
      {plan_current, "a", "aB", &loss, PLAN_KEEP, {WRITER_CLIENT}},
      {plan_current, "", "a", &loss, PLAN_HIDE},
      {plan_current, "", "a", &backup, PLAN_HIDE, {.damage = DAMAGE_NONE}},
      {plan_current, "", "a", &backup, PLAN_KEEP, {.damage = DAMAGE_POSSIBLE}},
      {plan_current, "", "a", &recheck, PLAN_KEEP},
      {plan_current, "", "a1", &loss, PLAN_KEEP},
      {plan_recheck, "b", "A", &rule, PLAN_PROCEED, .flags = KOFN},
      {plan_recheck, "b", "A", &recheck, PLAN_KEEP, .flags = KOFN},
      {plan_recheck, "b", "a", &recheck, PLAN_PROCEED, .flags = KOFN},
      {plan_recheck, "b", "", &recheck, PLAN_KEEP, .flags = KOFN},
      {plan_recheck, "b", "", &recheck, PLAN_PROCEED},
      {plan_recheck, "b", "b1", &recheck, PLAN_PROCEED},
      {plan_recheck, "b", "a", &recheck, PLAN_ASK_WRITER},
      {plan_recheck, "b", "a", &recheck, PLAN_PROCEED, {WRITER_REPLICATION}},
      {plan_recheck, "b", "a", &recheck, PLAN_KEEP, {WRITER_UNKNOWN}},
      {plan_recheck, "b", "A", &recheck, PLAN_KEEP, {WRITER_CLIENT}},
  };
  for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
    const unsigned flags = rows[i].flags;
    struct side source = {0}, target = {.now_ms = 256 * TICK_MS};
    for (const uint8_t *c = (const uint8_t *)rows[i].source; *c; c++)
      source.at[source.count++] = original_of(flags, *c, *c);
    for (const uint8_t *c = (const uint8_t *)rows[i].target; *c; c++) {
      target_write(flags, &target, original_of(flags, *c, isdigit(*c) ? 0 : *c));
      target.at[target.count - 1].replica = !isupper(*c);
    }
    _cleanup_(plan_free) struct plan p = planned(rules_of(flags), &source, &target);
    cr_expect_eq(rows[i].decide(&p, rows[i].attempt, rows[i].known), rows[i].step, "row %zu", i);
  }
}

Test(copy_plan, losses) {
  static const struct {
    unsigned flags;
    enum plan_losses losses;
    struct plan_attempt attempt;
  } rows[] = {{KOFN, LOSSES_RECORD},
              {KOFN, LOSSES_SKIP, {.change_is_new = true}},
              {KOFN | STALE, LOSSES_RECORD_UNLESS_SETTLED, {.of_walk = true}},
              {KOFN | FLAT_SOURCE, LOSSES_SKIP},
              {KOFN | FLAT_SOURCE, LOSSES_RECORD, {.complete = true}},
              {IMPORT, LOSSES_SKIP},
              {0, LOSSES_SKIP}};
  for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
    struct plan_rules rules = rules_of(rows[i].flags);
    rules.target.history = rules.target.exact;
    cr_expect_eq(plan_losses(&rules, &rows[i].attempt), rows[i].losses, "row %zu", i);
  }
}

/* The bucket was created at 10, and its first rule at 20. */
Test(copy_plan, checks_before_a_write) {
  static const struct {
    struct plan_offer offer;
    const char *checks;
  } rows[] = {{{CAUSE_SCAN, true}, ""},
              {{CAUSE_CHANGE, false}, "age "},
              {{CAUSE_CHANGE, true, true}, "age "},
              {{CAUSE_SCAN, true, true, 15, true, true}, ""},
              {{CAUSE_SCAN, true, true, 5, true, true}, "refused "},
              {{CAUSE_SCAN, true, true, 15}, "refused "},
              {{CAUSE_SCAN, true, true, 25}, ""},
              {{CAUSE_RETRY, true, true, 5, true, true}, ""},
              {{CAUSE_CHANGE, true, true, 25, true, false}, "refused "},
              {{CAUSE_DELETE, false, true, 25, true, false}, "age "},
              {{CAUSE_CHANGE, false, true, 25, true, true}, "age damage "},
              {{CAUSE_RETRY, false, true, 25, true, true}, "age damage new"},
              {{CAUSE_SCAN, false, true, 5, true, true}, "damage old"},
              {{CAUSE_SCAN, false, true, 25, true, false}, "damage client"}};
  static const char *const hidden[] = {"new", "old", "client"};
  for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
    struct plan_offer offer = rows[i].offer;
    offer.bucket_ms = 10;
    offer.rules_ms = 20;
    const struct plan_checks c = plan_checks(&offer);
    char text[64];
    snprintf(text, sizeof text, "%s%s%s%s", c.refused ? "refused " : "", c.age ? "age " : "",
             c.damage ? "damage " : "", c.pending_delete ? hidden[c.hidden] : "");
    cr_expect_str_eq(text, rows[i].checks, "row %zu: %s", i, text);
  }
}
