/* rebalance.c: takes the layout a step towards its target (docs/internals/moves.md).
 *
 *   all are ready -> a tranche begins -> its drives have arrived -> they have the chunks -> it ends
 *
 * A tranche is a set of slots that move together, at most one of each partition. The mover, which
 * is the host of the first drive that votes, does this. Each step is a compare-and-swap, so two
 * movers do no harm, and a new one needs nothing but the layout. */
#include "storage/maintain/rebalance/rebalance.h"

#include "config/base/log.h"
#include "config/base/sim_mutant.h"
#include "storage/await/layout.h"
#include "storage/maintain/task/activity.h"
#include "storage/maintain/task/guard.h"
#include "storage/protocol/assign.h"
#include "storage/protocol/copies.h"
#include "storage/protocol/slots.h"

#define TRANCHE_SHARE 128 /* Smaller tranches would spend their time on skipping the other rows. */
#define UNDECIDED_MS_MAX 30000
static_assert(MAP_POOLS_MAX <= 16, "a mask has a bit for each pool");

struct rebalance {
  struct task task;
  bool confirmed;         /* this host knows that its layout is the one in the register */
  struct placement *next; /* the step that follows from the last poll, or NULL */
  uint32_t tranche;
  uint64_t absent_ms[MAP_DRIVES_MAX]; /* since when, or 0 */
  uint64_t last_absent_ms;            /* when a drive was last seen without its vote, or 0 */
  bool said_away[MAP_DRIVES_MAX];
  /* Each mask has a bit for each pool. */
  struct rebalance_partition {
    uint16_t settled; /* its move of that tranche has had all its chunks */
    uint16_t lacking; /* during a step: it lacks some now */
    uint16_t stuck;   /* during a step: it has a chunk that cannot be healed */
  } partitions[];
};

/* ---- drives that are away ---- */

static bool rebalance_is_overdue(const struct rebalance *b, unsigned d) {
  const struct runner *r = b->task.runner;
  uint64_t since = b->absent_ms[d], after = r->options.replace_after_ms;
  return since && after && env_now_ms(r->o->env) - since >= after;
}

static bool rebalance_holds(const struct runner *r, const struct placement *p, unsigned d) {
  return r->options.guard && guard_holds_destroyed(r->poll, p, d);
}

static bool rebalance_statuses(struct rebalance *b, struct placement *next) {
  const struct runner *r = b->task.runner;
  const struct cluster_map *map = r->o->map;
  bool changed = false, votes[MAP_DRIVES_MAX] = {0};
  for (unsigned d = 0; d < map->drive_count; d++) votes[d] = state_poll_votes(r->poll, d);
  for (unsigned d = 0; d < map->drive_count; d++) {
    struct placed_drive *placed = &next->drives[d];
    if (placed->status != PLACED_IN && votes[d] && !rebalance_holds(r, next, d)) {
      placed->status = PLACED_IN;
      changed = true;
    } else if (placed->status == PLACED_IN && rebalance_is_overdue(b, d)) {
      bool matters = assign_abandon(map, next, d, votes) > 0 || layout_slots_left(next) > 0;
      changed = changed || matters;
      if (matters) continue;
      placed->status = PLACED_IN; /* No other drive can take its slots. */
      b->absent_ms[d] = 0;
    }
  }
  return changed;
}

/* ---- a tranche that runs ---- */

/* Returns whether a drive's tally counts chunks that the tranche must wait for. */
static bool tranche_awaits(const struct runner *r, const struct placement *p, unsigned drive,
                           const struct heal_tally *t) {
  const struct slot_move *m = placement_move(p, t->pool, t->partition);
  const int slot = placement_slot_of(p, t->pool, t->partition, drive);
  if (!m || slot < 0 || !((placement_filling(p, t->pool, t->partition) & t->missing) >> slot & 1))
    return false;
  if (t->not_at_former || MUTANT(EVICT_EARLY)) return false;
  /* With the former drive, no chunk goes out of reach that a new N could still get. */
  const bool hopeless =
      p->resize == RESIZE_GAIN ||
      (p->drives[m->former].status == PLACED_DESTROYED && !rebalance_holds(r, p, m->former));
  return !hopeless || (p->resize && !t->aside);
}

/* Returns whether each moved slot has had all its chunks at some time. Under load, the queues are
 * never all empty at once. */
static bool tranche_is_settled(struct rebalance *b, const struct placement *p) {
  const struct runner *r = b->task.runner;
  const struct state_poll *c = r->poll;
  struct rebalance_partition *parts = b->partitions;
  struct heal_tally t;
  bool all = true;
  for (unsigned part = 0; part < partition_count; part++)
    parts[part] = (struct rebalance_partition){b->tranche == p->tranche ? parts[part].settled : 0};
  b->tranche = p->tranche;
  for (unsigned d = 0; d < c->map->drive_count; d++) {
    struct byte_reader tallies = byte_reader_of(c->drives[d].state.tallies);
    while (state_poll_votes(c, d) && heal_tally_next(&tallies, &t)) {
      if (tranche_awaits(r, p, d, &t)) parts[t.partition].lacking |= 1u << t.pool;
    }
  }
  for (unsigned pool = 0; pool < p->pool_count; pool++) {
    for (unsigned part = 0; p->moves[pool] && part < partition_count; part++) {
      if (!p->moves[pool][part].runs) continue;
      bool arrived = true, heard = true;
      slots_foreach(i, placement_filling(p, pool, part)) {
        const unsigned d = placement_slots(p, pool, part)[i];
        const bool given_up = p->resize == RESIZE_DROP && p->drives[d].status != PLACED_IN;
        arrived = arrived && !p->drives[d].arriving;
        heard = heard && (state_poll_votes(c, d) || given_up);
      }
      if (arrived && heard) parts[part].settled |= ~parts[part].lacking & 1u << pool;
      all = all && parts[part].settled >> pool & 1 && arrived;
    }
  }
  return all;
}

static bool tranche_advance(struct rebalance *b, struct placement *next) {
  const struct runner *r = b->task.runner;
  const struct state_poll *c = r->poll;
  bool changed = false;
  for (unsigned d = 0; d < c->map->drive_count; d++) {
    if (!next->drives[d].arriving || !state_poll_votes(c, d) ||
        c->drives[d].state.arrived < next->tranche)
      continue;
    next->drives[d].arriving = false;
    changed = true;
  }
  if (!tranche_is_settled(b, next)) return changed;
  if (next->resize) {
    copies_end(c->map, next);
    return true;
  }
  for (unsigned pool = 0; pool < next->pool_count; pool++) {
    for (unsigned part = 0; next->moves[pool] && part < partition_count; part++)
      if (next->moves[pool][part].runs)
        next->drives[next->moves[pool][part].former].left = next->tranche;
    free(TAKE(next->moves[pool]));
  }
  return true;
}

/* ---- the next tranche ---- */

struct tranche {
  struct rebalance *b;
  struct placement *next;
  unsigned held[MAP_DRIVES_MAX]; /* slots outside the system pool */
  /* A drive gets slots of one other drive only. It never waits for a second one, which could in
   * turn be waiting for it. */
  struct {
    uint16_t former;
    unsigned slots;
  } gets[MAP_DRIVES_MAX];
};

/* A tranche takes a vote from its partitions for a moment, so it waits for any drive that may come
 * back. */
static bool tranche_may_begin(const struct runner *r, const struct placement *p) {
  const struct state_poll *c = r->poll;
  for (unsigned d = 0; d < c->map->drive_count; d++) {
    const struct placed_drive *placed = &p->drives[d];
    bool ready = state_poll_votes(c, d) ? c->drives[d].state.evicted >= placed->left
                                        : placed->status != PLACED_IN;
    if (r->o->used[d] && !ready) return false;
  }
  return true;
}

static bool tranche_is_safe(const struct tranche *w, unsigned pool, unsigned part,
                            unsigned former) {
  const struct state_poll *c = w->b->task.runner->poll;
  const struct map_pool *mp = &c->map->pools[pool];
  const unsigned quorum = c->o->map->pools[pool].q;
  unsigned others = 0, written_off = 0;
  bool undecided = false;
  for (unsigned i = 0; i < mp->n; i++) {
    unsigned d = placement_slots(w->next, pool, part)[i];
    written_off += state_poll_written_off(c, d);
    if (d == former || !state_poll_votes(c, d)) continue;
    others++;
    undecided = undecided ||
                c->drives[d].state.undecided_ms < c->drives[d].state.wall_ms - UNDECIDED_MS_MAX;
  }
  if (state_poll_votes(c, former)) return others >= MIN(mp->w, mp->n - 1);
  if (w->next->drives[former].status == PLACED_DESTROYED)
    return others >= mp->r || others + written_off == mp->n;
  return others >= quorum && !(w->b->partitions[part].stuck >> pool & 1) &&
         (quorum > mp->d || !undecided);
}

static bool tranche_has_room(const struct tranche *w, unsigned pool, unsigned former, unsigned to) {
  const struct state_poll *c = w->b->task.runner->poll;
  const struct peer_state *state = &c->drives[to].state;
  if (!state_poll_votes(c, to) || state->full || state->index_full) return false;
  if (!w->gets[to].slots) return true;
  uint64_t rows =
      pool != MAP_POOL_SYSTEM && state_poll_votes(c, former) ? c->drives[former].state.rows : 0;
  return w->gets[to].former == former &&
         rows * w->gets[to].slots <=
             MAX(w->b->task.runner->options.tranche_rows, rows / TRANCHE_SHARE) * w->held[former];
}

static bool tranche_add(struct tranche *w, unsigned pool, unsigned part) {
  struct placement *p = w->next;
  unsigned n = p->n[pool];
  uint16_t *slots = p->slots[pool] + (size_t)part * n;
  uint16_t *target = p->target[pool] + (size_t)part * n;
  uint32_t absent = 0;
  if (memcmp(slots, target, n * sizeof *slots) == 0) return false;
  for (unsigned i = 0; i < n; i++)
    absent |= (uint32_t)(p->drives[slots[i]].status != PLACED_IN) << i;
  uint32_t destroyed = 0;
  slots_foreach(i, absent) destroyed |=
      (uint32_t)(p->drives[slots[i]].status == PLACED_DESTROYED && slots[i] != target[i]) << i;
  int slot =
      layout_next_slot(w->b->task.runner->o->map, slots, target, n, destroyed ? destroyed : absent);
  if (slot < 0 || !tranche_has_room(w, pool, slots[slot], target[slot]) ||
      !tranche_is_safe(w, pool, part, slots[slot]))
    return false;
  if (!p->moves[pool]) p->moves[pool] = xcalloc(partition_count, sizeof(struct slot_move));
  p->moves[pool][part] = (struct slot_move){true, (uint8_t)slot, slots[slot]};
  w->gets[target[slot]].former = slots[slot];
  w->gets[target[slot]].slots++;
  p->drives[target[slot]].arriving = true;
  slots[slot] = target[slot];
  return true;
}

static bool tranche_resize(const struct runner *r, struct placement *next) {
  const struct state_poll *c = r->poll;
  enum drive_part parts[MAP_DRIVES_MAX] = {PART_NONE};
  for (unsigned d = 0; d < c->map->drive_count; d++) {
    const struct peer_state *state = &c->drives[d].state;
    const bool takes = !state->full && !state->index_full && state->evicted >= next->drives[d].left;
    if (state_poll_votes(c, d)) parts[d] = takes ? PART_TAKES : PART_VOTES;
  }
  return next->copies && copies_begin(c->map, next, parts);
}

/* A tranche moves the system pool or the others, because these need its list of buckets. */
static bool tranche_begin(struct rebalance *b, struct placement *next) {
  const struct runner *r = b->task.runner;
  struct tranche w = {.b = b, .next = next};
  struct heal_tally t;
  bool any = false, reached = false;
  for (unsigned part = 0; part < partition_count; part++) b->partitions[part].stuck = 0;
  for (unsigned d = 0; d < r->o->map->drive_count; d++) {
    struct byte_reader tallies = byte_reader_of(r->poll->drives[d].state.tallies);
    while (state_poll_votes(r->poll, d) && heal_tally_next(&tallies, &t))
      b->partitions[t.partition].stuck |= (uint32_t)t.aside << t.pool;
  }
  for (unsigned pool = MAP_POOL_SYSTEM + 1; pool < next->pool_count; pool++)
    for (unsigned i = 0; i < partition_count * next->n[pool]; i++)
      w.held[next->slots[pool][i]] += !placement_is_removed(next, pool);
  for (unsigned pool = 0; pool < next->pools_open && !next->moves[MAP_POOL_SYSTEM]; pool++) {
    /* Slots leave absent drives before N changes, and that changes before any object moves. */
    if (pool == MAP_POOL_SYSTEM + 1 && tranche_resize(r, next)) {
      any = true;
      break;
    }
    if (!next->target[pool]) continue;
    for (unsigned part = 0; part < partition_count; part++)
      any = tranche_add(&w, pool, part) || any;
    if (memcmp(next->slots[pool], next->target[pool],
               sizeof(uint16_t) * partition_count * next->n[pool]) != 0)
      continue;
    free(TAKE(next->target[pool]));
    reached = true;
  }
  next->tranche += any;
  return any || reached;
}

bool pool_votes(const struct runner *r, unsigned pool) {
  const struct pool_holders *h = &r->o->holders[pool];
  for (unsigned i = 0; i < h->count; i++)
    if (!state_poll_votes(r->poll, h->drives[i])) return false;
  return true;
}

/* The drives of a new pool may all be new, and then none could copy from the others. */
static bool pool_open_next(const struct runner *r, struct placement *next) {
  unsigned pool = next->pools_open;
  while (pool < next->pool_count && placement_is_removed(next, pool)) pool++;
  if (pool >= next->pool_count || !pool_votes(r, pool)) return false;
  next->pools_open = pool + 1;
  return true;
}

/* ---- the step ---- */

/* With two copies a write needs both drives, so each loop must have heard that the second votes. */
static bool second_copy_must_wait(const struct rebalance *b, const struct placement *p) {
  const struct runner *r = b->task.runner;
  return p->copies && p->n[MAP_POOL_SYSTEM] == 1 && b->last_absent_ms &&
         env_now_ms(r->o->env) - b->last_absent_ms < r->options.epoch_grace_ms;
}

static bool rebalance_step(struct rebalance *b, struct placement *next) {
  const struct runner *r = b->task.runner;
  if (rebalance_statuses(b, next)) return true;
  if (tranche_is_running(next)) return tranche_advance(b, next);
  return tranche_may_begin(r, next) &&
         (pool_open_next(r, next) ||
          (r->pace.bandwidth && !second_copy_must_wait(b, next) && tranche_begin(b, next)));
}

const struct peer *mover_drive(const struct runner *r) {
  for (unsigned d = 0; d < r->o->map->drive_count; d++)
    if (r->o->used[d] && state_poll_votes(r->poll, d)) return r->o->peers[d];
  return nullptr;
}

/* Notes which drives are absent, and returns whether this host may have a step to take. */
static bool rebalance_observe(struct rebalance *b) {
  const struct runner *r = b->task.runner;
  const struct placement *p = r->o->placement;
  const struct peer *first = mover_drive(r);
  bool due = p->copies;
  for (unsigned d = 0; d < r->o->map->drive_count; d++) {
    bool votes = state_poll_votes(r->poll, d);
    uint64_t *since = &b->absent_ms[d];
    if (*since) b->last_absent_ms = env_now_ms(r->o->env);
    if (votes || !r->o->used[d] || p->drives[d].status != PLACED_IN)
      *since = 0;
    else if (!*since)
      *since = env_now_ms(r->o->env);
    due = due || rebalance_is_overdue(b, d) || (votes && p->drives[d].status != PLACED_IN);
    if (p->drives[d].status == PLACED_OUT && !b->said_away[d] && r->o->used[d])
      log_warn("move",
               "%s has been offline for too long, so its data moves to other drives; see `kofn "
               "cluster status`",
               r->o->map->drives[d].name);
    b->said_away[d] = p->drives[d].status == PLACED_OUT;
  }
  for (unsigned i = 0; i < p->pool_count; i++)
    due = due || p->target[i] || p->moves[i] || placement_is_opening(p, i);
  return due && first && first->local;
}

static void rebalance_drop_step(struct task *task) {
  struct rebalance *b = container_of(task, struct rebalance, task);
  placement_free(TAKE(b->next));
}

static bool rebalance_is_due(struct task *task, const struct peer_state *unused) {
  struct rebalance *b = container_of(task, struct rebalance, task);
  struct object_layer *o = task->runner->o;
  const bool has_work = rebalance_observe(b);
  if (task->running || !o->layout_chosen) return false;
  rebalance_drop_step(task);
  /* This host, or its earlier run, may have changed the register and not have learned so. */
  if (o->layout_unsure) o->layout_unsure = b->confirmed = false;
  if (!b->confirmed) return true;
  if (has_work) b->next = layout_next(o->placement);
  return b->next && rebalance_step(b, b->next);
}

static _waits_ struct task_result rebalance_run(struct task *task,
                                                const struct peer_state *unused) {
  struct rebalance *b = container_of(task, struct rebalance, task);
  struct object_layer *o = task->runner->o;
  const int err = b->confirmed ? await_layout_change(o, b->next) : await_layout_confirm(o);
  b->confirmed = err == 0;
  return task_result_of(err);
}

/* A rebalance waits for the heal of a drive that has chunks to get, which is watched by itself.
 * Only its own host can see whether a drive advances in copying rows. */
static uint64_t rebalance_position(const struct task *task, const struct peer_state *unused) {
  const struct state_poll *c = task->runner->poll;
  uint64_t position = 1 + (uint64_t)c->placement->number;
  bool copies_here = false, copies = false;
  if (!layout_slots_left(c->placement)) return 0;
  for (unsigned i = 0; i < task->runner->local_count; i++)
    position += activity_of(task->runner->local[i])->copied_pages;
  for (unsigned d = 0; d < c->map->drive_count; d++) {
    const struct peer_state *s = &c->drives[d].state;
    if (!c->drives[d].heard) continue;
    if ((s->vote_state != VOTE_STATE_VOTING && c->o->used[d]) ||
        (c->placement->drives[d].arriving && s->arrived < c->placement->tranche)) {
      copies = true;
      copies_here |= c->o->peers[d]->local;
    }
    position += (uint64_t)s->arrived + s->evicted;
    if (s->vote_state != VOTE_STATE_VOTING || s->evicted < c->placement->drives[d].left)
      position += s->rows;
    struct byte_reader r = byte_reader_of(s->tallies);
    for (struct heal_tally t; heal_tally_next(&r, &t);) {
      if (t.aside || t.pool >= c->placement->pool_count) continue;
      const int slot = placement_slot_of(c->placement, t.pool, t.partition, d);
      if (slot >= 0 && t.missing >> slot & 1) return task->standstill.position + 1;
    }
  }
  return copies && !copies_here ? task->standstill.position + 1 : position;
}

const struct task_type task_rebalance = {.name = "rebalance",
                                         .scope = TASK_OF_HOST,
                                         .size = sizeof(struct rebalance),
                                         .size_per_partition = sizeof(struct rebalance_partition),
                                         .is_due = rebalance_is_due,
                                         .run = rebalance_run,
                                         .position = rebalance_position,
                                         .work = KIND_REBALANCE,
                                         .close = rebalance_drop_step};
