/* mirror.c: see mirror.h.
 *
 * Every drive of the old pool is a reader, so the copy goes on from any of them. It is complete
 * when R drives of each partition have nothing more, since one of them has each chosen row. A lap
 * takes the drives in turn: it empties the drive's journal, and then reads the next page of its
 * rows. The next WATCH leaves that progress with the drive. A row that cannot be copied ends the
 * run, and the next run reads its page again. */
#include "storage/maintain/migrate/mirror.h"

#include "config/base/invariant.h"

#define MIRROR_PAGE 256
#define MIRROR_WIDTH 64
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

/* One pass over the drives. */
struct lap {
  unsigned drive;
  bool scans;     /* It has rows to read beside the journals. */
  bool scanned;   /* It has read some, so another lap must follow. */
  bool undecided; /* A drive may yet flag another row. */
  bool failed;    /* A row was not copied, or the run is cancelled. */
};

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
  const struct state_poll *c = m->walk.runner->poll;
  bool covered = true;
  for (unsigned part = 0; part < partition_count; part++)
    covered = mirror_plan_part(m, c, part) && covered;
  placement_free(m->placement);
  m->placement = placement_hold(c->placement);
  return covered;
}

/* Returns whether R readers of each partition have come so far. */
static bool mirror_covers(const struct mirror *m, enum reader_state state) {
  const struct runner *r = m->walk.runner;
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
static bool mirror_aim(struct mirror *m, const struct lap *lap) {
  const struct runner *r = m->walk.runner;
  struct mirror_drive *d = &m->drives[lap->drive];
  bool any = false, keeps = true;
  if (!state_poll_votes(r->poll, lap->drive) || (!lap->scans && d->state < READER_SCANNED))
    return false;
  for (unsigned part = 0; part < partition_count; part++) {
    int slot = placement_slot_of(m->placement, m->from.pool, part, lap->drive);
    bool spoiled = slot >= 0 && m->parts[part].spoiled >> slot & 1;
    m->filter[part] = slot >= 0 && !spoiled ? (uint8_t)slot : WORK_NO_SLOT;
    any = any || m->filter[part] != WORK_NO_SLOT;
    keeps = keeps && !spoiled;
  }
  if (keeps != d->keeps) *d = (struct mirror_drive){.keeps = keeps};
  return any;
}

/* ---- pages ---- */

static _waits_ void mirror_entry(struct mirror *m, const struct peer_work *e) {
  const unsigned part = placement_partition(&e->bucket, e->key);
  if (m->walk.result.failed || m->filter[part] == WORK_NO_SLOT) return;
  if (e->type != RECORD_UPLOAD && !e->row.len) {
    m->parts[part].spoiled |= 1u << m->filter[part];
    snprintf(m->waits, sizeof m->waits,
             "a drive cannot read a metadata record; run `kofn scrub start`");
    m->walk.result.failed++;
  } else if (e->chosen || e->type == RECORD_UPLOAD || MUTANT(IMPORT_UNCHOSEN)) {
    import_spawn(m, e);
  }
}

/* Copies a page of the current drive's journal or rows. Returns true if the whole page is done. */
static _waits_ bool mirror_page(struct mirror *m, struct lap *lap, enum peer_verb verb,
                                struct slice cursor) {
  struct walk *w = &m->walk;
  const struct runner *r = w->runner;
  /* The journal grows as fast as clients write, so a budget would keep it from ever ending. */
  m->paced = verb == PEER_WORK;
  w->width = MIRROR_WIDTH;
  w->source = r->o->peers[lap->drive];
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
        .filled_instance = m->drives[lap->drive].keeps ? m->to.uuid : (struct id128){{0}},
        .frozen = m->frozen,
        .undecided_ms = version_is_zero(&m->frozen) ? MIRROR_UNDECIDED_MS : 0};
  memcpy(w->cursor, cursor.data, cursor.len);
  w->cursor_len = cursor.len;
  w->result = (struct task_result){0};
  for (struct peer_work e; walk_next(w, &e);) mirror_entry(m, &e);

  if (w->err == ERR_TICKET) m->drives[lap->drive].state = READER_UNKNOWN;
  if (w->result.failed || w->result.changed) m->narrow = w->result.failed;
  lap->failed = w->result.failed || fiber_cancelled();
  return !lap->failed && w->err == 0;
}

static void reader_scan_set(struct mirror_drive *d, struct slice scan) {
  d->scan_len = scan.len;
  memcpy(d->cursor + WATCH_CURSOR_BYTES, scan.data, scan.len);
  d->state = slice_eq(scan, SCAN_OVER) ? READER_SCANNED : READER_SCANS;
}

/* Empties the current drive's journal, and then reads the next page of its rows. */
static _waits_ void mirror_read_drive(struct mirror *m, struct lap *lap) {
  const struct walk *w = &m->walk;
  const struct watch_reply *said = &w->read.call.reply.watch;
  struct mirror_drive *d = &m->drives[lap->drive];
  do {
    if (!mirror_aim(m, lap)) return;
    const size_t len = WATCH_CURSOR_BYTES + (d->keeps ? d->scan_len : 0);
    const struct slice cursor = slice_of(d->cursor, d->state == READER_UNKNOWN ? 0 : len);
    if (!mirror_page(m, lap, PEER_WATCH, cursor) || w->cursor_len < WATCH_CURSOR_BYTES) return;
    memcpy(d->cursor, w->cursor, WATCH_CURSOR_BYTES);
    if (d->state == READER_UNKNOWN)
      reader_scan_set(d,
                      slice_of(w->cursor + WATCH_CURSOR_BYTES, w->cursor_len - WATCH_CURSOR_BYTES));
  } while (said->more);

  if (d->state == READER_SCANS) {
    const struct slice cursor = slice_of(d->cursor + WATCH_CURSOR_BYTES, d->scan_len);
    if (!mirror_page(m, lap, PEER_WORK, cursor) || w->cursor_len > WORK_CURSOR_BYTES_MAX) return;
    reader_scan_set(d, w->cursor_len ? slice_of(w->cursor, w->cursor_len) : SCAN_OVER);
    lap->scanned = true;
  } else if ((said->undecided && !MUTANT(SWITCH_UNDECIDED)) ||
             (!version_is_zero(&m->frozen) && !said->frozen)) {
    lap->undecided = true;
  } else {
    d->state = READER_QUIET;
  }
}

/* ---- laps ---- */

static bool mirror_fail(struct mirror *m, const char *why) {
  snprintf(m->waits, sizeof m->waits, "%s", why);
  return false;
}

static _waits_ bool mirror_catch_up(struct mirror *m) {
  const struct object_layer *o = m->walk.runner->o;
  while (fiber_sleep(0) == 0) {
    const uint64_t began_ms = env_now_ms(o->env);
    for (unsigned d = 0; d < o->map->drive_count && !MUTANT(SILENT_READER); d++)
      m->drives[d].state = MIN(m->drives[d].state, READER_SCANNED);
    if (!mirror_plan(m)) return mirror_fail(m, "too few drives of its pool can be read");
    struct lap lap = {.scans = !mirror_covers(m, READER_SCANNED)};
    for (; lap.drive < o->map->drive_count && !lap.failed; lap.drive++) mirror_read_drive(m, &lap);
    if (lap.failed) return false;
    m->waits[0] = 0;
    m->blocked = false;
    if (lap.scanned) continue;

    if (!mirror_covers(m, READER_QUIET))
      return mirror_fail(m, lap.undecided ? "a write is still undecided"
                                          : "a drive of its pool has restarted or does not answer");
    const bool slow = env_now_ms(o->env) - began_ms > MIRROR_LAP_MS + 2 * o->map->drive_count;
    if (slow && version_is_zero(&m->frozen))
      return mirror_fail(m, "it is catching up with the clients' writes");
    return true;
  }
  return false;
}

static _waits_ void mirror_run(void *arg) {
  struct mirror *m = arg;
  m->caught_up = mirror_catch_up(m);
  if (fiber_cancelled()) m->waits[0] = 0;
}

void mirror_start(struct mirror *m, const struct version *frozen) {
  INVARIANT(m->run.count == 0); /* An earlier run must not pass for one of a frozen instance. */
  m->frozen = frozen ? *frozen : (struct version){0};
  m->caught_up = false;
  const int err = fiber_start(m->walk.runner->o->env, &m->run, "mirror", mirror_run, m);
  if (err < 0) mirror_fail(m, err_words(err));
}

struct mirror *mirror_new(struct runner *r, const struct bucket_info *bucket) {
  struct mirror *m = xcalloc(1, sizeof *m);
  *m = (struct mirror){.walk.runner = r, .from = *bucket, .to = bucket_other_instance(bucket)};
  list_init(&m->copies);
  m->placement = placement_hold(r->poll->placement);
  m->parts = xcalloc(partition_count, sizeof *m->parts);
  m->drives = xcalloc(MAP_DRIVES_MAX, sizeof *m->drives);
  m->filter = xcalloc(partition_count, 1);
  m->copied_count =
      MIN(r->o->map->drive_count * MIRROR_COPIED_PAGES * MIRROR_PAGE, MIRROR_COPIED_MAX);
  m->copied = xcalloc(m->copied_count, sizeof *m->copied);
  return m;
}

void mirror_free(struct mirror *m) {
  if (!m) return;
  placement_free(m->placement);
  free(m->parts);
  free(m->drives);
  free(m->filter);
  free(m->copied);
  free(m);
}
