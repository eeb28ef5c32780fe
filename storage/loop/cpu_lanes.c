/* cpu_lanes.c: the CPU threads of the process. They serve all loops from two queues in turn:
 * one for MD5 (md5_queue.h), and a FIFO queue for all other work. */
#include "storage/loop/cpu_lanes.h"

#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <time.h>

#include "config/util/clock.h"
#include "storage/loop/md5_queue.h"

struct cpu_lanes {
  pthread_mutex_t lock;
  pthread_cond_t wake;
  struct list queue;
  struct md5_queue md5;
  bool stopping;
  unsigned count;
  pthread_t threads[CPU_LANES_THREADS_MAX];
};

void thread_signals_block(void *ret_old_sigset) {
  sigset_t all;
  sigfillset(&all);
  sigdelset(&all, SIGBUS);
  sigdelset(&all, SIGSEGV);
  sigdelset(&all, SIGFPE);
  sigdelset(&all, SIGILL);
  sigdelset(&all, SIGABRT);
  pthread_sigmask(SIG_BLOCK, &all, ret_old_sigset);
}

void thread_signals_restore(const void *old_sigset) {
  pthread_sigmask(SIG_SETMASK, old_sigset, NULL);
}

/* The next three functions are called with the lock, and release it meanwhile. */

static bool lane_work(struct cpu_lanes *lanes) {
  struct list *l = list_pop_front(&lanes->queue);
  if (!l) return false;
  struct env_work *w = container_of(l, struct env_work, link);
  bool leaves_md5 = md5_queue_due_us(&lanes->md5) != MD5_QUEUE_NEVER;
  pthread_mutex_unlock(&lanes->lock);
  if (leaves_md5) pthread_cond_signal(&lanes->wake);
  w->run(w);
  env_uv_work_ran(w);
  pthread_mutex_lock(&lanes->lock);
  return true;
}

static bool lane_hash(struct cpu_lanes *lanes) {
  if (md5_queue_due_us(&lanes->md5) > monotonic_us()) return false;
  struct md5_batch batch;
  md5_queue_take(&lanes->md5, &batch);
  bool leaves_md5 = md5_queue_due_us(&lanes->md5) != MD5_QUEUE_NEVER;
  pthread_mutex_unlock(&lanes->lock);
  if (leaves_md5) pthread_cond_signal(&lanes->wake);
  md5_batch_run(&batch);
  pthread_mutex_lock(&lanes->lock);
  md5_queue_bring_back(&lanes->md5, &batch);
  if (batch.count == 0) return true;
  pthread_mutex_unlock(&lanes->lock);
  for (unsigned i = 0; i < batch.count; i++) env_uv_work_ran(batch.works[i]);
  pthread_mutex_lock(&lanes->lock);
  return true;
}

static void lane_sleep(struct cpu_lanes *lanes) {
  uint64_t due_us = md5_queue_due_us(&lanes->md5);
  if (due_us == MD5_QUEUE_NEVER) {
    pthread_cond_wait(&lanes->wake, &lanes->lock);
    return;
  }
  struct timespec until = {.tv_sec = (time_t)(due_us / 1000000),
                           .tv_nsec = (long)(due_us % 1000000) * 1000};
  pthread_cond_timedwait(&lanes->wake, &lanes->lock, &until);
}

static void *lane_main(void *arg) {
  struct cpu_lanes *lanes = arg;
  pthread_mutex_lock(&lanes->lock);
  for (;;) {
    bool worked = lane_work(lanes);
    if (lane_hash(lanes) || worked) continue;
    if (lanes->stopping && lanes->md5.waiting_count == 0) break;
    lane_sleep(lanes);
  }
  pthread_cond_signal(&lanes->wake); /* Another thread may have slept on works that are done now. */
  pthread_mutex_unlock(&lanes->lock);
  return NULL;
}

int cpu_lanes_start(unsigned threads, struct cpu_lanes **ret_lanes) {
  if (threads == 0) threads = 1;
  if (threads > CPU_LANES_THREADS_MAX) threads = CPU_LANES_THREADS_MAX;
  struct cpu_lanes *lanes = calloc(1, sizeof *lanes);
  if (!lanes) return -ENOMEM;
  pthread_mutex_init(&lanes->lock, NULL);
  pthread_condattr_t monotonic;
  pthread_condattr_init(&monotonic);
  pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
  pthread_cond_init(&lanes->wake, &monotonic);
  pthread_condattr_destroy(&monotonic);
  md5_queue_init(&lanes->md5, md5_width(), threads);
  list_init(&lanes->queue);
  sigset_t old;
  thread_signals_block(&old);
  int err = 0;
  while (lanes->count < threads && err == 0) {
    err = pthread_create(&lanes->threads[lanes->count], NULL, lane_main, lanes);
    if (err != 0) break;
    pthread_setname_np(lanes->threads[lanes->count], "kofn-cpu");
    lanes->count++;
  }
  thread_signals_restore(&old);
  if (err != 0) {
    cpu_lanes_stop(lanes);
    return -err;
  }
  *ret_lanes = lanes;
  return 0;
}

void cpu_lanes_stop(struct cpu_lanes *lanes) {
  if (!lanes) return;
  pthread_mutex_lock(&lanes->lock);
  lanes->stopping = true;
  pthread_cond_broadcast(&lanes->wake);
  pthread_mutex_unlock(&lanes->lock);
  for (unsigned i = 0; i < lanes->count; i++) pthread_join(lanes->threads[i], NULL);
  pthread_cond_destroy(&lanes->wake);
  pthread_mutex_destroy(&lanes->lock);
  free(lanes);
}

void cpu_lanes_submit(struct cpu_lanes *lanes, struct env_work *w) {
  pthread_mutex_lock(&lanes->lock);
  bool wake = true;
  if (w->md5) {
    uint64_t due_us = md5_queue_due_us(&lanes->md5);
    md5_queue_add(&lanes->md5, w, monotonic_us());
    wake = md5_queue_due_us(&lanes->md5) < due_us;
  } else {
    list_push_back(&lanes->queue, &w->link);
  }
  pthread_mutex_unlock(&lanes->lock);
  if (wake) pthread_cond_signal(&lanes->wake);
}
