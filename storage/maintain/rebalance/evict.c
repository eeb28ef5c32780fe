/* evict.c: drops a drive's rows of the slots that it has given away (docs/moves.md).
 *
 *   INSTALL here, so that no late write brings one back -> rows -> ends of uploads -> EVICTED
 *
 * A drive gets no new slot before this has ended. */
#include "config/base/sim_mutant.h"
#include "storage/maintain/rebalance/rebalance.h"
#include "storage/maintain/state/pools.h"
#include "storage/maintain/task/walk.h"

#define EVICT_RETRY_MS 1000
#define EVICT_WIDTH 128

struct evict {
  struct walk walk;
  const struct placement *placement;
  struct bucket_pools pools;
  uint64_t left; /* the tranche, as an epoch */
};

static void evict_end(struct evict *ev, bool done) {
  byte_writer_free(&ev->pools.sorted);
  placement_free(ev->placement);
  ev->walk.changed = done;
  walk_end(&ev->walk, done ? 0 : EVICT_RETRY_MS);
}

static void evict_noted(void *arg) {
  struct evict *ev = arg;
  evict_end(ev, round_reply(&ev->walk.round, 0)->err == 0);
}

static void evict_page_done(struct walk *w) {
  struct evict *ev = container_of(w, struct evict, walk);
  /* A drive that was only told of an upload's end has no row and no reminder that names it. */
  bool rows_done = !w->cursor_len && w->req.work.list == WORK_ALL && !MUTANT(EVICT_KEEPS_ENDS);
  if (rows_done) w->req.work.list = WORK_ENDS;
  if (w->err < 0 || w->failed)
    evict_end(ev, false);
  else if (w->cursor_len || rows_done)
    walk_page(w);
  else
    walk_maintain_tranche(w, ev->left, (struct maintain_request){.op = MAINTAIN_EVICTED},
                          evict_noted);
}

static bool evict_keeps(const struct evict *ev, unsigned pool, unsigned part) {
  unsigned self = ev->walk.local->peer->drive;
  if (pool >= ev->placement->pool_count || MUTANT(NO_EVICT)) return true;
  const struct slot_move *move = placement_move(ev->placement, pool, part);
  return placement_slot_of(ev->placement, pool, part, self) >= 0 || (move && move->former == self);
}

static bool evict_entry(struct walk *w, struct peer_work *e) {
  struct evict *ev = container_of(w, struct evict, walk);
  if (e->type == RECORD_BUCKET) return false;
  unsigned part = placement_partition(&e->bucket, e->key);
  if (!bucket_pools_fill(&ev->pools, e)) { /* The row stays if any pool could need it. */
    for (unsigned pool = 0; pool < ev->placement->pool_count; pool++)
      if (evict_keeps(ev, pool, part)) return false;
    e->pool = MAP_POOL_SYSTEM;
  }
  return !evict_keeps(ev, e->pool, part) &&
         walk_repair(w, e,
                     (struct peer_request){.repair.op = REPAIR_EVICT, .partition = (uint16_t)part});
}

static void evict_loaded(void *arg, int err) {
  struct evict *ev = arg;
  if (err < 0)
    evict_end(ev, false);
  else
    walk_page(&ev->walk);
}

static void evict_installed(void *arg) {
  struct evict *ev = arg;
  int err = round_reply(&ev->walk.round, 0)->err;
  if (err < 0 || !bucket_pools_load(&ev->pools, ev->walk.local->runner->o, evict_loaded, ev))
    evict_loaded(ev, err);
}

static void evict_install(void *arg) {
  struct evict *ev = arg;
  round_ask(&ev->walk.round, 0, ev->walk.local->peer,
            &(struct peer_request){.verb = PEER_INSTALL, .epoch = ev->left});
  round_wait(&ev->walk.round, evict_installed);
}

static void evict_consider(struct task *task, const struct peer_state *state) {
  const struct runner *r = task->runner;
  const struct placement *p = r->o->placement;
  const struct placed_drive *placed = &p->drives[task->local->peer->drive];
  if ((placed->arriving && state->arrived < p->tranche) || state->evicted >= placed->left) return;
  struct evict *ev = walk_new(task, sizeof *ev);
  if (!ev) return;
  struct walk *w = &ev->walk;
  ev->placement = placement_hold(p);
  ev->left = epoch_in_tranche(0, placed->left);
  w->req.work.list = WORK_ALL;
  w->req.epoch = epoch_in_tranche(0, ev->placement->tranche);
  w->width = EVICT_WIDTH;
  w->entry = evict_entry;
  w->page_done = evict_page_done;
  /* The end of a drop has a new number, and the gateways need their time to hear of it. */
  const uint64_t known_ms = env_now_ms(r->o->env) - r->tranche_seen_ms;
  if (known_ms < r->options.tranche_grace_ms)
    round_sleep(&w->round, r->options.tranche_grace_ms - known_ms, evict_install);
  else
    evict_install(ev);
}

const struct task_type task_evict = {
    .name = "evict", .exclusive = true, .size = sizeof(struct task), .consider = evict_consider};
