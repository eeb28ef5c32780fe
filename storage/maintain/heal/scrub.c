/* scrub.c: reads every row and chunk of a drive again (docs/internals/repair.md).
 *
 * Disks lose sectors that no client reads, and such a loss would show only when another drive has
 * gone too. A scrub finds it while the others can still make up for it. It also asks the other
 * holders about each row, so that nothing depends on the queues having been complete. The
 * rows come in key order, and then the chunks outside the index in the order of the disk.
 *
 * A regular scrub begins every four fifths of repair.scrub_every and spreads its pages over one
 * fifth, so no chunk waits longer than the whole. The drive stores the cursor after each page. */
#include "codec/sum/crc32c.h"
#include "config/base/log_limit.h"
#include "storage/maintain/heal/heal.h"

#define SCRUB_PAGE_ROWS 256
#define SCRUB_RETRY_MS 1000
#define SCRUB_AHEAD_MS_MAX 3600000u /* A small correction of the clock is no reason for a scrub. */

struct scrub_task {
  struct task task;
  struct bucket_pools pools;
  uint64_t number;    /* of the scrub that they were loaded for */
  uint64_t failed_at; /* the resume point at which the drive last failed to list a page */
  struct scrub_page {
    uint64_t number;
    uint8_t cursor[WORK_CURSOR_BYTES_MAX]; /* where it begins */
    size_t cursor_len;
    uint32_t noted; /* findings that the drive has counted already */
  } page;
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
static bool scrub_period_is_over(const struct runner *r, const struct scrub_state *last) {
  const uint64_t now = env_wall_ms(r->o->env), period = r->options.scrub_every_ms / 5 * 4;
  if (!period) return false;
  return now >= last->started_ms + period ||
         MAX(last->started_ms, last->finished_ms) > now + MIN(period / 8, SCRUB_AHEAD_MS_MAX);
}

static bool scrub_is_due(struct task *task, const struct peer_state *state) {
  const struct runner *r = task->runner;
  if (!r->pace.bandwidth) return false;
  return state->scrub.flags & SCRUB_RUNS ? !scrub_is_ahead(r, &state->scrub, state->rows)
                                         : scrub_period_is_over(r, &state->scrub);
}

/* Returns a hash of the place to which the scrub goes back if the drive loses its sort. */
static uint64_t scrub_resume_point(uint64_t number, struct slice cursor) {
  const bool sorted = cursor.len > WORK_CURSOR_RESUME_AT && cursor.data[0] == WORK_CURSOR_SORTED;
  const size_t at = sorted ? WORK_CURSOR_RESUME_AT : 0;
  return 1 + number + (cursor.len ? crc32c(0, cursor.data + at, cursor.len - at) : 0);
}

_waits_ void scrub_note_damage(struct local_drive *local) {
  struct scrub_page *page = &scrub_task_of(task_of(local, &task_scrub))->page;
  struct maintain_request req = {.op = MAINTAIN_SCRUB_NOTE, .note.scrub_number = page->number};
  if (!page->cursor_len) return; /* An empty cursor would end the scrub. */
  req.note.cursor = slice_of(page->cursor, page->cursor_len);
  req.note.findings = 1;
  if (local_maintain(local, 0, req).err == 0) page->noted++;
}

/* Scrubs one page, and returns whether the drive has stored that progress. */
static _waits_ bool scrub_page(struct walk *w, const struct bucket_pools *pools,
                               struct scrub_state *s) {
  struct maintain_request progress = {.op = MAINTAIN_SCRUB_NOTE, .note.scrub_number = s->number};
  const uint64_t changed_before = w->result.changed;
  struct scrub_meter *meter = &activity_of(w->local)->scrub;
  struct scrub_page *page = &scrub_task_of(task_of(w->local, &task_scrub))->page;
  *page = (struct scrub_page){s->number, .cursor_len = w->cursor_len};
  memcpy(page->cursor, w->cursor, w->cursor_len);
  for (struct peer_work e; walk_next(w, &e);) {
    scrub_meter_note_row(meter, w->runner, e.type);
    progress.note.rows += !(e.type & RECORD_ROW_ONLY);
    if (pools->count != w->runner->o->map->pool_count)
      w->result.failed++;
    else if (!(e.type & (RECORD_BUCKET | RECORD_UPLOAD)) && bucket_pools_fill(pools, &e))
      row_heal_spawn(w, &e, ROLE_SCRUB, s->flags);
  }
  if (w->err < 0 || w->result.failed) { /* The next run reads this page again. */
    w->result.rest_ms = SCRUB_RETRY_MS;
    return false;
  }
  progress.note.cursor = slice_of(w->cursor, w->cursor_len);
  const uint32_t findings = MAX((uint32_t)(w->result.changed - changed_before), page->noted);
  progress.note.findings = findings - page->noted;
  s->rows += progress.note.rows;
  s->findings += findings;
  return local_maintain(w->local, 0, progress).err == 0;
}

static _waits_ struct task_result scrub_run(struct task *task, const struct peer_state *state) {
  struct scrub_task *kept = scrub_task_of(task);
  const struct runner *r = task->runner;
  struct scrub_state s = state->scrub;
  const uint64_t drive_rows = state->rows;
  if (!(s.flags & SCRUB_RUNS)) {
    const struct maintain_request start = {.op = MAINTAIN_SCRUB_START, .scrub_flags = SCRUB_CHUNKS};
    local_maintain(task->local, 0, start);
    return task_result_of(0);
  }
  struct walk w = walk_of(task->local, WORK_ALL, WALK_PACED);
  /* Each page costs a sync, but a long one would show no progress under a low limit. */
  if (r->pace.bandwidth != BANDWIDTH_AUTO) w.req.work.limit = SCRUB_PAGE_ROWS;
  w.cursor_len = s.cursor.len;
  if (w.cursor_len)
    memcpy(w.cursor, s.cursor.data, w.cursor_len);
  else if (s.flags & SCRUB_CHUNKS)
    w.cursor[w.cursor_len++] = WORK_CURSOR_DISK_ORDER;

  if (kept->number != s.number || kept->pools.count != r->o->map->pool_count) {
    kept->number = 0;
    if (bucket_pools_load(&kept->pools, r->o) < 0)
      return (struct task_result){.error = "cannot list the buckets", .rest_ms = SCRUB_RETRY_MS};
    kept->number = s.number;
  }
  struct scrub_meter *meter = &activity_of(task->local)->scrub;
  do {
    s.cursor = slice_of(w.cursor, w.cursor_len);
    const uint64_t point = scrub_resume_point(s.number, s.cursor);
    scrub_meter_begin_page(meter, r, &s);
    const bool stored = scrub_page(&w, &kept->pools, &s);
    scrub_meter_end_page(meter, r);
    if (!stored) {
      if (w.err < 0 && w.err != ERR_TIMEOUT) kept->failed_at = point;
      return w.result;
    }
    activity_of(task->local)->worked = true;
  } while (w.cursor_len && !scrub_is_ahead(r, &s, drive_rows));
  if (!w.cursor_len) *meter = (struct scrub_meter){0};
  const bool had_no_chunks = s.finished_ms == s.started_ms;
  if (!w.cursor_len)
    log_info("scrub", "%s: the %s has finished: %llu records, of which %llu needed repair",
             task->local->name, s.flags & SCRUB_CHUNKS || had_no_chunks ? "scrub" : "compare",
             (unsigned long long)s.rows, (unsigned long long)s.findings);
  return w.result;
}

void scrub_forget_pools(const struct local_drive *local) {
  scrub_task_of(task_of(local, &task_scrub))->number = 0;
}

static void scrub_close(struct task *task) {
  bucket_pools_free(&scrub_task_of(task)->pools);
}

/* Returns whether a regular scrub should have ended by now. */
static bool scrub_is_overdue(const struct runner *r, const struct scrub_state *s) {
  const uint64_t every_ms = r->options.scrub_every_ms;
  const uint64_t since_ms =
      s->flags & SCRUB_RUNS && s->finished_ms ? s->finished_ms : s->started_ms;
  return every_ms && since_ms && env_wall_ms(r->o->env) >= since_ms + every_ms;
}

/* A scrub that neither runs nor rests after a failure is not due. A failed list makes the drive
 * sort again, and the pages that it then repeats are no advance. */
static uint64_t scrub_position(const struct task *task, const struct peer_state *state) {
  if (!task->runner->pace.bandwidth) return scrub_is_overdue(task->runner, &state->scrub);
  const bool due = task->running || env_now_ms(task->runner->o->env) < task->rests_until_ms;
  const struct scrub_state *s = &state->scrub;
  const uint64_t point = scrub_resume_point(s->number, s->cursor);
  if (due && point == scrub_task_of(task_of(task->local, &task_scrub))->failed_at) return point;
  const uint32_t cursor = s->cursor.len ? crc32c(0, s->cursor.data, s->cursor.len) : 0;
  return due ? 1 + s->number + s->rows + cursor : 0;
}

const struct task_type task_scrub = {.name = "scrub",
                                     .size = sizeof(struct scrub_task),
                                     .close = scrub_close,
                                     .is_due = scrub_is_due,
                                     .run = scrub_run,
                                     .position = scrub_position,
                                     .work = KIND_SCRUB};
