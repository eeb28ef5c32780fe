/* heal.c: one pass of a drive over the queues that name it (docs/internals/repair.md).
 *
 *   rows:   the other drives' queues -> the row, with its chunk if that is small
 *   chunks: its own queue            -> the chunk file, in the order of the sources' disks
 *
 * Each half takes the entries that miss the most slots first. The tallies of the poll say which
 * queues are worth reading. A pass leaves out what was set aside, unless a drive has come back or
 * it is time to retry, for which the pause doubles each time. */
#include "storage/maintain/heal/heal.h"

#include "config/util/backoff.h"

#define RETRY_MS_FIRST 2000u
#define RETRY_MS_MAX 600000u
#define YIELD_MS_MIN 2000u
#define YIELD_SEARCH_TIMES 4
#define PAGE_RETRIES 30
#define PAGE_RETRY_MS 1000

struct heal {
  struct walk walk;
  bool retries, chunks;
  bool yields;     /* The pass ends early, for entries with less redundancy or for a retry. */
  unsigned absent; /* the most drives that were unreachable when entries failed */
  unsigned worst, missing; /* the most slots that an entry misses, and those of this step */
  uint8_t *slots;          /* by partition */
  uint64_t searched_ms;    /* the time of the pages that have changed nothing */
};

/* Returns the local drive's slot if a holder's tally names it, or WORK_NO_SLOT. A dropped slot has
 * no drive that could take it off the queues, so each holder answers for it in its own. */
static unsigned tally_slot(const struct local_drive *local, unsigned drive,
                           const struct heal_tally *t) {
  if (placement_slot_of(local->runner->o->placement, t->pool, t->partition, drive) < 0)
    return WORK_NO_SLOT;
  unsigned slot = local_slot(local, t->pool, t->partition);
  const uint32_t dropped = t->missing & ~slots_all(local->runner->o->placement->n[t->pool]);
  if (dropped && drive == local->peer->drive && !MUTANT(DROPPED_STAYS_QUEUED))
    return slots_first(dropped);
  return slot != WORK_NO_SLOT && t->missing >> slot & 1 ? slot : WORK_NO_SLOT;
}

static bool heal_is_turn(const struct heal *h, uint32_t missing) {
  return MIN(slots_count(missing), h->worst) == h->missing;
}

/* Chooses the partitions to read in one drive's queue. Returns false if there are none. */
static bool heal_aim(struct heal *h, unsigned drive, unsigned pool) {
  const struct local_drive *local = h->walk.local;
  const struct state_poll *c = local->runner->poll;
  struct heal_tally t;
  bool any = false;
  if (h->chunks != (drive == local->peer->drive) || !state_poll_votes(c, drive)) return false;
  memset(h->slots, WORK_NO_SLOT, partition_count);
  struct byte_reader r = byte_reader_of(c->drives[drive].state.tallies);
  while (heal_tally_next(&r, &t)) {
    unsigned slot =
        t.pool == pool && heal_is_turn(h, t.missing) ? tally_slot(local, drive, &t) : WORK_NO_SLOT;
    if (slot == WORK_NO_SLOT) continue;
    uint8_t *aimed = &h->slots[t.partition];
    if (*aimed == WORK_NO_SLOT || slot > *aimed) *aimed = (uint8_t)slot;
    any = true;
  }
  /* The rows of this pass have brought entries that the poll has not seen. */
  if (!h->chunks || !h->walk.result.changed) return any;
  for (unsigned p = 0; p < partition_count; p++) h->slots[p] = (uint8_t)local_slot(local, pool, p);
  return true;
}

/* Returns whether the drive's own queue has entries that miss more slots than this step's. */
static bool heal_has_worse(const struct heal *h) {
  const struct local_drive *local = h->walk.local;
  const unsigned drive = local->peer->drive;
  struct heal_tally t;
  if (!state_poll_votes(local->runner->poll, drive)) return false;
  struct byte_reader r = byte_reader_of(local->runner->poll->drives[drive].state.tallies);
  while (heal_tally_next(&r, &t))
    if (!t.aside && slots_count(t.missing) > h->missing &&
        tally_slot(local, drive, &t) != WORK_NO_SLOT)
      return true;
  return false;
}

static unsigned drives_absent(const struct object_layer *o) {
  unsigned count = 0;
  for (unsigned d = 0; d < o->map->drive_count; d++)
    count += !o->peers[d]->up || o->peers[d]->suspect;
  return count;
}

/* Returns whether a drive has returned, without which this pass has set entries aside. */
static bool heal_may_retry(const struct heal *h) {
  return drives_absent(h->walk.runner->o) < h->absent;
}

/* A new pass would sort the whole queue again, so a page that times out is repeated. */
static _waits_ void heal_page(struct heal *h) {
  struct walk *w = &h->walk;
  const size_t cursor_len = w->cursor_len;
  const char *error = w->result.error;
  for (unsigned retries = 0;; retries++) {
    for (struct peer_work e; walk_next(w, &e);)
      if (heal_is_turn(h, e.missing) && (!h->chunks || !e.aside || h->retries))
        row_heal_spawn(w, &e, h->chunks ? ROLE_CHUNK : ROLE_ROW, 0);
    activity_of(w->local)->worked |= w->err == 0;
    if (!h->chunks || w->err != ERR_TIMEOUT || retries == PAGE_RETRIES) return;
    if (fiber_sleep(PAGE_RETRY_MS) < 0) return;
    w->cursor_len = cursor_len;
    w->result.error = error;
  }
}

static _waits_ void heal_queue(struct heal *h, unsigned drive, unsigned pool) {
  struct walk *w = &h->walk;
  w->source = w->runner->o->peers[drive];
  w->req.pool = (uint8_t)pool;
  w->req.work.missing_min = h->missing;
  w->req.work.slots = slice_of(h->slots, partition_count);
  w->cursor[0] = WORK_CURSOR_DISK_ORDER;
  w->cursor_len = h->chunks;
  uint64_t worked_ms = 0;
  do {
    const uint64_t began_ms = env_now_ms(fiber_env()), changed_before = w->result.changed;
    const uint64_t failed_before = w->result.failed;
    heal_page(h);
    if (h->chunks && w->result.failed > failed_before)
      h->absent = MAX(h->absent, drives_absent(w->runner->o));
    const uint64_t page_ms = env_now_ms(fiber_env()) - began_ms;
    if (w->result.changed > changed_before)
      worked_ms += page_ms;
    else
      h->searched_ms += page_ms;
    /* The next pass searches again, so this one first works several times as long as that took. */
    h->yields = h->chunks && w->cursor_len &&
                worked_ms > YIELD_MS_MIN + YIELD_SEARCH_TIMES * h->searched_ms &&
                (heal_has_worse(h) || heal_may_retry(h));
  } while (w->cursor_len && !h->yields);
}

static _waits_ void heal_queues(struct heal *h) {
  const struct object_layer *o = h->walk.runner->o;
  for (h->missing = h->worst; h->missing > 0; h->missing--)
    for (unsigned pool = 0; pool < o->map->pool_count; pool++)
      for (unsigned drive = 0; drive < o->map->drive_count; drive++)
        if (!h->yields && heal_aim(h, drive, pool)) heal_queue(h, drive, pool);
}

static bool heal_is_due(struct task *task, const struct peer_state *state) {
  const struct local_drive *local = task->local;
  struct heal_task *kept = heal_task_of(local);
  const struct state_poll *c = local->runner->poll;
  uint64_t added = 0, heard = state->full + 2u * state->index_full + 4ull * c->placement->number;
  unsigned worst = 0;
  struct heal_tally t;
  for (unsigned d = 0; d < c->o->map->drive_count; d++) {
    heard = heard * 31 + (state_poll_votes(c, d) ? 1 + c->drives[d].state.arrived : 0);
    if (!state_poll_votes(c, d)) continue;
    added += c->drives[d].state.heal_added;
    struct byte_reader r = byte_reader_of(c->drives[d].state.tallies);
    while (heal_tally_next(&r, &t)) {
      if (tally_slot(local, d, &t) == WORK_NO_SLOT) continue;
      worst = MAX(worst, slots_count(t.missing));
      added += (uint64_t)t.count * t.missing; /* This changes when another drive has healed. */
    }
  }
  if (!worst || heard != kept->heard) kept->retry_ms = kept->retry_pause_ms = kept->retries = 0;
  bool retries = env_now_ms(c->o->env) >= kept->retry_ms;
  if (!worst || !local->runner->pace.bandwidth || (!retries && added == kept->added)) return false;
  kept->added = added;
  kept->heard = heard;
  kept->worst = worst;
  return true;
}

static _waits_ struct task_result heal_run(struct task *task, const struct peer_state *state) {
  struct heal_task *kept = heal_task_of(task->local);
  _cleanup_free_ uint8_t *slots = xcalloc(partition_count, 1);
  struct heal h = {.walk = walk_of(task->local, WORK_HEAL, WALK_PACED),
                   .retries = task->began_ms >= kept->retry_ms,
                   .worst = kept->worst,
                   .slots = slots};
  heal_queues(&h);
  progress_forget_since(task->runner, task->began_ms); /* Rows do not predict chunks. */
  h.chunks = true;
  heal_queues(&h);
  activity_of(task->local)->heals_aside = false;
  if (heal_may_retry(&h)) {
    kept->retry_ms = 0;
  } else if (h.retries) {
    kept->retry_pause_ms = backoff_ms(RETRY_MS_FIRST, RETRY_MS_MAX, kept->retries++);
    kept->retry_ms = env_now_ms(fiber_env()) + kept->retry_pause_ms;
  }
  return h.walk.result;
}

/* A drive that has no vote yet copies its rows first. */
static uint64_t heal_position(const struct task *task, const struct peer_state *state) {
  const struct state_poll *c = task->runner->poll;
  const uint64_t pages = activity_of(task->local)->copied_pages;
  if (state->vote_state != VOTE_STATE_VOTING)
    return c->o->used[task->local->peer->drive] ? 1 + state->rows + pages : 0;
  for (unsigned d = 0; d < c->map->drive_count; d++) {
    struct byte_reader r = byte_reader_of(c->drives[d].state.tallies);
    for (struct heal_tally t; state_poll_votes(c, d) && heal_tally_next(&r, &t);)
      if (tally_slot(task->local, d, &t) != WORK_NO_SLOT) return 1 + task->local->healed;
  }
  return 0;
}

const struct task_type task_heal = {.name = "heal",
                                    .backs_off = true,
                                    .size = sizeof(struct heal_task),
                                    .is_due = heal_is_due,
                                    .run = heal_run,
                                    .position = heal_position,
                                    .work = KIND_HEAL};
