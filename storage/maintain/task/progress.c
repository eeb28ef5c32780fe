/* progress.c: see progress.h. */
#include <stdio.h>

#include "storage/maintain/task/activity.h"

#define FRUITLESS_RUNS 3
#define POLL_GAP_MS_MAX 30000u /* After a longer one, the host itself has stood still. */
#define SAMPLE_MS_MIN 10000u   /* A page of a heal has slow and fast chunks, and takes seconds. */
#define RATE_KEPT_MS 30000     /* A heal that has stood still for longer is measured anew. */

/* Returns whether the tasks have work that needs the heal's rate. */
static bool tasks_observe(const struct list *tasks, uint64_t passed_ms, bool active) {
  bool heals = false;
  list_foreach(it, tasks) {
    struct task *t = container_of(it, struct task, link);
    if (!t->type->position) continue;
    const struct runner *r = t->runner;
    const struct polled_drive *d = t->local ? &r->poll->drives[t->local->peer->drive] : nullptr;
    struct standstill *s = &t->standstill;
    if (d && !d->heard && t->local->peer->up) { /* It is only late. */
      heals = true;
      continue;
    }
    /* Nothing else in the status would show that a pause has made a scrub overdue. */
    const bool watched =
        (r->pace.bandwidth || (d && t->type->work == KIND_SCRUB)) && (!d || d->heard);
    const uint64_t position = watched ? t->type->position(t, d ? &d->state : nullptr) : 0;
    if (!position || position != s->position || !r->pace.bandwidth != !r->progress.bandwidth)
      *s = (struct standstill){position, t->runs_ended};
    else if (!t->running || !active || t->runs_ended - s->runs_ended >= FRUITLESS_RUNS)
      s->ms += passed_ms;
    else
      s->ms = 0;
    heals = heals || (position && t->type->work != KIND_SCRUB && s->ms < RATE_KEPT_MS);
  }
  return heals;
}

static void aside_observe(struct drive_activity *a) {
  const struct polled_drive *d = &a->local.runner->poll->drives[a->local.peer->drive];
  bool remains = a->aside_is_new || !d->heard;
  struct byte_reader r = byte_reader_of(d->state.tallies);
  for (struct heal_tally t; a->aside_reason && !remains && heal_tally_next(&r, &t);)
    remains = t.aside;
  if (!remains) a->aside_reason = HEAL_WAITS;
  a->aside_is_new = false;
}

void progress_observe(struct runner *r) {
  struct progress *p = &r->progress;
  const uint64_t now = env_now_ms(r->o->env),
                 passed_ms = MIN(now - p->observed_ms, POLL_GAP_MS_MAX);
  const bool pauses = r->pace.resume_us / 1000 > p->observed_ms;
  const bool active = r->pace.spent_bytes != p->spent_bytes || pauses;
  const bool all_pause = pauses && r->pace.spent_bytes == p->spent_bytes;
  bool heals = tasks_observe(&r->tasks, passed_ms, active);
  for (unsigned i = 0; i < r->local_count; i++) {
    struct drive_activity *a = activity_of(r->local[i]);
    /* Work on other drives is an excuse only for one that waits for its turn. */
    heals |=
        tasks_observe(&a->local.tasks, passed_ms, a->worked || (a->waiting && active) || all_pause);
    a->worked = false;
    aside_observe(a);
    if (p->bandwidth != r->pace.bandwidth) scrub_meter_forget_rate(&a->scrub, r);
  }
  if (!heals || p->bandwidth != r->pace.bandwidth) p->measuring = false;
  p->observed_ms = now;
  p->spent_bytes = r->pace.spent_bytes;
  p->bandwidth = r->pace.bandwidth;
}

void progress_note(struct runner *r, struct heal_amount healed) {
  struct progress *p = &r->progress;
  const struct progress_sample now = {env_now_ms(r->o->env), r->pace.spent_bytes, p->healed};
  if (!p->measuring) {
    p->measuring = true;
    p->began_ms = now.ms;
    p->older = p->newer = now;
  } else if (now.ms - p->newer.ms >= MAX(p->newer.ms - p->began_ms, SAMPLE_MS_MIN)) {
    p->older = p->newer;
    p->newer = now;
  }
  p->healed.entries += healed.entries;
  p->healed.rows += healed.rows;
  p->healed.bytes += healed.bytes;
}

void progress_note_bytes(struct runner *r, uint64_t *unfinished_bytes, uint64_t bytes) {
  progress_note(r, (struct heal_amount){.bytes = bytes});
  r->progress.unfinished_bytes += bytes;
  *unfinished_bytes += bytes;
}

void progress_forget_since(struct runner *r, uint64_t ms) {
  if (r->progress.began_ms >= ms) r->progress.measuring = false;
}

static void tasks_report(const struct list *tasks, struct work_report *report) {
  list_foreach(it, tasks) {
    const struct task *t = container_of(it, struct task, link);
    struct work_stall *stall = &report->stalls[t->type->work];
    if (t->standstill.ms <= stall->ms) continue;
    const char *error = t->last.error ? t->last.error : "";
    if (!t->runner->pace.bandwidth && t->type->work == KIND_SCRUB)
      error = "overdue, and paused until `kofn heal bandwidth auto`";
    stall->ms = t->standstill.ms;
    snprintf(stall->cause, sizeof stall->cause, "%s%s%s%s", t->local ? "drive " : "",
             t->local ? t->local->name : "", t->local && error[0] ? ": " : "", error);
  }
}

static void scrubs_report(const struct runner *r, struct work_report *report) {
  for (unsigned i = 0; i < r->local_count && report->scrub_count < WORK_SCRUBS_MAX; i++) {
    struct scrub_report scrub = scrub_meter_report(&activity_of(r->local[i])->scrub, r);
    scrub.drive = r->local[i]->peer->drive;
    if (scrub.bytes_per_second) report->scrubs[report->scrub_count++] = scrub;
  }
}

struct work_report progress_report(const struct runner *r) {
  const struct progress *p = &r->progress;
  struct work_report report = {true, .bandwidth = r->pace.bandwidth};
  tasks_report(&r->tasks, &report);
  for (unsigned i = 0; i < r->local_count; i++) {
    tasks_report(&r->local[i]->tasks, &report);
    const struct drive_activity *a = activity_of(r->local[i]);
    if (a->aside_reason && !a->heals_aside) report.aside_reason = a->aside_reason;
  }
  scrubs_report(r, &report);
  if (!p->measuring) return report;
  report.unfinished_bytes = p->unfinished_bytes;
  const struct heal_amount *before = &p->older.healed;
  report.healed =
      (struct heal_amount){p->healed.entries - before->entries, p->healed.rows - before->rows,
                           p->healed.bytes - before->bytes};
  report.healed_ms = env_now_ms(r->o->env) - p->older.ms;
  report.throttled =
      pace_is_throttled(r, r->pace.spent_bytes - p->older.spent_bytes, report.healed_ms);
  return report;
}
