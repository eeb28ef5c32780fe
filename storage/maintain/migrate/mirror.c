/* mirror.c: see mirror.h.
 *
 * Every drive of the old pool is a reader, so the copy goes on from any of them. It is complete
 * when R drives of each partition have nothing more, since one of them has each chosen row. A lap
 * takes the drives in turn: it empties the drive's journal, and then reads the next page of its
 * rows. The next WATCH leaves that progress with the drive. A row that cannot be copied ends the
 * run, and the next run reads its page again. */
#include "storage/maintain/migrate/mirror.h"

#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/sim_mutant.h"

#define MIRROR_PAGE 256
#define MIRROR_WIDTH 64
#define MIRROR_WIDTH_BUSY 8
#define MIRROR_LAP_MS 1000 /* After so short a lap, writes need not wait long for the last one. */
#define MIRROR_UNDECIDED_MS 1000
#define MIRROR_COPIED_PAGES 16 /* of each drive, which the mirror remembers */
#define MIRROR_COPIED_MAX (1u << 18)
#define SCAN_OVER SLICE_LIT("\xff") /* No cursor of WORK begins so. */

struct mirror_part {
  uint32_t readers, spoiled; /* slots; a spoiled one has a row that it cannot read */
};

enum reader_state {
  READER_UNKNOWN,
  READER_SCANS,
  READER_SCANNED,
  READER_QUIET, /* In this lap it has had nothing more, and nothing undecided. */
};

struct mirror_drive {
  enum reader_state state;
  bool keeps; /* It is asked to keep the progress. */
  size_t scan_len;
  uint8_t cursor[WATCH_CURSOR_BYTES_MAX]; /* of its journal, and then of the scan */
};

static void mirror_next(struct mirror *m);

static void mirror_end(struct mirror *m, bool caught_up, const char *waits) {
  if (waits) snprintf(m->waits, sizeof m->waits, "%s", waits);
  if (m->stopped) m->waits[0] = 0;
  m->caught_up = caught_up && !m->stopped;
  m->runs = false;
  m->ended(m->arg);
}

/* ---- the readers ---- */

/* A drive that becomes a reader has passed over the partition so far, and begins again. */
static bool mirror_plan_part(struct mirror *m, const struct state_poll *c, unsigned part) {
  const struct map_pool *pool = &c->map->pools[m->from.pool];
  const uint16_t *now = placement_slots(c->placement, m->from.pool, part);
  struct mirror_part *p = &m->parts[part];
  uint32_t voters = 0;
  for (unsigned i = 0; i < pool->n; i++) {
    voters |= (uint32_t)state_poll_votes(c, now[i]) << i;
    if (now[i] != placement_slots(m->placement, m->from.pool, part)[i]) p->readers &= ~(1u << i);
  }
  if (MUTANT(ONE_READER)) p->spoiled = voters & (voters - 1);
  const uint32_t able =
      slots_all(pool->n) & ~placement_arriving(c->placement, m->from.pool, part) & ~p->spoiled;
  slots_foreach(i, able & ~p->readers) m->drives[now[i]].state = READER_UNKNOWN;
  p->readers = able;
  if (slots_count(able & voters) >= pool->r || MUTANT(ONE_READER)) return true;
  p->spoiled = 0;
  return false;
}

static bool mirror_plan(struct mirror *m) {
  const struct state_poll *c = m->walk.local->runner->poll;
  bool covered = true;
  for (unsigned part = 0; part < partition_count; part++)
    covered = mirror_plan_part(m, c, part) && covered;
  placement_free(m->placement);
  m->placement = placement_hold(c->placement);
  return covered;
}

/* Returns whether R readers of each partition have come so far. */
static bool mirror_covers(const struct mirror *m, enum reader_state state) {
  const struct runner *r = m->walk.local->runner;
  const unsigned need = MUTANT(ONE_READER) ? 1 : r->o->map->pools[m->from.pool].r;
  for (unsigned part = 0; part < partition_count; part++) {
    const uint16_t *drives = placement_slots(m->placement, m->from.pool, part);
    unsigned count = 0;
    slots_foreach(i, m->parts[part].readers) count +=
        m->drives[drives[i]].state >= state && state_poll_votes(r->poll, drives[i]);
    if (count < need) return false;
  }
  return true;
}

/* Notes the partitions that the current drive reads. Returns false if this lap can do without it.
 * Kept progress speaks for all slots of a drive, so one with a spoiled slot keeps none. */
static bool mirror_aim(struct mirror *m) {
  const struct runner *r = m->walk.local->runner;
  struct mirror_drive *d = &m->drives[m->drive];
  bool any = false, keeps = object_layer_level(r->o) >= LEVEL_HOLDERS;
  if (!state_poll_votes(r->poll, m->drive) || (!m->scans && d->state < READER_SCANNED))
    return false;
  for (unsigned part = 0; part < partition_count; part++) {
    int slot = placement_slot_of(m->placement, m->from.pool, part, m->drive);
    bool spoiled = slot >= 0 && m->parts[part].spoiled >> slot & 1;
    m->filter[part] = slot >= 0 && !spoiled ? (uint8_t)slot : WORK_NO_SLOT;
    any = any || m->filter[part] != WORK_NO_SLOT;
    keeps = keeps && !spoiled;
  }
  if (keeps != d->keeps) *d = (struct mirror_drive){.keeps = keeps};
  return any;
}

/* ---- pages ---- */

static bool mirror_entry(struct walk *w, struct peer_work *e) {
  struct mirror *m = container_of(w, struct mirror, walk);
  unsigned part = placement_partition(&e->bucket, e->key);
  if (m->stopped || w->failed || m->filter[part] == WORK_NO_SLOT) return false;
  if (e->type != RECORD_UPLOAD && !e->row.len) {
    m->parts[part].spoiled |= 1u << m->filter[part];
    snprintf(m->waits, sizeof m->waits, "a drive cannot read a row; run `kofn scrub start`");
    w->failed++;
    return false;
  }
  return (e->chosen || e->type == RECORD_UPLOAD || MUTANT(IMPORT_UNCHOSEN)) && import_start(m, e);
}

static void mirror_page(struct mirror *m, enum peer_verb verb, struct slice cursor,
                        void (*done)(struct walk *)) {
  struct walk *w = &m->walk;
  const struct runner *r = w->local->runner;
  /* The journal grows as fast as clients write, so a budget would keep it from ever ending. */
  m->paced = verb == PEER_WORK;
  w->width = m->paced && r->pace.clients ? MIRROR_WIDTH_BUSY : MIRROR_WIDTH;
  w->source = r->o->peers[m->drive];
  const struct work_request page = {.list = WORK_INSTANCE,
                                    .slots = slice_of(m->filter, partition_count),
                                    .limit = m->paced ? MIRROR_PAGE : PEER_LIST_ENTRIES_MAX};
  w->req =
      (struct peer_request){.verb = verb,
                            .epoch = epoch_in_tranche((uint32_t)object_layer_epoch(r->o, w->source),
                                                      m->placement->tranche),
                            .bucket = m->from.uuid};
  if (verb == PEER_WORK)
    w->req.work = page;
  else
    w->req.watch = (struct watch_request){
        .page = page,
        .filled_instance = m->drives[m->drive].keeps ? m->to.uuid : (struct id128){{0}},
        .frozen = m->frozen,
        .undecided_ms = version_is_zero(&m->frozen) ? MIRROR_UNDECIDED_MS : 0};
  memcpy(w->cursor, cursor.data, cursor.len);
  w->cursor_len = cursor.len;
  w->failed = 0;
  w->page_done = done;
  walk_page(w);
}

/* Returns true after a whole page. Otherwise it ends the run, or goes on with the next drive. */
static bool mirror_page_passed(struct mirror *m) {
  struct walk *w = &m->walk;
  if (w->err == ERR_TICKET) m->drives[m->drive].state = READER_UNKNOWN;
  if (w->failed || w->changed) m->narrow = w->failed;
  w->changed = 0;
  if (w->failed || m->stopped) {
    mirror_end(m, false, NULL);
    return false;
  }
  if (w->err == 0) return true;
  m->drive++;
  mirror_next(m);
  return false;
}

static struct slice reader_scan(const struct mirror_drive *d) {
  return slice_of(d->cursor + WATCH_CURSOR_BYTES, d->scan_len);
}

static void reader_scan_set(struct mirror_drive *d, struct slice scan) {
  d->scan_len = scan.len;
  memcpy(d->cursor + WATCH_CURSOR_BYTES, scan.data, scan.len);
  d->state = slice_eq(scan, SCAN_OVER) ? READER_SCANNED : READER_SCANS;
}

static void mirror_scanned(struct walk *w) {
  struct mirror *m = container_of(w, struct mirror, walk);
  struct mirror_drive *d = &m->drives[m->drive];
  if (w->cursor_len > WORK_CURSOR_BYTES_MAX) w->err = ERR_PROTOCOL;
  if (!mirror_page_passed(m)) return;
  reader_scan_set(d, w->cursor_len ? slice_of(w->cursor, w->cursor_len) : SCAN_OVER);
  m->lap_scanned = true;
  m->drive++;
  mirror_next(m);
}

static void mirror_watched(struct walk *w) {
  struct mirror *m = container_of(w, struct mirror, walk);
  struct mirror_drive *d = &m->drives[m->drive];
  const struct watch_reply said = round_reply(&w->round, 0)->watch;
  if (w->err == 0 && w->cursor_len < WATCH_CURSOR_BYTES) w->err = ERR_PROTOCOL;
  if (!mirror_page_passed(m)) return;
  memcpy(d->cursor, w->cursor, WATCH_CURSOR_BYTES);
  if (d->state == READER_UNKNOWN)
    reader_scan_set(d,
                    slice_of(w->cursor + WATCH_CURSOR_BYTES, w->cursor_len - WATCH_CURSOR_BYTES));
  if (said.more) {
    mirror_next(m);
    return;
  }
  if (d->state == READER_SCANS) {
    mirror_page(m, PEER_WORK, reader_scan(d), mirror_scanned);
    return;
  }
  if ((said.undecided && !MUTANT(SWITCH_UNDECIDED)) ||
      (!version_is_zero(&m->frozen) && !said.frozen))
    m->undecided = true;
  else
    d->state = READER_QUIET;
  m->drive++;
  mirror_next(m);
}

/* ---- laps ---- */

static void mirror_lap(void *arg) {
  struct mirror *m = arg;
  const struct object_layer *o = m->walk.local->runner->o;
  m->drive = 0;
  m->lap_ms = env_now_ms(o->env);
  m->lap_scanned = m->undecided = false;
  for (unsigned d = 0; d < o->map->drive_count && !MUTANT(SILENT_READER); d++)
    m->drives[d].state = MIN(m->drives[d].state, READER_SCANNED);
  if (!mirror_plan(m)) {
    mirror_end(m, false, "too few drives of its pool can be read");
    return;
  }
  m->scans = !mirror_covers(m, READER_SCANNED);
  mirror_next(m);
}

static void mirror_next(struct mirror *m) {
  const struct object_layer *o = m->walk.local->runner->o;
  while (m->drive < o->map->drive_count && !mirror_aim(m)) m->drive++;
  if (m->drive < o->map->drive_count) {
    const struct mirror_drive *d = &m->drives[m->drive];
    const size_t len = WATCH_CURSOR_BYTES + (d->keeps ? d->scan_len : 0);
    mirror_page(m, PEER_WATCH, slice_of(d->cursor, d->state == READER_UNKNOWN ? 0 : len),
                mirror_watched);
    return;
  }
  bool slow = env_now_ms(o->env) - m->lap_ms > MIRROR_LAP_MS + 2 * o->map->drive_count;
  m->waits[0] = 0;
  if (m->lap_scanned)
    round_wait(&m->walk.round, mirror_lap);
  else if (!mirror_covers(m, READER_QUIET))
    mirror_end(m, false,
               m->undecided ? "a write is still undecided"
                            : "a drive of its pool has started again or is silent");
  else if (slow && version_is_zero(&m->frozen))
    mirror_end(m, false, "it is catching up with the clients' writes");
  else
    mirror_end(m, true, NULL);
}

void mirror_run(struct mirror *m, const struct version *frozen) {
  m->frozen = frozen ? *frozen : (struct version){0};
  m->runs = true;
  m->caught_up = m->stopped = false;
  round_wait(&m->walk.round, mirror_lap);
}

void mirror_stop(struct mirror *m) {
  m->stopped = true;
  round_cancel(&m->walk.round);
  imports_cancel(m);
}

struct mirror *mirror_new(struct task *task, const struct bucket_info *bucket,
                          void (*ended)(void *arg), void *arg) {
  struct mirror *m = walk_new(task, sizeof *m);
  if (!m) return NULL;
  m->walk.entry = mirror_entry;
  m->from = *bucket;
  m->to = bucket_other_instance(bucket);
  m->ended = ended;
  m->arg = arg;
  list_init(&m->imports);
  m->placement = placement_hold(task->runner->poll->placement);
  m->parts = calloc(partition_count, sizeof *m->parts);
  m->drives = calloc(MAP_DRIVES_MAX, sizeof *m->drives);
  m->filter = malloc(partition_count);
  m->copied_count =
      MIN(task->runner->o->map->drive_count * MIRROR_COPIED_PAGES * MIRROR_PAGE, MIRROR_COPIED_MAX);
  m->copied = calloc(m->copied_count, sizeof *m->copied);
  if (m->parts && m->drives && m->filter && m->copied) return m;
  mirror_free(m);
  return NULL;
}

void mirror_free(struct mirror *m) {
  if (!m) return;
  placement_free(m->placement);
  free(m->parts);
  free(m->drives);
  free(m->filter);
  free(m->copied);
  walk_end(&m->walk, 0);
}
