/* story_late.c: a write of replication is held up, and reaches the target after the key's next
 * change has been copied. Meanwhile its sender waits in vain, is paused, or dies.
 *
 * A target with conditional writes must never show the late write in place of a newer object. Any
 * target must soon show the source's current state again by itself, unless a client has
 * written the key there. */
#include "tests/sites/foreign.h"
#include "tests/sites/story.h"
#include "tests/sites/wire.h"

#define KEY "k"
#define WAIT "replicate wait late --timeout 90s"
#define INTERRUPTION_MS (25 * SECOND_MS)
#define REPAIR_MS (100 * SECOND_MS) /* The second recheck comes within that time. */

enum fate { SENDER_WAITS, SENDER_IS_PAUSED, SENDER_DIES, FATES };

static struct bucket source = {SITE_MAIN, "late"}, target = {.name = "late"};

static _waits_ void pair_make(void) {
  target.site = biased("conditions") || chance(0.5) ? SITE_OUTSIDE : SITE_BACKUP;
  source.versioned = chance(0.5);
  target.versioned =
      chance(0.6) && !(target.site == SITE_OUTSIDE && foreign_habits[HABIT_NO_VERSIONING]);
  bucket_make(&source);
  bucket_make(&target);
  const struct text add = text("replicate add late %s", site_names[target.site]);
  if (command_run(PROGRESS_MS, add.s) != 0) run_fail("`%s` fails", add.s);
}

static _waits_ void copies_await(void) {
  if (command_run(PROGRESS_MS, WAIT) != 0) run_fail("`" WAIT "` fails");
}

static _waits_ struct write *key_change(bool deletes, const char *address) {
  struct write *w = write_new(&source, KEY, 20);
  w->is_delete = deletes;
  w->in_parts = !deletes && !address && chance(0.2);
  w->address = address;
  write_send(&source, w);
  w->address = nullptr;
  return w;
}

static _waits_ bool target_shows(const struct write *w) {
  ANSWER a = {0};
  request_repeat(&(struct request){target.site, "GET", object_target(&target, KEY, "").s}, &a);
  return w->is_delete ? a.status == 404 : a.status == 200 && write_has_bytes(w, a.body);
}

static bool target_has_conditions(void) {
  return target.site == SITE_BACKUP ||
         !(foreign_habits[HABIT_IGNORES_CONDITIONS] || foreign_habits[HABIT_REFUSES_CONDITIONS]);
}

/* Makes a change whose copy is held back, and returns the host that has sent that copy. */
static _waits_ unsigned late_write_begin(bool deletes) {
  const struct write *w = key_change(deletes, nullptr);
  wire_hold(deletes       ? SLICE_LIT("DELETE /late/" KEY " ")
            : w->in_parts ? SLICE_LIT("POST /late/" KEY "?uploadId")
                          : SLICE_LIT("PUT /late/" KEY " "));
  for (uint64_t waited_ms = 0; !wire_held_sender();) retry_pause(&waited_ms, "a copy");
  fiber_sleep(100); /* The body follows the head. */
  return wire_held_sender()->gw->host->index;
}

/* Clients move to the target while rechecks are still to come. */
static _waits_ void failover_play(void) {
  fiber_sleep(3 * SECOND_MS);
  struct write *own = write_new(&target, KEY, 20);
  write_send(&target, own);
  fiber_sleep(REPAIR_MS);
  if (!target_shows(own)) run_fail("a recheck has replaced what a client wrote at the target");
}

static _waits_ void late_finish(void) {
  if (!biased("delayed") && !chance(0.4)) return;
  pair_make();
  const bool passes_deletes = source.versioned || target.versioned, exists = chance(0.6);
  if (exists) key_change(false, nullptr);
  copies_await();

  const unsigned sender = late_write_begin(exists && passes_deletes && chance(0.3));
  const struct write *late = &source.writes[source.count - 1];
  const enum fate fate = below(FATES);
  const uint64_t resumed_ms = now_ms() + INTERRUPTION_MS;
  /* If the next change comes after the takeover, only the paused host knows of the danger. */
  const bool pauses_first = fate == SENDER_IS_PAUSED && chance(0.5);
  if (pauses_first) {
    host_interrupt(sender, false, INTERRUPTION_MS);
    fiber_sleep(INTERRUPTION_MS / 2);
  }
  const struct write *next = key_change(!late->is_delete && passes_deletes && chance(0.4),
                                        text("main-%d.invalid:%d", !sender, S3_PORT).s);
  if (next->timing.acked_ms == NEVER) run_fail("a write fails, although its pool has a quorum");
  if (fate != SENDER_WAITS && !pauses_first)
    host_interrupt(sender, fate == SENDER_DIES, INTERRUPTION_MS);
  /* A sender that waits gives up after 30 s. Some writes then arrive after the first recheck. */
  if (fate == SENDER_WAITS) fiber_sleep((chance(0.5) ? 35 : 52) * SECOND_MS);
  if (fate != SENDER_WAITS) fiber_sleep(resumed_ms - MIN(resumed_ms, now_ms() + SECOND_MS));
  const bool copied = target_shows(next);

  TRACE("the late write goes on");
  wire_release();
  fiber_sleep(300);
  if (copied && !next->is_delete && target_has_conditions() && !target_shows(next))
    run_fail("a late write has hidden %s at the target", write_name(&source, next).s);
  if (copied && chance(0.25)) {
    failover_play();
    return;
  }
  if (chance(0.3)) {
    fiber_sleep(3 * SECOND_MS); /* A paused sender has resumed. */
    copies_await();
    if (!target_shows(next)) run_fail("`" WAIT "` succeeds, but a late write is current");
  }
  fiber_sleep(REPAIR_MS);
  if (!target_shows(next))
    run_fail("a late write is not undone: the target does not show %s",
             write_name(&source, next).s);
  copies_await();
  if (command_run(PROGRESS_MS, "replicate verify late") != 0)
    run_fail("`replicate verify` fails after a late write");
  if (copied) COUNT(late_writes);
}

const struct story story_late = {"delayed", .finish = late_finish};
