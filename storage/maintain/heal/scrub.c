/* scrub.c: reads every row and chunk of a drive again (docs/repair.md).
 *
 * Disks lose sectors that no client reads, and such a loss would show only when another drive has
 * gone too. A scrub finds it while the others can still make up for it. It also asks the other
 * holders about each row, so that nothing depends on the queues having been complete.
 *
 * A regular scrub begins every four fifths of repair.scrub_every and spreads its pages over one
 * fifth, so no chunk waits longer than the whole. The drive stores the cursor after each page. */
#include "config/base/log_limit.h"
#include "storage/maintain/heal/heal.h"

#define SCRUB_PAGE_ROWS 256
#define SCRUB_RETRY_MS 1000
#define SCRUB_AHEAD_MS_MAX 3600000u /* A small correction of the clock is no reason for a scrub. */

struct scrub_task {
  struct task task;
  struct bucket_pools pools;
  uint64_t number; /* of the scrub that they were loaded for */
};

struct scrub {
  struct walk walk;
  struct scrub_state state; /* without its cursor */
  uint64_t drive_rows, noted_findings;
};

static struct scrub_task *scrub_task_of(struct task *task) {
  return container_of(task, struct scrub_task, task);
}

static bool scrub_is_ahead(const struct runner *r, const struct scrub_state *s,
                           uint64_t drive_rows) {
  uint64_t now = env_wall_ms(r->o->env);
  if ((s->flags & SCRUB_HURRIES) || now < s->started_ms) return false;
  double share = (double)MIN(s->rows, drive_rows) / (double)(drive_rows + 1);
  return share * (double)r->options.scrub_every_ms / 5 > (double)(now - s->started_ms);
}

/* The period outlasts restarts, so it goes by dates. A date in the future came from a wrong clock
 * and does not say how long ago the last scrub was. */
static bool scrub_is_due(const struct runner *r, const struct scrub_state *last) {
  const uint64_t now = env_wall_ms(r->o->env), period = r->options.scrub_every_ms / 5 * 4;
  if (!period) return false;
  return now >= last->started_ms + period ||
         MAX(last->started_ms, last->finished_ms) > now + MIN(period / 8, SCRUB_AHEAD_MS_MAX);
}

static void scrub_noted(void *arg) {
  struct scrub *s = arg;
  struct walk *w = &s->walk;
  bool noted = round_reply(&w->round, 0)->err == 0;
  if (noted && w->cursor_len && !scrub_is_ahead(w->local->runner, &s->state, s->drive_rows)) {
    walk_page(w);
    return;
  }
  if (noted && !w->cursor_len)
    log_info("scrub", "%s: the %s has finished: %llu rows, of which %llu had to be mended",
             w->local->name, s->state.flags & SCRUB_CHUNKS ? "scrub" : "compare",
             (unsigned long long)s->state.rows, (unsigned long long)s->state.findings);
  walk_end(w, 0);
}

static void scrub_page_done(struct walk *w) {
  struct scrub *s = container_of(w, struct scrub, walk);
  if (w->err < 0 || w->failed) { /* The next run reads this page again. */
    walk_end(w, SCRUB_RETRY_MS);
    return;
  }
  struct maintain_request maintain = {
      .op = MAINTAIN_SCRUB_NOTE,
      .note = {.scrub_number = s->state.number,
               .cursor = slice_of(w->cursor, w->cursor_len),
               .rows = w->entries,
               .findings = (uint32_t)(w->changed - s->noted_findings)}};
  s->noted_findings = w->changed;
  s->state.rows += maintain.note.rows;
  s->state.findings += maintain.note.findings;
  walk_maintain(w, maintain, scrub_noted);
}

static bool scrub_entry(struct walk *w, struct peer_work *e) {
  const struct scrub *s = container_of(w, struct scrub, walk);
  const struct bucket_pools *pools = &scrub_task_of(w->task)->pools;
  bool outdated = pools->count != w->local->runner->o->map->pool_count;
  w->failed += outdated;
  if (outdated || (e->type & (RECORD_BUCKET | RECORD_UPLOAD)) || !bucket_pools_fill(pools, e))
    return false;
  return row_heal_start(w, e, ROLE_SCRUB, s->state.flags);
}

static void scrub_loaded(void *arg, int err) {
  struct scrub *s = arg;
  scrub_task_of(s->walk.task)->number = err < 0 ? 0 : s->state.number;
  if (err < 0)
    walk_end(&s->walk, SCRUB_RETRY_MS);
  else
    walk_page(&s->walk);
}

static void scrub_begun(void *arg) {
  walk_end(arg, 0);
}

static void scrub_consider(struct task *task, const struct peer_state *state) {
  struct scrub_task *kept = scrub_task_of(task);
  struct runner *r = task->runner;
  const struct scrub_state *now = &state->scrub;
  const bool runs = now->flags & SCRUB_RUNS;
  bool due = runs ? !scrub_is_ahead(r, now, state->rows) : scrub_is_due(r, now);
  struct scrub *s = due && r->pace.bandwidth ? walk_new(task, sizeof *s) : NULL;
  if (!s) return;
  struct walk *w = &s->walk;
  if (!runs) {
    walk_maintain(
        w, (struct maintain_request){.op = MAINTAIN_SCRUB_START, .scrub_flags = SCRUB_CHUNKS},
        scrub_begun);
    return;
  }
  s->state = *now;
  s->drive_rows = state->rows;
  w->cursor_len = now->cursor.len;
  if (w->cursor_len) memcpy(w->cursor, now->cursor.data, w->cursor_len);
  w->req.work.list = WORK_ALL;
  w->req.work.limit = SCRUB_PAGE_ROWS;
  w->entry = scrub_entry;
  w->page_done = scrub_page_done;
  if ((kept->number == now->number && kept->pools.count == r->o->map->pool_count) ||
      !bucket_pools_load(&kept->pools, r->o, scrub_loaded, s))
    scrub_loaded(s, 0);
}

void scrub_forget_pools(const struct local_drive *local) {
  scrub_task_of(task_of(local, &task_scrub))->number = 0;
}

static void scrub_close(struct task *task) {
  byte_writer_free(&scrub_task_of(task)->pools.sorted);
}

const struct task_type task_scrub = {.name = "scrub",
                                     .size = sizeof(struct scrub_task),
                                     .close = scrub_close,
                                     .consider = scrub_consider};
