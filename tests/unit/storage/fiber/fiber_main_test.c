/* fiber_main_test.c: waits, cancellation and limits of fibers, in virtual time. */
#include <pthread.h>
#include <signal.h>
#include <unistd.h>

#include "storage/fiber/fiber.h"
#include "tests/unit/storage/object/fake_env.h"

static struct fake_bed bed;
static uint64_t began_ms;
static unsigned active, active_peak, ended;

static uint64_t elapsed_ms(void) {
  return bed.now_ms - began_ms;
}

static void begin(fiber_fn *fn) {
  fake_bed_open(&bed, 1);
  began_ms = bed.now_ms;
  active = active_peak = ended = 0;
  FAKE_CHECK(fiber_start(&bed.env, nullptr, "test", fn, nullptr) == 0);
}

static void *finish(void *arg) {
  fake_run(&bed);
  FAKE_CHECK(bed.env.fibers.count == 0);
  fake_bed_close(&bed);
  return nullptr;
}

static void run(fiber_fn *fn, uint64_t stop_ms) {
  begin(fn);
  if (stop_ms) {
    fake_run_for(&bed, stop_ms);
    fibers_stop(&bed.env);
  }
  finish(nullptr);
}

/* An operation that takes 100 ms, or 5 more after a cancel. */
struct operation {
  struct fiber_wait wait;
  struct env_timer timer;
  int err;
};

static void operation_end(struct env_timer *t) {
  struct operation *op = container_of(t, struct operation, timer);
  fiber_done(&op->wait, op->err);
}

static void operation_cancel(void *arg) {
  struct operation *op = arg;
  FAKE_CHECK(op->err == 0);
  op->err = ERR_CANCELLED;
  env_timer_start(&bed.env, &op->timer, 5);
}

static _waits_ int operate(bool cancellable, uint64_t timeout_ms) {
  struct operation op = {
      FIBER_WAIT(nullptr, cancellable ? operation_cancel : nullptr, &op, timeout_ms),
      {operation_end}};
  env_timer_start(&bed.env, &op.timer, 100);
  return fiber_await(&op.wait, 0);
}

static _waits_ void awaits(void *arg) {
  struct fiber_wait wait = FIBER_WAIT(nullptr);
  FAKE_CHECK(fiber_await(&wait, -ENOMEM) == -ENOMEM);
  fiber_done(&wait, ERR_CONFLICT);
  FAKE_CHECK(fiber_await(&wait, 0) == ERR_CONFLICT);
  FAKE_CHECK(operate(true, 500) == 0 && elapsed_ms() == 100);
  FAKE_CHECK(operate(true, 20) == ERR_CANCELLED && elapsed_ms() == 125 && !fiber_cancelled());
}

static _waits_ void stopped_at_10(void *arg) {
  FAKE_CHECK(operate(true, 0) == ERR_CANCELLED && elapsed_ms() == 15);
  FAKE_CHECK(fiber_sleep(1000) == ERR_CANCELLED && elapsed_ms() == 15);
  FAKE_CHECK(operate(false, 0) == 0 && elapsed_ms() == 115);
}

static _waits_ void shielded_at_10(void *arg) {
  fiber_shield(true);
  FAKE_CHECK(fiber_sleep(50) == 0 && operate(true, 0) == 0 && elapsed_ms() == 150);
  FAKE_CHECK(fiber_shield(false) && fiber_cancelled());
}

static _waits_ int item(void *failing, size_t i) {
  active++;
  active_peak = MAX(active_peak, active);
  const int err = operate(true, 0);
  active--;
  ended++;
  return failing && i == 4 ? ERR_CORRUPT : err;
}

static _waits_ void for_each(void *arg) {
  FAKE_CHECK(fiber_for_each(10, 3, item, nullptr) == 0);
  FAKE_CHECK(ended == 10 && active_peak == 3 && elapsed_ms() == 400);
  FAKE_CHECK(fiber_for_each(10, 3, item, &bed) == ERR_CORRUPT && active == 0 && ended == 17);
}

static _waits_ void parent(void *arg) {
  FAKE_CHECK(fiber_for_each(10, 3, item, nullptr) == ERR_CANCELLED);
}

static _waits_ void cancel_reaches_grandchildren(void *arg) {
  struct fiber_group group = {0};
  fiber_spawn(&group, 1, parent, nullptr);
  fiber_group_cancel(&group);
  fiber_join(&group);
  FAKE_CHECK(ended == 3 && elapsed_ms() == 5 && !fiber_cancelled());
}

static _waits_ void listener(void *cond) {
  FAKE_CHECK(fiber_cond_wait(cond, 10) == ERR_TIMEOUT);
  FAKE_CHECK(fiber_cond_wait(cond, FIBER_FOREVER) == 0 && elapsed_ms() == 30);
}

static void described(void *arg, const struct fiber_info *info) {
  ended += info->waits_in && !strcmp(info->waits_in, "fiber_cond_wait") && info->waited_ms == 20;
}

static _waits_ void conditions(void *arg) {
  struct fiber_group group = {0};
  struct fiber_cond cond = {0};
  for (int i = 0; i < 2; i++) fiber_spawn(&group, 2, listener, &cond);
  fiber_sleep(30);
  fibers_describe(&bed.env, described, nullptr);
  FAKE_CHECK(ended == 2);
  fiber_cond_broadcast(&cond);
  fiber_join(&group);
}

#ifndef WITHOUT_JANSSON /* The cross build for arm64 lacks it. */
#include <jansson.h>
static _waits_ void deepest_json(void *arg) {
  static char text[5 * 4096];
  for (size_t i = 0; i < sizeof text; i++) text[i] = "{\"a\":"[i % 5];
  json_error_t error;
  FAKE_CHECK(!json_loadb(text, sizeof text, 0, &error));
  FAKE_CHECK(json_error_code(&error) == json_error_stack_overflow);
}
#endif

static _waits_ void errno_follows_the_thread(void *arg) {
  errno = 0;
  fiber_sleep(1);
  FAKE_CHECK(chdir("") < 0 && errno == ENOENT);
}

static _waits_ void reused_stack_keeps_signals_blocked(void *arg) {
  sigset_t blocked;
  FAKE_CHECK(pthread_sigmask(SIG_BLOCK, nullptr, &blocked) == 0 && sigismember(&blocked, SIGUSR1));
}

static void block_signal(void) {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, SIGUSR1);
  FAKE_CHECK(pthread_sigmask(SIG_BLOCK, &set, nullptr) == 0);
}

#ifndef __SANITIZE_THREAD__ /* It takes almost a MiB for each fiber. */
static _waits_ void sleeper(void *arg) {
  fiber_sleep(FIBER_FOREVER);
}

static _waits_ void out_of_stacks(void *arg) {
  struct fiber_group group = {0};
  while (fiber_start(&bed.env, &group, "sleeper", sleeper, nullptr) == 0) continue;
  FAKE_CHECK(group.count == FIBERS_MAX - 1);
  FAKE_CHECK(fiber_for_each(4, 4, item, nullptr) == 0 && ended == 4 && active_peak == 1);
  fiber_group_cancel(&group);
  fiber_join(&group);
}
#endif

int main(void) {
  pthread_t other;
  run(awaits, 0);
  run(stopped_at_10, 10);
  run(shielded_at_10, 10);
  run(for_each, 0);
  run(cancel_reaches_grandchildren, 0);
  run(conditions, 0);
  block_signal();
  run(reused_stack_keeps_signals_blocked, 0);
#ifndef WITHOUT_JANSSON
  run(deepest_json, 0);
#endif
#ifndef __SANITIZE_THREAD__
  run(out_of_stacks, 0);
#endif
  begin(errno_follows_the_thread);
  FAKE_CHECK(pthread_create(&other, nullptr, finish, nullptr) == 0 &&
             pthread_join(other, nullptr) == 0);
  return 0;
}
