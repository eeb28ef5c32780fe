/* task.c: see task.h. */
#include "storage/maintain/task/task.h"

#include "config/base/log.h"
#include "storage/maintain/task/activity.h"
#include "storage/object/origin.h"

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

bool tranche_is_running(const struct placement *p) {
  for (unsigned pool = 0; pool < p->pool_count; pool++)
    if (p->moves[pool]) return true;
  return false;
}

/* ---- tasks ---- */

static void tasks_free(struct list *tasks) {
  while (!list_empty(tasks)) {
    struct task *t = container_of(list_pop_front(tasks), struct task, link);
    if (t->type->close) t->type->close(t);
    free(t);
  }
}

/* Makes the tasks of a drive, or without one those of the host. */
static void tasks_make(struct list *tasks, struct runner *r, struct local_drive *local) {
  list_init(tasks);
  for (const struct task_type *const *type = r->types; *type; type++) {
    if (((*type)->scope == TASK_OF_HOST) != !local) continue;
    struct task *t = xcalloc(1, (*type)->size + partition_count * (*type)->size_per_partition);
    *t = (struct task){.type = *type, .runner = r, .local = local};
    list_push_back(tasks, &t->link);
    if (t->type->open) t->type->open(t);
  }
}

struct task *task_of(const struct local_drive *local, const struct task_type *type) {
  struct list *it = local->tasks.next;
  while (container_of(it, struct task, link)->type != type) it = it->next;
  return container_of(it, struct task, link);
}

static bool task_may_run(const struct task *t, const struct peer_state *state) {
  list_foreach(it, &t->local->tasks) {
    const struct task *other = container_of(it, struct task, link);
    const bool counts = other == t || (other->type->exclusive && t->type->exclusive);
    if (counts && (other->running || env_now_ms(t->runner->o->env) < other->rests_until_ms))
      return false;
  }
  return state->vote_state == VOTE_STATE_VOTING || t->type->scope == TASK_OF_DRIVE;
}

static const struct peer_state *task_drive_state(const struct task *t) {
  return t->local ? &t->runner->poll->drives[t->local->peer->drive].state : nullptr;
}

static _waits_ void task_run(void *arg) {
  struct task *t = arg;
  struct runner *r = t->runner;
  t->running = true;
  t->began_ms = env_now_ms(r->o->env);
  struct task_result result = t->type->run(t, task_drive_state(t));
  const uint64_t now = env_now_ms(r->o->env);
  if (result.error && !fiber_cancelled())
    log_debug("maintain", "%s of %s has changed %llu items and failed %llu times, last error: %s",
              t->type->name, t->local ? t->local->name : "this host",
              (unsigned long long)result.changed, (unsigned long long)result.failed, result.error);
  if (!result.changed && t->type->backs_off)
    result.rest_ms = MAX(result.rest_ms, MIN((now - t->began_ms) * BACKOFF_TIMES, BACKOFF_MS_MAX));
  t->rests_until_ms = now + result.rest_ms;
  t->last = result;
  t->runs_ended++;
  t->running = false;
  if (result.changed && !result.rest_ms) runner_wake(r);
}

/* A run that gets no stack is left to a later poll. */
static void tasks_start_due(const struct list *tasks) {
  list_foreach(it, tasks) {
    struct task *t = container_of(it, struct task, link);
    const struct peer_state *state = task_drive_state(t);
    if ((!state || task_may_run(t, state)) && t->type->is_due(t, state) && !t->running)
      (void)!fiber_start(t->runner->o->env, &t->runner->runs, t->type->name, task_run, t);
  }
}

/* ---- the runner ---- */

/* Adds the local drives that the map has gained. */
static void runner_find_drives(struct runner *r) {
  for (; r->drives_seen < r->o->map->drive_count; r->drives_seen++) {
    if (!r->o->peers[r->drives_seen]->local) continue;
    struct drive_activity *activity = xcalloc(1, sizeof *activity);
    struct local_drive *local = r->local[r->local_count++] = &activity->local;
    *local = (struct local_drive){r, r->o->peers[r->drives_seen]};
    tasks_make(&local->tasks, r, local);
  }
}

static _waits_ void runner_poll(struct runner *r) {
  struct state_poll *c = state_poll_take(r->o, POLL_PROBING);
  /* Keep the operator's bandwidth limit while no local drive answers. */
  uint64_t bandwidth = r->pace.bandwidth;
  state_poll_close(r->poll);
  r->poll = c;
  for (unsigned d = 0; d < c->map->drive_count; d++) {
    if (!c->drives[d].heard) continue;
    const struct peer_state *state = &c->drives[d].state;
    share_heard(r, d, state->client_ms);
    if (r->o->peers[d]->local && state->bandwidth != BANDWIDTH_UNSET) bandwidth = state->bandwidth;
  }
  pace_set(r, bandwidth);
  if (r->tranche_seen != c->placement->tranche) r->tranche_seen_ms = env_now_ms(r->o->env);
  r->tranche_seen = c->placement->tranche;
  r->woken = r->woken || c->placement != r->o->placement;
  if (r->layout_seen != c->placement->number) r->tick_ms = TICK_MS_FIRST;
  r->layout_seen = c->placement->number;
}

static void runner_start_tasks(struct runner *r) {
  for (unsigned i = 0; i < r->local_count; i++) {
    struct local_drive *local = r->local[i];
    local->name = r->o->map->drives[local->peer->drive].name;
    if (r->poll->drives[local->peer->drive].heard) tasks_start_due(&local->tasks);
  }
  tasks_start_due(&r->tasks);
  progress_observe(r);
}

/* Waits until the next poll is due. Returns false when the loop stops. */
static _waits_ bool runner_pause(struct runner *r) {
  const unsigned drives = MAX(r->o->map->drive_count, TICK_DRIVES);
  if (!r->woken) fiber_cond_wait(&r->wakeup, r->tick_ms * drives / TICK_DRIVES);
  if (r->woken) fiber_sleep(drives > TICK_DRIVES ? TICK_MS_FIRST / 4 * drives / TICK_DRIVES : 0);
  r->woken = false;
  if (r->poll) r->tick_ms += r->tick_ms / (tranche_is_running(r->poll->placement) ? 8 : 1);
  r->tick_ms = MIN(r->tick_ms, TICK_MS_MAX);
  return !fiber_cancelled();
}

static _waits_ void runner_main(void *arg) {
  origin_set_background(true);
  _cleanup_free_ struct runner *r = arg;
  tasks_make(&r->tasks, r, nullptr);
  while (runner_pause(r)) {
    runner_find_drives(r);
    runner_poll(r);
    /* After a wake, this poll may be older than the change that has caused it. */
    if (!r->woken && !fiber_cancelled()) runner_start_tasks(r);
  }
  fiber_join(&r->runs);
  env_timer_stop(r->o->env, &r->pace.timer);
  env_timer_stop(r->o->env, &r->share.timer);
  for (unsigned i = 0; i < r->local_count; i++) {
    tasks_free(&r->local[i]->tasks);
    free(activity_of(r->local[i]));
  }
  tasks_free(&r->tasks);
  state_poll_close(r->poll);
}

void runner_wake(struct runner *r) {
  r->woken = true;
  fiber_cond_broadcast(&r->wakeup);
}

int runner_start(struct object_layer *o, const struct runner_options *options,
                 const struct task_type *const *types, struct runner **ret_runner) {
  _cleanup_free_ struct runner *r = xcalloc(1, sizeof *r);
  *r = (struct runner){o, *options, .types = types, .woken = true, .tick_ms = TICK_MS_FIRST};
  list_init(&r->row_heals);
  pace_open(r);
  share_open(r);
  const int err = fiber_start(o->env, nullptr, "maintenance", runner_main, r);
  if (err == 0) *ret_runner = TAKE(r);
  return err;
}

uint64_t runner_bandwidth(const struct runner *r) {
  return r->pace.bandwidth;
}
