/* task.c: see task.h. */
#include <errno.h>
#include <stdlib.h>

#include "config/base/log.h"
#include "storage/maintain/task/round.h"

/* The pause doubles from the first to the last, so that a host that has just started
 * looks again soon. */
#define TICK_MS_FIRST 125u
#define TICK_MS_MAX 2000u
/* Beyond this the pauses grow with the drives, so that a host's calls in a second do not. */
#define TICK_DRIVES 128u
#define BACKOFF_TIMES 4
#define BACKOFF_MS_MAX 60000u

unsigned local_slot(const struct local_drive *local, unsigned pool, unsigned partition) {
  const struct placement *p = local->runner->o->placement;
  int slot = placement_slot_of(p, pool, partition, local->peer->drive);
  return slot < 0 || placement_leaving(p, pool) >> slot & 1 ? WORK_NO_SLOT : (unsigned)slot;
}

/* ---- tasks ---- */

static void tasks_free(struct list *tasks) {
  while (!list_empty(tasks)) {
    struct task *t = container_of(list_pop_front(tasks), struct task, link);
    if (t->type->close) t->type->close(t);
    free(t);
  }
}

/* Makes the tasks of a drive, or without one those of the host. Returns false without memory. */
static bool tasks_make(struct list *tasks, struct runner *r, struct local_drive *local) {
  list_init(tasks);
  for (const struct task_type *const *type = r->types; *type; type++) {
    if (((*type)->scope == TASK_OF_HOST) != !local) continue;
    struct task *t = calloc(1, (*type)->size + partition_count * (*type)->size_per_partition);
    if (!t) {
      tasks_free(tasks);
      return false;
    }
    *t = (struct task){.type = *type, .runner = r, .local = local};
    list_push_back(tasks, &t->link);
    if (t->type->open) t->type->open(t);
  }
  return true;
}

struct task *task_of(const struct local_drive *local, const struct task_type *type) {
  struct list *it = local->tasks.next;
  while (container_of(it, struct task, link)->type != type) it = it->next;
  return container_of(it, struct task, link);
}

static bool task_may_run(const struct task *t, const struct peer_state *state) {
  const bool votes = state->vote_state == VOTE_STATE_VOTING && state->level >= LEVEL_REPAIR;
  list_foreach(it, &t->local->tasks) {
    const struct task *other = container_of(it, struct task, link);
    const bool counts = other == t || (other->type->exclusive && t->type->exclusive);
    if (counts && (other->running || env_now_ms(t->runner->o->env) < other->rests_until_ms))
      return false;
  }
  return votes || t->type->scope == TASK_OF_DRIVE;
}

/* `state` is that of the tasks' drive, or NULL for the host's tasks. */
static void tasks_consider(const struct list *tasks, const struct peer_state *state) {
  list_foreach(it, tasks) {
    struct task *t = container_of(it, struct task, link);
    if (!state || task_may_run(t, state)) t->type->consider(t, state);
  }
}

void task_begin(struct task *t) {
  t->running = true;
  t->began_ms = env_now_ms(t->runner->o->env);
  t->runner->running++;
}

void task_end(struct task *t, struct task_result result, uint64_t rest_ms) {
  struct runner *r = t->runner;
  const uint64_t now = env_now_ms(r->o->env);
  if (result.error && !r->stopping)
    log_debug("maintain", "%s of %s has changed %llu and failed %llu times, last with: %s",
              t->type->name, t->local ? t->local->name : "this host",
              (unsigned long long)result.changed, (unsigned long long)result.failed, result.error);
  if (!result.changed && t->type->backs_off)
    rest_ms = MAX(rest_ms, MIN((now - t->began_ms) * BACKOFF_TIMES, BACKOFF_MS_MAX));
  t->rests_until_ms = now + rest_ms;
  t->last = result;
  t->runs_ended++;
  t->running = false;
  r->running--;
  if ((result.changed && !rest_ms) || r->stopping) runner_wake(r);
}

/* ---- the runner ---- */

static uint64_t runner_pause_ms(const struct runner *r) {
  const unsigned drives = r->o->map->drive_count;
  if (drives <= TICK_DRIVES || r->stopping) return r->woken ? 0 : r->tick_ms;
  return (r->woken ? TICK_MS_FIRST / 4 : r->tick_ms) * drives / TICK_DRIVES;
}

/* Adds the local drives that the map has gained. Without memory it goes on at the next tick. */
static void runner_find_drives(struct runner *r) {
  for (; r->drives_seen < r->o->map->drive_count; r->drives_seen++) {
    if (!r->o->peers[r->drives_seen]->local) continue;
    struct local_drive *local = malloc(sizeof *local);
    if (!local || !tasks_make(&local->tasks, r, local)) {
      free(local);
      return;
    }
    local->runner = r;
    local->peer = r->o->peers[r->drives_seen];
    r->local[r->local_count++] = local;
  }
}

static void runner_polled(void *arg, struct state_poll *c) {
  struct runner *r = arg;
  /* Keep the operator's bandwidth limit while no local drive answers. */
  uint64_t bandwidth = r->pace.bandwidth;
  state_poll_close(r->poll);
  r->poll = c;
  r->polling = false;
  for (unsigned d = 0; d < c->map->drive_count; d++) {
    if (!c->drives[d].heard) continue;
    const struct peer_state *state = &c->drives[d].state;
    pace_heard(r, d, state->client_ops);
    if (r->o->peers[d]->local && state->bandwidth != BANDWIDTH_UNSET) bandwidth = state->bandwidth;
  }
  pace_set(r, bandwidth);
  if (r->tranche_seen != c->placement->tranche) r->tranche_seen_ms = env_now_ms(r->o->env);
  r->tranche_seen = c->placement->tranche;
  r->woken = r->woken || c->placement != r->o->placement;
  /* After a wake, this poll may be older than the change that has caused it. */
  bool acts = !r->woken && !r->stopping && object_layer_level(r->o) >= LEVEL_REPAIR;
  for (unsigned i = 0; acts && i < r->local_count; i++) {
    struct local_drive *local = r->local[i];
    const struct polled_drive *d = &c->drives[local->peer->drive];
    local->name = r->o->map->drives[local->peer->drive].name;
    if (d->heard) tasks_consider(&local->tasks, &d->state);
  }
  if (acts) tasks_consider(&r->tasks, NULL);
  if (r->layout_seen != c->placement->number) r->tick_ms = TICK_MS_FIRST;
  r->layout_seen = c->placement->number;
  bool moving = false;
  for (unsigned i = 0; i < c->map->pool_count; i++) moving = moving || c->placement->moves[i];
  env_timer_start(r->o->env, &r->tick, runner_pause_ms(r));
  r->tick_ms = MIN(r->tick_ms + r->tick_ms / (moving ? 8 : 1), TICK_MS_MAX);
}

static void runner_free(struct runner *r) {
  void (*cb)(void *arg) = r->stopped;
  void *arg = r->stopped_arg;
  env_timer_stop(r->o->env, &r->pace.timer);
  for (unsigned i = 0; i < r->local_count; i++) {
    tasks_free(&r->local[i]->tasks);
    free(r->local[i]);
  }
  tasks_free(&r->tasks);
  state_poll_close(r->poll);
  r->o->running--;
  free(r);
  cb(arg);
}

static void runner_tick(struct env_timer *t) {
  struct runner *r = container_of(t, struct runner, tick);
  r->woken = false;
  if (r->stopping) {
    if (r->running == 0) runner_free(r);
    return;
  }
  runner_find_drives(r);
  r->polling = state_poll_start(r->o, POLL_PROBING, runner_polled, r) == 0;
  if (!r->polling) env_timer_start(r->o->env, &r->tick, TICK_MS_MAX);
}

void runner_wake(struct runner *r) {
  bool due = r->woken && runner_pause_ms(r) > 0; /* Do not delay a poll that is already set. */
  r->woken = true;
  if (!r->polling && !due) env_timer_start(r->o->env, &r->tick, runner_pause_ms(r));
}

int runner_start(struct object_layer *o, const struct runner_options *options,
                 const struct task_type *const *types, struct runner **ret_runner) {
  struct runner *r = calloc(1, sizeof *r);
  if (r) r->types = types;
  if (!r || !tasks_make(&r->tasks, r, NULL)) {
    free(r);
    return -ENOMEM;
  }
  r->o = o;
  r->options = *options;
  r->tick.fire = runner_tick;
  r->tick_ms = TICK_MS_FIRST;
  list_init(&r->rounds);
  list_init(&r->row_heals);
  pace_open(r);
  o->running++;
  runner_wake(r);
  *ret_runner = r;
  return 0;
}

uint64_t runner_bandwidth(const struct runner *r) {
  return r->pace.bandwidth;
}

void runner_stop(struct runner *r, void (*cb)(void *arg), void *arg) {
  r->stopping = true;
  r->stopped = cb;
  r->stopped_arg = arg;
  list_foreach(it, &r->rounds) round_cancel(container_of(it, struct round, link));
  for (const struct task_type *const *type = r->types; *type; type++)
    if ((*type)->cancel) (*type)->cancel(r);
  pace_set(r, r->pace.bandwidth);
  runner_wake(r);
}
