/* evict.c: drops a drive's rows of the slots that finished waves have taken from it (docs/moves.md).
 *
 *   INSTALL here, so that no late write brings one back -> rows -> ends of uploads -> EVICTED
 *
 * A drive gets no new slot before this has ended. */
#include "config/base/err.h"
#include "config/base/sim_mutant.h"
#include "storage/maintain/task/task.h"

#define SHED_RETRY_MS 1000
#define SHED_WIDTH 128

struct shed {
  struct walk walk;
  const struct placement *placement;
  struct bucket_pools pools;
  uint64_t left; /* the wave, as an epoch */
};

static void shed_end(struct shed *s, bool done) {
  byte_writer_free(&s->pools.sorted);
  placement_free(s->placement);
  s->walk.changed = done;
  walk_end(&s->walk, done ? 0 : SHED_RETRY_MS);
}

static void shed_noted(void *arg) {
  struct shed *s = arg;
  shed_end(s, round_reply(&s->walk.round, 0)->err == 0);
}

static void shed_page_done(struct walk *w) {
  struct shed *s = container_of(w, struct shed, walk);
  /* A drive that was only told of an upload's end has no row and no reminder that names it. */
  bool rows_done = !w->cursor_len && w->req.work.list == WORK_ALL && !MUTANT(SHED_KEEPS_ENDS);
  if (rows_done) w->req.work.list = WORK_ENDS;
  if (w->err < 0 || w->failed)
    shed_end(s, false);
  else if (w->cursor_len || rows_done)
    walk_page(w);
  else
    walk_tend_wave(w, s->left, (struct maintain_request){.op = MAINTAIN_EVICTED}, shed_noted);
}

static bool shed_keeps(const struct shed *s, unsigned pool, unsigned part) {
  unsigned self = s->walk.own->peer->drive;
  if (pool >= s->placement->pool_count || MUTANT(NO_SHED)) return true;
  const struct slot_move *move = placement_move(s->placement, pool, part);
  return placement_slot_of(s->placement, pool, part, self) >= 0 || (move && move->former == self);
}

static bool shed_entry(struct walk *w, struct peer_work *e) {
  struct shed *s = container_of(w, struct shed, walk);
  if (e->type == RECORD_BUCKET) return false;
  unsigned part = placement_partition(&e->bucket, e->key);
  if (!bucket_pools_fill(&s->pools, e)) { /* The row stays if any pool could need it. */
    for (unsigned pool = 0; pool < s->placement->pool_count; pool++)
      if (shed_keeps(s, pool, part)) return false;
    e->pool = MAP_POOL_SYSTEM;
  }
  return !shed_keeps(s, e->pool, part) &&
         walk_repair(w, e,
                     (struct peer_request){.repair.op = REPAIR_EVICT, .partition = (uint16_t)part});
}

static void shed_loaded(void *arg, int err) {
  struct shed *s = arg;
  if (err < 0)
    shed_end(s, false);
  else
    walk_page(&s->walk);
}

static void shed_installed(void *arg) {
  struct shed *s = arg;
  int err = round_reply(&s->walk.round, 0)->err;
  if (err < 0 || !bucket_pools_load(&s->pools, s->walk.own->repair->o, shed_loaded, s))
    shed_loaded(s, err);
}

static void shed_install(void *arg) {
  struct shed *s = arg;
  round_ask(&s->walk.round, 0, s->walk.own->peer,
            &(struct peer_request){.verb = PEER_INSTALL, .epoch = s->left});
  round_wait(&s->walk.round, shed_installed);
}

void shed_start(struct own *own) {
  struct shed *s = walk_new(own, TASK_SYNC, sizeof *s);
  if (!s) return;
  struct walk *w = &s->walk;
  s->placement = placement_hold(own->repair->o->placement);
  s->left = epoch_in_wave(0, s->placement->drives[own->peer->drive].left);
  w->req.work.list = WORK_ALL;
  w->req.epoch = epoch_in_wave(0, s->placement->wave);
  w->width = SHED_WIDTH;
  w->entry = shed_entry;
  w->page_done = shed_page_done;
  /* The end of a drop has a new number, and the gateways need their time to hear of it. */
  const struct repair *r = own->repair;
  const uint64_t known_ms = env_now_ms(r->o->env) - r->wave_seen_ms;
  if (known_ms < r->options.wave_grace_ms)
    round_sleep(&w->round, r->options.wave_grace_ms - known_ms, shed_install);
  else
    shed_install(s);
}
