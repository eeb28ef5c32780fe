/* cpu_lanes.c: the CPU threads of the process. They serve all loops from three queues in turn:
 * one each for MD5 and SHA-256 (hash_queue.h), and a FIFO queue for all other work. */
#include "storage/loop/cpu_lanes.h"

#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <time.h>

#include "config/util/clock.h"
#include "storage/loop/hash_queue.h"

struct cpu_lanes {
  pthread_mutex_t lock;
  pthread_cond_t wake;
  struct list queue;
  struct hash_queue hashes[LANE_KINDS];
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
  pthread_sigmask(SIG_SETMASK, old_sigset, nullptr);
}

static uint64_t hashes_due_us(const struct cpu_lanes *lanes) {
  const uint64_t md5_us = hash_queue_due_us(&lanes->hashes[LANE_MD5]),
                 sha256_us = hash_queue_due_us(&lanes->hashes[LANE_SHA256]);
  return MIN(md5_us, sha256_us);
}

/* The next three functions are called with the lock, and release it meanwhile. */

static bool lane_work(struct cpu_lanes *lanes) {
  struct list *l = list_pop_front(&lanes->queue);
  if (!l) return false;
  struct env_work *w = container_of(l, struct env_work, link);
  bool leaves_hashes = hashes_due_us(lanes) != HASH_QUEUE_NEVER;
  pthread_mutex_unlock(&lanes->lock);
  if (leaves_hashes) pthread_cond_signal(&lanes->wake);
  w->run(w);
  env_uv_work_ran(w);
  pthread_mutex_lock(&lanes->lock);
  return true;
}

static bool lane_hash(struct cpu_lanes *lanes, struct hash_queue *q) {
  if (q->waiting_count == 0 || hash_queue_due_us(q) > monotonic_us()) return false;
  struct hash_batch batch;
  hash_queue_take(q, &batch);
  bool leaves_hashes = hashes_due_us(lanes) != HASH_QUEUE_NEVER;
  pthread_mutex_unlock(&lanes->lock);
  if (leaves_hashes) pthread_cond_signal(&lanes->wake);
  hash_batch_run(&batch);
  pthread_mutex_lock(&lanes->lock);
  hash_queue_bring_back(q, &batch);
  if (batch.count == 0) return true;
  pthread_mutex_unlock(&lanes->lock);
  for (unsigned i = 0; i < batch.count; i++) env_uv_work_ran(batch.works[i]);
  pthread_mutex_lock(&lanes->lock);
  return true;
}

static void lane_sleep(struct cpu_lanes *lanes) {
  uint64_t due_us = hashes_due_us(lanes);
  if (due_us == HASH_QUEUE_NEVER) {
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
    unsigned waiting = 0;
    for (struct hash_queue *q = lanes->hashes; q < lanes->hashes + LANE_KINDS; q++) {
      if (lane_hash(lanes, q)) worked = true;
      waiting += q->waiting_count;
    }
    if (worked) continue;
    if (lanes->stopping && waiting == 0) break;
    lane_sleep(lanes);
  }
  pthread_cond_signal(&lanes->wake); /* Another thread may have slept on works that are done now. */
  pthread_mutex_unlock(&lanes->lock);
  return nullptr;
}

static uint64_t monotonic_ns(void) {
  return clock_ns(CLOCK_MONOTONIC);
}

static void hashes_calibrate(void) {
  lane_calibrate(monotonic_ns);
}

int cpu_lanes_start(unsigned threads, struct cpu_lanes **ret_lanes) {
  static pthread_once_t calibrated = PTHREAD_ONCE_INIT;
  pthread_once(&calibrated, hashes_calibrate);
  if (threads == 0) threads = 1;
  if (threads > CPU_LANES_THREADS_MAX) threads = CPU_LANES_THREADS_MAX;
  struct cpu_lanes *lanes = calloc(1, sizeof *lanes);
  if (!lanes) return -ENOMEM;
  pthread_mutex_init(&lanes->lock, nullptr);
  pthread_condattr_t monotonic;
  pthread_condattr_init(&monotonic);
  pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
  pthread_cond_init(&lanes->wake, &monotonic);
  pthread_condattr_destroy(&monotonic);
  for (enum lane_kind kind = 0; kind < LANE_KINDS; kind++)
    hash_queue_init(&lanes->hashes[kind], lane_widths_of(kind), threads);
  list_init(&lanes->queue);
  sigset_t old;
  thread_signals_block(&old);
  int err = 0;
  while (lanes->count < threads && err == 0) {
    err = pthread_create(&lanes->threads[lanes->count], nullptr, lane_main, lanes);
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
  for (unsigned i = 0; i < lanes->count; i++) pthread_join(lanes->threads[i], nullptr);
  pthread_cond_destroy(&lanes->wake);
  pthread_mutex_destroy(&lanes->lock);
  free(lanes);
}

void cpu_lanes_submit(struct cpu_lanes *lanes, struct env_work *w) {
  pthread_mutex_lock(&lanes->lock);
  bool wake = true;
  if (w->hash) {
    struct hash_queue *q = &lanes->hashes[w->hash->hash->kind];
    uint64_t due_us = hash_queue_due_us(q);
    hash_queue_add(q, w, monotonic_us());
    wake = hash_queue_due_us(q) < due_us;
  } else {
    list_push_back(&lanes->queue, &w->link);
  }
  pthread_mutex_unlock(&lanes->lock);
  if (wake) pthread_cond_signal(&lanes->wake);
}
