/* fiber.c: see fiber.h.
 *
 * Each fiber has one timer, which serves for its timeout and for waking it. Every wait is a loop
 * around `suspend` that checks its own condition, so an early wake-up does no harm. */
#include "storage/fiber/fiber.h"

#include "config/base/invariant.h"
#include "storage/fiber/stack.h"
#include "storage/object/origin.h"

struct fiber {
  struct env *env;
  struct fiber_group *group;
  struct list env_link, group_link, cond_link;
  struct env_timer timer;
  const char *name, *waits_in;
  uint64_t suspended_ms;
  bool cancelled, shielded, background;
  struct stack *stack;
};

static thread_local struct fiber *running;

/* The compiler must neither inline these two nor reuse a result from before a wait. */
__attribute__((noinline)) static struct fiber **running_slot(void) {
  __asm__ volatile("" ::: "memory");
  return &running;
}

__attribute__((noinline)) int *fiber_errno(void) {
  __asm__ volatile("" ::: "memory");
  return __errno_location();
}

static struct fiber *self(void) {
  struct fiber *running_fiber = *running_slot();
  INVARIANT(running_fiber);
  return running_fiber;
}

/* Initialises a list that is still zero. */
static struct list *lazy(struct list *head) {
  if (!head->next) list_init(head);
  return head;
}

/* ---- starting and ending ---- */

static void fiber_free(struct fiber *f) {
  if (f->group) {
    list_remove(&f->group_link);
    f->group->count--;
    fiber_cond_broadcast(&f->group->member_ended);
  }
  list_remove(&f->env_link);
  f->env->fibers.count--;
  free(f);
}

static void fiber_resume(struct env_timer *timer) {
  struct fiber *f = container_of(timer, struct fiber, timer), *caller = *running_slot();
  f->waits_in = nullptr;
  *running_slot() = f;
  const bool outer = origin_set_background(f->background);
  const bool ended = stack_enter(f->stack);
  f->background = origin_set_background(outer);
  *running_slot() = caller;
  if (ended) fiber_free(f);
}

static int fiber_launch(struct env *env, struct fiber_group *group, const char *name, fiber_fn *fn,
                        void *arg, bool cancelled) {
  struct stack *stack = stack_new(fn, arg);
  if (!stack) return ERR_SLOW_DOWN;
  struct fiber *f = xcalloc(1, sizeof *f);
  *f = (struct fiber){
      env, group, .timer.fire = fiber_resume, .name = name, .cancelled = cancelled, .stack = stack};
  f->background = origin_is_background();
  list_push_back(lazy(&env->fibers.all), &f->env_link);
  env->fibers.count++;
  if (group) {
    list_push_back(lazy(&group->members), &f->group_link);
    group->count++;
  }
  fiber_resume(&f->timer);
  return 0;
}

int fiber_start(struct env *env, struct fiber_group *group, const char *name, fiber_fn *fn,
                void *arg) {
  return fiber_launch(env, group, name, fn, arg, env->fibers.stopping);
}

struct env *fiber_env(void) {
  return self()->env;
}

void fibers_describe(struct env *env, void (*each)(void *arg, const struct fiber_info *info),
                     void *arg) {
  list_foreach(it, lazy(&env->fibers.all)) {
    const struct fiber *f = container_of(it, struct fiber, env_link);
    const uint64_t waited_ms = f->waits_in ? env_now_ms(env) - f->suspended_ms : 0;
    each(arg, &(struct fiber_info){f->name, f->waits_in, waited_ms, f->cancelled});
  }
}

/* ---- waiting ---- */

static uint64_t deadline_after(uint64_t delay_ms) {
  uint64_t due_ms;
  return ckd_add(&due_ms, env_now_ms(fiber_env()), delay_ms) ? FIBER_FOREVER : due_ms;
}

/* Returns whether the deadline has come. */
static _waits_ bool suspend(const char *waits_in, uint64_t due_ms) {
  struct fiber *f = self();
  f->waits_in = waits_in;
  f->suspended_ms = env_now_ms(f->env);
  if (due_ms != FIBER_FOREVER)
    env_timer_start(f->env, &f->timer, due_ms - MIN(due_ms, f->suspended_ms));
  stack_leave(f->stack);
  return env_now_ms(f->env) >= due_ms;
}

static void wake(struct fiber *f) {
  if (f->waits_in) env_timer_start(f->env, &f->timer, 0);
}

void fiber_done(void *wait, int err) {
  struct fiber_wait *w = wait;
  INVARIANT(!w->done);
  w->done = true;
  w->err = err;
  if (w->fiber) wake(w->fiber);
}

_waits_ int fiber_await(struct fiber_wait *wait, int start_err) {
  if (start_err < 0) return start_err;
  const uint64_t due_ms = wait->timeout_ms ? deadline_after(wait->timeout_ms) : FIBER_FOREVER;
  wait->fiber = self();
  for (bool late = false; !wait->done;) {
    if (wait->cancel && (late || fiber_cancelled()))
      TAKE(wait->cancel)(wait->op);
    else
      late = suspend(wait->function, wait->cancel ? due_ms : FIBER_FOREVER);
  }
  return wait->err;
}

_waits_ int fiber_sleep(uint64_t delay_ms) {
  const uint64_t due_ms = deadline_after(delay_ms);
  while (!fiber_cancelled() && !suspend(__func__, due_ms)) continue;
  return fiber_cancelled() ? ERR_CANCELLED : 0;
}

_waits_ int fiber_cond_wait(struct fiber_cond *cond, uint64_t timeout_ms) {
  const uint64_t due_ms = deadline_after(timeout_ms);
  struct list *link = &self()->cond_link;
  list_push_back(lazy(&cond->waiters), link);
  while (list_linked(link) && !fiber_cancelled() && !suspend(__func__, due_ms)) continue;
  const int err = list_linked(link) ? ERR_TIMEOUT : 0;
  list_remove(link);
  return fiber_cancelled() ? ERR_CANCELLED : err;
}

void fiber_cond_broadcast(struct fiber_cond *cond) {
  for (struct list *link; (link = list_pop_front(lazy(&cond->waiters)));)
    wake(container_of(link, struct fiber, cond_link));
}

/* ---- cancellation ---- */

static void cancel(struct fiber *f) {
  if (!f->cancelled) wake(f);
  f->cancelled = true;
}

void fiber_group_cancel(struct fiber_group *group) {
  list_foreach(it, lazy(&group->members)) cancel(container_of(it, struct fiber, group_link));
}

void fibers_stop(struct env *env) {
  env->fibers.stopping = true;
  list_foreach(it, lazy(&env->fibers.all)) cancel(container_of(it, struct fiber, env_link));
}

bool fiber_cancelled(void) {
  return self()->cancelled && !self()->shielded;
}

bool fiber_shield(bool up) {
  const bool was = self()->shielded;
  self()->shielded = up;
  return was;
}

/* ---- children ---- */

static _waits_ void group_wait_below(struct fiber_group *group, unsigned count) {
  while (group->count >= count) {
    if (fiber_cancelled()) fiber_group_cancel(group);
    list_push_back(lazy(&group->member_ended.waiters), &self()->cond_link);
    suspend("fiber_join", FIBER_FOREVER);
    list_remove(&self()->cond_link);
  }
}

_waits_ void fiber_spawn(struct fiber_group *group, unsigned width, fiber_fn *fn, void *arg) {
  group_wait_below(group, MAX(width, 1u));
  if (fiber_launch(fiber_env(), group, self()->name, fn, arg, fiber_cancelled()) < 0) fn(arg);
}

_waits_ void fiber_join(struct fiber_group *group) {
  group_wait_below(group, 1);
}

struct for_each {
  int (*fn)(void *arg, size_t i);
  void *arg;
  size_t count, next;
  int err;
};

static _waits_ void for_each_worker(void *arg) {
  struct for_each *e = arg;
  while (e->next < e->count && e->err == 0) {
    const int err = fiber_cancelled() ? ERR_CANCELLED : e->fn(e->arg, e->next++);
    if (e->err == 0 && err < 0) e->err = err;
  }
}

_waits_ int fiber_for_each(size_t count, unsigned width, int (*fn)(void *arg, size_t i),
                           void *arg) {
  struct for_each e = {fn, arg, count};
  struct fiber_group workers = {0};
  while (workers.count < MAX(width, 1u) && e.next < count && e.err == 0)
    fiber_spawn(&workers, width, for_each_worker, &e);
  fiber_join(&workers);
  return e.err;
}
