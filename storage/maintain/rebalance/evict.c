/* evict.c: drops a drive's rows of the slots that it has given away (docs/internals/moves.md).
 *
 *   INSTALL here, so that no late write brings one back -> rows -> ends of uploads -> EVICTED
 *
 * A drive gets no new slot before this has ended. */
#include "config/base/sim_mutant.h"
#include "storage/maintain/rebalance/rebalance.h"
#include "storage/maintain/state/pools.h"
#include "storage/maintain/task/guard.h"
#include "storage/maintain/task/walk.h"

#define EVICT_RETRY_MS 1000
#define EVICT_WIDTH 128

struct evict {
  struct walk walk;
  const struct placement *placement;
  struct bucket_pools pools;
};

static bool evict_keeps(const struct evict *ev, unsigned pool, unsigned part) {
  unsigned self = ev->walk.local->peer->drive;
  if (pool >= ev->placement->pool_count || MUTANT(NO_EVICT)) return true;
  const struct slot_move *move = placement_move(ev->placement, pool, part);
  return placement_slot_of(ev->placement, pool, part, self) >= 0 || (move && move->former == self);
}

static void evict_entry(struct evict *ev, struct peer_work *e) {
  if (e->type == RECORD_BUCKET) return;
  unsigned part = placement_partition(&e->bucket, e->key);
  if (!bucket_pools_fill(&ev->pools, e)) { /* The row stays if any pool could need it. */
    for (unsigned pool = 0; pool < ev->placement->pool_count; pool++)
      if (evict_keeps(ev, pool, part)) return;
    e->pool = MAP_POOL_SYSTEM;
  }
  const struct peer_request req = {.repair.op = REPAIR_EVICT, .partition = (uint16_t)part};
  if (!evict_keeps(ev, e->pool, part)) walk_repair(&ev->walk, e, req);
}

static _waits_ bool evict_list(struct evict *ev, unsigned list) {
  struct walk *w = &ev->walk;
  w->req.work.list = list;
  w->req.epoch = epoch_in_tranche(0, ev->placement->tranche);
  do {
    for (struct peer_work e; walk_next(w, &e);) evict_entry(ev, &e);
    if (w->err < 0 || w->result.failed) return false;
  } while (w->cursor_len);
  return true;
}

static _waits_ bool evict(struct evict *ev) {
  const struct local_drive *local = ev->walk.local;
  const struct runner *r = local->runner;
  /* The end of a drop has a new number, and the gateways need their time to hear of it. */
  const uint64_t known_ms = env_now_ms(r->o->env) - r->tranche_seen_ms;
  if (known_ms < r->options.tranche_grace_ms) fiber_sleep(r->options.tranche_grace_ms - known_ms);

  const uint64_t left = epoch_in_tranche(0, ev->placement->drives[local->peer->drive].left);
  const struct peer_request install = {.verb = PEER_INSTALL, .epoch = left};
  if (drive_ask(r->o, local->peer, &install).err < 0) return false;
  if (!guard_allows(ev->walk.local, ERASE_MOVED_SLOTS)) return false;
  if (bucket_pools_load(&ev->pools, r->o) < 0 || !evict_list(ev, WORK_ALL)) return false;
  /* A drive that was only told of an upload's end has no row and no reminder that names it. */
  if (!MUTANT(EVICT_KEEPS_ENDS) && !evict_list(ev, WORK_ENDS)) return false;
  return local_maintain(local, left, (struct maintain_request){.op = MAINTAIN_EVICTED}).err == 0;
}

static bool evict_is_due(struct task *task, const struct peer_state *state) {
  const struct placement *p = task->runner->o->placement;
  const struct placed_drive *placed = &p->drives[task->local->peer->drive];
  guard_note_poll(task->local, state);
  return state->evicted < placed->left && (!placed->arriving || state->arrived >= p->tranche);
}

static _waits_ struct task_result evict_run(struct task *task, const struct peer_state *state) {
  struct evict ev = {walk_of(task->local, WORK_ALL, EVICT_WIDTH),
                     placement_hold(task->runner->o->placement)};
  const bool done = evict(&ev);
  bucket_pools_free(&ev.pools);
  placement_free(ev.placement);
  ev.walk.result.changed = done;
  ev.walk.result.rest_ms = done ? 0 : EVICT_RETRY_MS;
  return ev.walk.result;
}

const struct task_type task_evict = {.name = "evict",
                                     .exclusive = true,
                                     .size = sizeof(struct task),
                                     .is_due = evict_is_due,
                                     .run = evict_run};
