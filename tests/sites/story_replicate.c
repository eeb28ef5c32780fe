/* story_replicate.c: one bucket copies itself to the second cluster, and one to the foreign store.
 *
 * An operator runs `wait` and `verify` again and again. In the end a copy is damaged, which
 * `verify` must notice and `resync` must repair. */
#include "storage/object/feed/feed.h"
#include "tests/sites/foreign.h"
#include "tests/sites/mirror.h"
#include "tests/sites/story.h"

static struct mirror mirrors[2];

static _waits_ int pair_prepare(void *arg, size_t i) {
  struct mirror *m = &mirrors[i];
  const bool no_deletes = chance(0.15);
  m->source.name = m->target.name = i ? "to-foreign" : "to-backup";
  m->target.site = i ? SITE_OUTSIDE : SITE_BACKUP;
  m->source.versioned = chance(0.6) || biased("flatten");
  m->target.versioned =
      i ? !foreign_habits[HABIT_NO_VERSIONING] : chance(0.8) && !biased("flatten");
  m->prefix = chance(0.2) ? "x/" : "";
  m->passes_deletes = !no_deletes && (m->source.versioned || m->target.versioned);
  mirror_make(m);
  const struct text add =
      text("replicate add %s %s%s%s%s", m->source.name, site_names[m->target.site],
           no_deletes ? " --no-deletes" : "", m->prefix[0] ? " --prefix " : "", m->prefix);
  if (command_run(PROGRESS_MS, add.s) != 0) run_fail("`%s` fails", add.s);
  return 0;
}

static _waits_ void replicate_prepare(void) {
  fiber_for_each(ARRAY_LEN(mirrors), ARRAY_LEN(mirrors), pair_prepare, nullptr);
}

/* A copy is denied, then damaged, and then lost. mirror_command fails the run if `wait` or
 * `verify` overlooks that. */
static _waits_ void damage_play(struct mirror *m, const char *wait, const char *verify) {
  _cleanup_free_ struct listing *target = xcalloc(1, sizeof *target);
  const char *key = "x/damaged";
  foreign_denials++;
  write_send(&m->source, write_new(&m->source, key, 100));
  if (chance(0.4)) mirror_command(m, PROGRESS_MS, wait);
  foreign_denials--;
  mirror_command_must(m, wait);
  if (foreign_flip(m->target.name, key) &&
      !mirror_command(m, PROGRESS_MS, text("%s --deep", verify).s))
    COUNT(damages);
  listing_read(&m->target, "versions", target);
  FOR_ENTRIES(e, target) {
    if (strcmp(e->key, key) == 0)
      request_must(m->target.site, "DELETE", object_target(&m->target, key, e->id).s, nullptr);
  }
  if (!mirror_command(m, PROGRESS_MS, verify)) COUNT(damages);
  if (command_run(PROGRESS_MS, text("replicate resync %s", m->source.name).s) != 0)
    run_fail("`replicate resync` fails");
  mirror_command_must(m, wait);
}

/* `wait` fails for as long as the source has a key that the target cannot hold. */
static _waits_ void folded_key_remove(struct mirror *m, const char *wait) {
  _cleanup_free_ struct listing *source = xcalloc(1, sizeof *source);
  uint64_t waited_ms = 0;
  for (const uint64_t began_ms = now_ms(); !mirror_command(m, PROGRESS_MS, wait);) {
    m->folded_key_is_gone = true;
    listing_read(&m->source, "versions", source);
    FOR_ENTRIES(e, source) {
      if (strcmp(e->key, FOLDED_KEY) == 0)
        request_must(SITE_MAIN, "DELETE", object_target(&m->source, e->key, e->id).s, nullptr);
    }
    command_run(PROGRESS_MS, text("replicate resync %s", m->source.name).s);
    waited_ms = now_ms() - began_ms;
    retry_pause(&waited_ms, wait);
  }
}

static bool is_of_failed_write(struct bucket *b, const struct entry *e) {
  bool key_has_failed = false;
  FOR_WRITES(w, b) {
    if (strcmp(w->id, e->id) == 0) return false;
    key_has_failed |= strcmp(w->key, e->key) == 0 && w->timing.acked_ms == NEVER;
  }
  return key_has_failed;
}

/* A write that got no 200 may yet appear beneath a newer version, where another store cannot insert
 * it. The commands report that until the version is deleted. */
static _waits_ void late_versions_remove(struct mirror *m) {
  _cleanup_free_ struct listing *source = xcalloc(1, sizeof *source);
  _cleanup_free_ char *said = xmemdup(world.said, sizeof world.said);
  listing_read(&m->source, "versions", source);
  FOR_ENTRIES(e, source) {
    const bool is_named = strstr(said, text(" %s: the target lacks it but", e->key).s) ||
                          strstr(said, text("%s): the target lacks it", e->id).s);
    if (!is_named || e->latest || !is_of_failed_write(&m->source, e)) continue;
    request_must(SITE_MAIN, "DELETE", object_target(&m->source, e->key, e->id).s, nullptr);
    command_run(PROGRESS_MS, text("replicate resync %s", m->source.name).s);
  }
}

static _waits_ void command_settle(struct mirror *m, const char *line) {
  for (const uint64_t began_ms = now_ms(); !mirror_command(m, PROGRESS_MS, line);) {
    if (m->target.site == SITE_OUTSIDE && strstr(world.said, "the target lacks it"))
      late_versions_remove(m);
    uint64_t waited_ms = now_ms() - began_ms;
    retry_pause(&waited_ms, line);
  }
}

/* Denied keys are retried just when the dates that a fast clock gave them have come. */
static _waits_ void late_dates_play(struct mirror *m, const char *wait) {
  foreign_denials++;
  clock_set(SITE_MAIN, 1, 5 * SECOND_MS);
  for (unsigned i = 0; i < 12; i++) {
    write_send(&m->source, write_new(&m->source, text("x/late-%u", i).s, 8));
    fiber_sleep(700);
  }
  clock_set(SITE_MAIN, 1, 0);
  foreign_denials--;
  mirror_command_must(m, wait);
}

static _waits_ int pair_play(void *arg, size_t i) {
  struct mirror *m = &mirrors[i];
  const struct text wait = text("replicate wait %s --timeout 30s", m->source.name);
  const struct text verify = text("replicate verify %s", m->source.name);
  struct fiber_group writers = {0};
  mirror_writers_start(m, &writers);
  while (world.faulty) {
    mirror_change(m);
    if (chance(0.1)) command_run(PROGRESS_MS, text("replicate resync %s", m->source.name).s);
    mirror_command(m, PROGRESS_MS, chance(0.6) ? wait.s : verify.s);
    fiber_sleep(below(12 * SECOND_MS));
  }
  fiber_group_cancel(&writers);
  fiber_join(&writers);
  if (m->target.site == SITE_OUTSIDE && foreign_habits[HABIT_FOLDS_SLASHES])
    folded_key_remove(m, wait.s);
  command_settle(m, wait.s);
  command_settle(m, text("%s --deep", verify.s).s);
  if (m->target.site == SITE_OUTSIDE && biased("skew")) late_dates_play(m, wait.s);
  if (m->target.site == SITE_OUTSIDE) damage_play(m, wait.s, verify.s);
  return 0;
}

static _waits_ void replicate_play(void *arg) {
  fiber_for_each(ARRAY_LEN(mirrors), ARRAY_LEN(mirrors), pair_play, nullptr);
}

static _waits_ int backlog_put(void *arg, size_t i) {
  request_must(SITE_MAIN, "PUT", text("/to-backup/x/%zu", i).s, "x");
  return 0;
}

/* A host whose clock is ahead dates a change that lies beyond the feed's window. */
static _waits_ void backlog_play(void) {
  static const uint8_t bytes[4u << 20];
  struct line *line = &world.lines[SITE_BACKUP];
  if (!biased("backlog")) return;
  line->cuts++;
  fiber_for_each(FEED_WINDOW + 300, 32, backlog_put, nullptr);
  clock_set(SITE_MAIN, 1, 25 * SECOND_MS);
  request_repeat(
      &(struct request){SITE_MAIN, "PUT", "/to-backup/x/last", slice_of(bytes, sizeof bytes),
                        .address = text("main-1.invalid:%d", S3_PORT).s},
      nullptr);
  clock_set(SITE_MAIN, 1, 0);
  *line = (struct line){.delay_ms = 20, .segment_bytes = 8192};
  if (command_run(PROGRESS_MS, "replicate wait to-backup --timeout 90s") != 0)
    run_fail("`replicate wait` fails behind a backlog");
  if (request_repeat(&(struct request){SITE_BACKUP, "GET", "/to-backup/x/last?tagging"}, nullptr) !=
      200)
    run_fail("`replicate wait` succeeds, but the last change of a backlog is not at the target");
}

const struct story story_replicate = {"replicate", replicate_prepare, replicate_play, backlog_play};
