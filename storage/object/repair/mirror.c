/* mirror.c: see mirror.h.
 *
 * R drives of each partition are its readers, so one of them has each chosen row. A lap takes the
 * drives in turn: it empties the drive's journal, and then reads the next page of its rows. A page
 * that fails ends the run, and the next run reads it again. */
#include "storage/object/repair/mirror.h"

#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/sim_mutant.h"

#define MIRROR_PAGE 256
#define MIRROR_WIDTH 64
#define MIRROR_WIDTH_BUSY 8
#define MIRROR_LAP_MS 1000 /* After so short a lap, writes need not wait long for the last one. */
#define MIRROR_UNDECIDED_MS 1000

struct mirror_part {
  uint32_t readers, spoiled; /* slots; a spoiled one has a row that it cannot read */
};

struct mirror_drive {
  bool watched, scanned;
  uint8_t watch[WATCH_CURSOR_BYTES];
  size_t scan_len;
  uint8_t scan[WORK_CURSOR_BYTES_MAX];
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
static bool mirror_plan_part(struct mirror *m, const struct census *c, unsigned part) {
  const struct map_pool *pool = &c->map->pools[m->from.pool];
  const uint16_t *now = placement_slots(c->placement, m->from.pool, part);
  struct mirror_part *p = &m->parts[part];
  unsigned need = MUTANT(ONE_READER) ? 1 : pool->r;
  uint32_t able = 0;
  for (unsigned i = 0; i < pool->n; i++) {
    able |= (uint32_t)census_votes(c, now[i]) << i;
    if (now[i] != placement_slots(m->placement, m->from.pool, part)[i]) p->readers &= ~(1u << i);
  }
  able &= ~placement_arriving(c->placement, m->from.pool, part) & ~p->spoiled;
  if (slots_count(able) < need) {
    p->spoiled = 0;
    return false;
  }
  p->readers &= able;
  slots_foreach(i, able & ~p->readers) {
    if (slots_count(p->readers) == need) break;
    p->readers |= 1u << i;
    m->drives[now[i]].watched = false;
  }
  return true;
}

static bool mirror_plan(struct mirror *m) {
  const struct census *c = m->walk.own->repair->census;
  bool covered = true;
  for (unsigned part = 0; part < partition_count; part++)
    covered = mirror_plan_part(m, c, part) && covered;
  placement_free(m->placement);
  m->placement = placement_hold(c->placement);
  return covered;
}

/* Notes the partitions that the current drive reads. Returns false if there are none. */
static bool mirror_aim(struct mirror *m) {
  bool any = false;
  for (unsigned part = 0; part < partition_count; part++) {
    int slot = placement_slot_of(m->placement, m->from.pool, part, m->drive);
    bool reads = slot >= 0 && m->parts[part].readers >> slot & 1;
    m->filter[part] = reads ? (uint8_t)slot : WORK_NO_SLOT;
    any = any || reads;
  }
  return any;
}

/* ---- pages ---- */

static bool mirror_entry(struct walk *w, struct peer_work *e) {
  struct mirror *m = container_of(w, struct mirror, walk);
  unsigned part = placement_partition(&e->bucket, e->key);
  if (m->stopped || w->failed || m->filter[part] == WORK_NO_SLOT) return false;
  if (e->place != PLACE_UPLOAD && !e->row.len) {
    m->parts[part].spoiled |= 1u << m->filter[part];
    snprintf(m->waits, sizeof m->waits, "a drive cannot read a row; run `kofn scrub start`");
    w->failed++;
    return false;
  }
  return (e->chosen || e->place == PLACE_UPLOAD || MUTANT(IMPORT_UNCHOSEN)) && import_start(m, e);
}

static void mirror_page(struct mirror *m, enum peer_verb verb, struct slice cursor,
                        void (*done)(struct walk *)) {
  struct walk *w = &m->walk;
  const struct repair *r = w->own->repair;
  /* The journal grows as fast as clients write, so a budget would keep it from ever ending. */
  m->paced = verb == PEER_WORK;
  w->width = m->paced && r->pace.clients ? MIRROR_WIDTH_BUSY : MIRROR_WIDTH;
  w->source = r->o->peers[m->drive];
  w->req = (struct peer_request){
      .verb = verb,
      .mode = WORK_HOME,
      .epoch = epoch_in_wave((uint32_t)object_layer_epoch(r->o, w->source), m->placement->wave),
      .bucket = m->from.uuid,
      .ver = m->frozen,
      .age_ms = version_is_zero(&m->frozen) ? MIRROR_UNDECIDED_MS : 0,
      .prefix = slice_of(m->filter, partition_count),
      .limit = m->paced ? MIRROR_PAGE : PEER_LIST_ENTRIES_MAX};
  memcpy(w->cursor, cursor.data, cursor.len);
  w->cursor_len = cursor.len;
  w->failed = 0;
  w->page_done = done;
  walk_page(w);
}

/* Returns true if the run goes on, and ends it otherwise. */
static bool mirror_page_passed(struct mirror *m) {
  struct walk *w = &m->walk;
  if (w->err == ERR_TICKET) m->drives[m->drive].watched = false;
  if (w->failed || w->changed) m->narrow = w->failed;
  w->changed = 0;
  if (w->err == 0 && !w->failed && !m->stopped) return true;
  mirror_end(m, false, w->failed ? NULL : "a drive of its pool has started again or is silent");
  return false;
}

static void mirror_scanned(struct walk *w) {
  struct mirror *m = container_of(w, struct mirror, walk);
  struct mirror_drive *d = &m->drives[m->drive];
  if (!mirror_page_passed(m)) return;
  memcpy(d->scan, w->cursor, w->cursor_len);
  d->scan_len = w->cursor_len;
  d->scanned = !w->cursor_len;
  m->lap_scanned = true;
  m->drive++;
  mirror_next(m);
}

static void mirror_watched(struct walk *w) {
  struct mirror *m = container_of(w, struct mirror, walk);
  struct mirror_drive *d = &m->drives[m->drive];
  unsigned flags = round_reply(&w->round, 0)->flags;
  if (!mirror_page_passed(m)) return;
  if (!d->watched) *d = (struct mirror_drive){.watched = true};
  memcpy(d->watch, w->cursor, sizeof d->watch);
  if ((flags & WATCH_UNDECIDED) && !MUTANT(SWITCH_UNDECIDED)) m->undecided = true;
  if (!version_is_zero(&m->frozen) && !(flags & WATCH_FROZEN)) m->undecided = true;
  if (!(flags & PEER_MORE) && !d->scanned) {
    mirror_page(m, PEER_WORK, slice_of(d->scan, d->scan_len), mirror_scanned);
    return;
  }
  m->drive += !(flags & PEER_MORE);
  mirror_next(m);
}

/* ---- laps ---- */

static void mirror_lap(void *arg) {
  struct mirror *m = arg;
  m->drive = 0;
  m->lap_ms = env_now_ms(m->walk.own->repair->o->env);
  m->lap_scanned = m->undecided = false;
  if (mirror_plan(m))
    mirror_next(m);
  else
    mirror_end(m, false, "too few drives of its pool can be read");
}

static void mirror_next(struct mirror *m) {
  const struct object_layer *o = m->walk.own->repair->o;
  while (m->drive < o->map->drive_count && !mirror_aim(m)) m->drive++;
  if (m->drive < o->map->drive_count) {
    const struct mirror_drive *d = &m->drives[m->drive];
    mirror_page(m, PEER_WATCH, slice_of(d->watch, d->watched ? sizeof d->watch : 0),
                mirror_watched);
    return;
  }
  bool slow = env_now_ms(o->env) - m->lap_ms > MIRROR_LAP_MS + 2 * o->map->drive_count;
  m->waits[0] = 0;
  if (m->lap_scanned)
    round_wait(&m->walk.round, mirror_lap);
  else if (m->undecided)
    mirror_end(m, false, "a write is still undecided");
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

struct mirror *mirror_new(struct own *own, const struct bucket_info *bucket,
                          void (*ended)(void *arg), void *arg) {
  struct mirror *m = walk_new(own, TASK_MIRROR, sizeof *m);
  if (!m) return NULL;
  m->walk.entry = mirror_entry;
  m->from = *bucket;
  m->to = bucket_other_home(bucket);
  m->ended = ended;
  m->arg = arg;
  list_init(&m->imports);
  m->placement = placement_hold(own->repair->census->placement);
  m->parts = calloc(partition_count, sizeof *m->parts);
  m->drives = calloc(MAP_DRIVES_MAX, sizeof *m->drives);
  m->filter = malloc(partition_count);
  if (m->parts && m->drives && m->filter) return m;
  mirror_free(m);
  return NULL;
}

void mirror_free(struct mirror *m) {
  if (!m) return;
  placement_free(m->placement);
  free(m->parts);
  free(m->drives);
  free(m->filter);
  walk_end(&m->walk, 0);
}
