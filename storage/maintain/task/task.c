/* task.c: takes the census and starts the tasks that are due (see repair.h). */
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "storage/maintain/task/task.h"

/* The pause doubles from the first to the last, so that a host that has just started
 * looks again soon. */
#define TICK_MS_FIRST 125u
#define TICK_MS_MAX 2000u
/* Beyond this the pauses grow with the drives, so that a host's calls in a second do not. */
#define TICK_DRIVES 128u

static uint64_t repair_pause_ms(const struct repair *r) {
  const unsigned drives = r->o->map->drive_count;
  if (drives <= TICK_DRIVES || r->stopping) return r->woken ? 0 : r->tick_ms;
  return (r->woken ? TICK_MS_FIRST / 4 : r->tick_ms) * drives / TICK_DRIVES;
}

unsigned own_slot(const struct own *own, unsigned pool, unsigned partition) {
  const struct placement *p = own->repair->o->placement;
  int slot = placement_slot_of(p, pool, partition, own->peer->drive);
  return slot < 0 || placement_leaving(p, pool) >> slot & 1 ? WORK_NO_SLOT : (unsigned)slot;
}

/* Takes on the drives that the map has gained. Without memory it goes on at the next tick. */
static void repair_find_own(struct repair *r) {
  const struct cluster_map *map = r->o->map;
  for (; r->drives_seen < map->drive_count; r->drives_seen++) {
    if (!r->o->peers[r->drives_seen]->local) continue;
    struct own *own = malloc(sizeof *own);
    if (!own) return;
    *own = (struct own){.repair = r, .peer = r->o->peers[r->drives_seen]};
    r->own[r->own_count++] = own;
  }
}

static void own_consider(struct own *own, const struct peer_state *state) {
  static void (*const consider[TASKS])(struct own *, const struct peer_state *) = {
      [TASK_SYNC] = sync_consider,       [TASK_HEAL] = heal_consider,
      [TASK_SCRUB] = scrub_consider,     [TASK_PURGE] = purge_consider,
      [TASK_BUCKETS] = buckets_consider,
  };
  bool member = state->standing == STANDING_VOTES && state->level >= LEVEL_REPAIR;
  uint64_t now = env_now_ms(own->repair->o->env);
  own->name = own->repair->o->map->drives[own->peer->drive].name;
  for (enum task t = 0; t < TASKS; t++)
    if (consider[t] && (member || t == TASK_SYNC) && !own->runs[t] && now >= own->rests_until_ms[t])
      consider[t](own, state);
}

static void repair_counted(void *arg, struct census *c) {
  struct repair *r = arg;
  uint64_t bandwidth = r->pace.bandwidth; /* An order holds while no own drive answers. */
  census_close(r->census);
  r->census = c;
  r->counting = false;
  for (unsigned d = 0; d < c->map->drive_count; d++) {
    if (!c->drives[d].heard) continue;
    const struct peer_state *state = &c->drives[d].state;
    pace_heard(r, d, state->client_ops);
    if (r->o->peers[d]->local && state->bandwidth != BANDWIDTH_UNSET) bandwidth = state->bandwidth;
  }
  pace_set(r, bandwidth);
  if (r->wave_seen != c->placement->wave) r->wave_seen_ms = env_now_ms(r->o->env);
  r->wave_seen = c->placement->wave;
  r->woken = r->woken || c->placement != r->o->placement;
  /* After a wake, this census may be older than the change that has caused it. */
  bool acts = !r->woken && !r->stopping && object_layer_level(r->o) >= LEVEL_REPAIR;
  for (unsigned i = 0; acts && i < r->own_count; i++) {
    const struct census_drive *d = &c->drives[r->own[i]->peer->drive];
    if (d->heard) own_consider(r->own[i], &d->state);
  }
  if (acts) mover_consider(r);
  if (acts) relocations_consider(r);
  if (r->layout_seen != c->placement->number) r->tick_ms = TICK_MS_FIRST;
  r->layout_seen = c->placement->number;
  bool moving = false;
  for (unsigned i = 0; i < c->map->pool_count; i++) moving = moving || c->placement->moves[i];
  env_timer_start(r->o->env, &r->tick, repair_pause_ms(r));
  r->tick_ms = MIN(r->tick_ms + r->tick_ms / (moving ? 8 : 1), TICK_MS_MAX);
}

static void repair_free(struct repair *r) {
  void (*cb)(void *arg) = r->stopped;
  void *arg = r->stopped_arg;
  env_timer_stop(r->o->env, &r->pace.timer);
  for (unsigned i = 0; i < r->own_count; i++) {
    byte_writer_free(&r->own[i]->scrub_pools.sorted);
    free(r->own[i]);
  }
  census_close(r->census);
  r->o->running--;
  free(r);
  cb(arg);
}

static void repair_tick(struct env_timer *t) {
  struct repair *r = container_of(t, struct repair, tick);
  r->woken = false;
  if (r->stopping) {
    if (r->tasks == 0) repair_free(r);
    return;
  }
  repair_find_own(r);
  r->counting = census_start(r->o, CENSUS_PROBING, repair_counted, r) == 0;
  if (!r->counting) env_timer_start(r->o->env, &r->tick, TICK_MS_MAX);
}

void repair_wake(struct repair *r) {
  bool due = r->woken && repair_pause_ms(r) > 0; /* A second wake must not put it off. */
  r->woken = true;
  if (!r->counting && !due) env_timer_start(r->o->env, &r->tick, repair_pause_ms(r));
}

int repair_start(struct object_layer *o, const struct repair_options *options,
                 struct repair **ret_repair) {
  struct repair *r = calloc(1, sizeof *r + partition_count * sizeof *r->mover.partitions);
  if (!r) return -ENOMEM;
  r->o = o;
  r->mover.partitions = (struct mover_partition *)(r + 1);
  r->options = *options;
  r->tick.fire = repair_tick;
  r->tick_ms = TICK_MS_FIRST;
  list_init(&r->rounds);
  list_init(&r->mends);
  list_init(&r->relocations.all);
  pace_open(r);
  o->running++;
  repair_wake(r);
  *ret_repair = r;
  return 0;
}

uint64_t repair_bandwidth(const struct repair *r) {
  return r->pace.bandwidth;
}

void repair_stop(struct repair *r, void (*cb)(void *arg), void *arg) {
  r->stopping = true;
  r->stopped = cb;
  r->stopped_arg = arg;
  list_foreach(it, &r->rounds) round_cancel(container_of(it, struct round, link));
  mends_cancel(r);
  pace_set(r, r->pace.bandwidth);
  repair_wake(r);
}
