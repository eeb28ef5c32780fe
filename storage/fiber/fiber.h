/* fiber.h: stackful coroutines on an event loop, for work that is a sequence of steps.
 *
 * A fiber runs until it waits. A callback only records its result, and a timer of the fiber's env
 * resumes the fiber afterwards, so the simulator decides the order. Fibers of one loop never run
 * at the same time and need no locks. But everything else runs during a wait: hold a reference to
 * what you took from a cache or a list before it, or look that up again.
 *
 * Cancellation is cooperative and permanent. It cancels the awaited operation where that is
 * possible, and sleeps and iterators end at once from then on. The fiber then returns normally. */
#ifndef KOFN_STORAGE_FIBER_FIBER_H
#define KOFN_STORAGE_FIBER_FIBER_H

#include <errno.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "storage/object/env.h"

/* Marks the declaration and the definition of a function that can wait. Only such a function may
 * call another; tests/tidy checks that. */
#define _waits_

/* A loop can change its thread during a wait (storage/loop/standby.h). With libc's definition, the
 * compiler would go on using the address of the first thread's errno. */
int *fiber_errno(void);
#undef errno
#define errno (*fiber_errno())

#define FIBERS_MAX 8192 /* in one process; each takes two of its 65,530 mappings */
#define FIBER_FOREVER UINT64_MAX

struct fiber;
typedef void fiber_fn(void *arg);

/* A condition variable. All zero is valid. */
struct fiber_cond {
  struct list waiters;
};

/* Fibers that are cancelled and joined together. All zero is valid. It must outlive its members. */
struct fiber_group {
  struct list members;
  unsigned count;
  struct fiber_cond member_ended;
};

/* ---- for callbacks and fibers alike ---- */

/* Runs `fn` in a new fiber, and returns when that first waits or ends. So `arg` may be a temporary
 * if `fn` copies it first. `group` may be NULL, and `name` must outlive the fiber. The error is
 * ERR_SLOW_DOWN if there is no stack. */
_must_check_ int fiber_start(struct env *env, struct fiber_group *group, const char *name,
                             fiber_fn *fn, void *arg);
/* Cancels the present members, and does not wait for them. */
void fiber_group_cancel(struct fiber_group *group);
/* Cancels all fibers of a loop, also future ones. Its owner runs it until fibers.count is 0. */
void fibers_stop(struct env *env);
/* Wakes the fibers that wait now. The condition variable may be freed afterwards. */
void fiber_cond_broadcast(struct fiber_cond *cond);

struct fiber_info {
  const char *name, *waits_in; /* The second is NULL for a fiber that is running. */
  uint64_t waited_ms;
  bool cancelled;
};
/* Reports each fiber of a loop, because a core dump does not show them. */
void fibers_describe(struct env *env, void (*each)(void *arg, const struct fiber_info *info),
                     void *arg);

/* ---- inside a fiber ---- */

struct env *fiber_env(void);
bool fiber_cancelled(void);
/* While the shield is up the fiber does not notice a cancellation, so that it can clean up. Returns
 * the previous state, for the caller to restore. */
bool fiber_shield(bool up);

/* Returns 0 or ERR_CANCELLED. A delay of 0 lets the loop run one turn. */
_waits_ int fiber_sleep(uint64_t delay_ms);
/* Returns 0 after a broadcast, ERR_TIMEOUT or ERR_CANCELLED. */
_waits_ int fiber_cond_wait(struct fiber_cond *cond, uint64_t timeout_ms);

/* Waits until the group has fewer than `width` members, and starts one as fiber_start does. If
 * there is no stack, it calls `fn` itself, so `fn` must end without the caller's help. The child
 * of a cancelled fiber starts cancelled. */
_waits_ void fiber_spawn(struct fiber_group *group, unsigned width, fiber_fn *fn, void *arg);
/* Waits until the group is empty. A cancellation of the caller passes on to the members. */
_waits_ void fiber_join(struct fiber_group *group);
/* Calls `fn` for 0 to count-1, `width` at a time. After an error or a cancellation it starts no
 * more. It waits for all that have started, and returns the first error. */
_waits_ int fiber_for_each(size_t count, unsigned width, int (*fn)(void *arg, size_t i), void *arg);

/* ---- waiting for an operation that has a callback ----
 *
 *   struct fiber_wait wait = FIBER_WAIT(NULL);
 *   return fiber_await(&wait, upload_abort_start(..., fiber_done, &wait)); */

struct fiber_wait {
  const char *function;
  void *result; /* where the callback copies its result */
  /* If set, cancel(op) is called once, when the fiber is cancelled or timeout_ms (0: no limit) is
   * over. The fiber still waits for the callback. */
  void (*cancel)(void *op);
  void *op;
  uint64_t timeout_ms;
  /* The rest is private. */
  struct fiber *fiber;
  bool done;
  int err;
};
#define FIBER_WAIT(...) ((struct fiber_wait){.function = __func__, .result = __VA_ARGS__})

/* Completes a struct fiber_wait, before or during fiber_await. */
void fiber_done(void *wait, int err);
/* The same, for a callback that has no error. */
static inline void fiber_done_ok(void *wait) {
  fiber_done(wait, 0);
}
/* Returns `start_err` if that is negative. Otherwise waits for fiber_done, and returns its err. */
_waits_ int fiber_await(struct fiber_wait *wait, int start_err);

#endif
