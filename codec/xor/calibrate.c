/* calibrate.c: picks the XOR kernels at the start.
 *
 * This is the only file in codec/ that reads a clock or starts a thread. It needs threads because
 * kernels that are equal alone differ when every core wants the memory. It times two cases:
 *
 * - Warm is what a PUT does with a fresh unit: it XORs it into the parity and reads that again, as
 *   a checksum or a socket does. Streaming stores lose here at every size that fits a cache, though
 *   they are faster if the result is not read.
 * - Cold has sources and result in memory, and counts the write-back of the result. On a CPU where
 *   a program cannot flush a cache line, cold is the same as warm.
 *
 * Each thread has its own stripe, and all begin a round at once. The best round counts, because
 * other work disturbed the rest. */
#include <pthread.h>
#include <stdlib.h>

#include "codec/sum/crc32c.h"
#include "codec/xor/kernel.h"
#include "config/util/clock.h"

#define CALIBRATE_SOURCES 4
#define CALIBRATE_UNIT_BYTES_MIN ((size_t)4 << 10)
#define CALIBRATE_UNIT_BYTES_MAX ((size_t)256 << 10) /* larger ones only take longer */
#define CALIBRATE_THREADS_MAX 16
#define CALIBRATE_ROUNDS 6
#define CALIBRATE_WARM_BYTES ((size_t)1 << 20) /* of source bytes a round, at least one stripe */
#define CALIBRATE_NS_MAX 15000000              /* on a busy machine one round may have to do */
#define CALIBRATE_MARGIN 1.08 /* Other work on the machine makes as much of a difference. */
#define CALIBRATE_ALIGN 4096
#define CACHE_LINE_BYTES 64

struct calibration {
  size_t unit_bytes;
  unsigned kernels;
  pthread_barrier_t start;
  pthread_mutex_t lock;
  bool go; /* there is a barrier, and one more round */
  uint64_t begin_ns;
  double sum; /* of the round that runs, source bytes per ns */
  double warm[XOR_KERNELS_MAX], cold[XOR_KERNELS_MAX];
  const struct xor_kernel *small, *large; /* the winners, once known */
};

struct calibration_thread {
  struct calibration *c;
  unsigned index;
  uint8_t *memory;
  uint32_t crc; /* Storing the sums keeps the compiler from dropping them. */
};

/* Uses the thread's CPU clock, so that other work on the core does not count. */
static uint64_t thread_ns(void) {
  return clock_ns(CLOCK_THREAD_CPUTIME_ID);
}

/* Writes the lines back and drops them from every cache. */
static void flush_lines(const uint8_t *at, size_t len) {
#if defined(__x86_64__)
  for (size_t i = 0; i < len; i += CACHE_LINE_BYTES) __builtin_ia32_clflush(at + i);
  __builtin_ia32_mfence();
#elif defined(__aarch64__)
  for (size_t i = 0; i < len; i += CACHE_LINE_BYTES)
    __asm__ volatile("dc civac, %0" : : "r"(at + i) : "memory");
  __asm__ volatile("dsb ish" : : : "memory");
#endif
}

static double time_round(struct calibration_thread *t, const struct xor_kernel *kernel, bool cold) {
  size_t unit = t->c->unit_bytes, stripe = unit * CALIBRATE_SOURCES;
  const uint8_t *src[CALIBRATE_SOURCES];
  uint8_t *dst = t->memory + stripe;
  for (unsigned i = 0; i < CALIBRATE_SOURCES; i++) src[i] = t->memory + i * unit;
  unsigned times = cold ? 1 : (unsigned)MAX(1, CALIBRATE_WARM_BYTES / stripe);
  if (cold) flush_lines(t->memory, stripe + unit);

  pthread_barrier_wait(&t->c->start);
  uint64_t begin = thread_ns();
  for (unsigned i = 0; i < times; i++) {
    kernel->run(dst, src, CALIBRATE_SOURCES, unit);
    if (cold) {
      flush_lines(dst, unit);
    } else {
      t->crc = crc32c(t->crc, dst, unit);
    }
  }
  uint64_t ns = MAX(thread_ns() - begin, 1u);
  return (double)(stripe * times) / (double)ns;
}

/* Adds up the rates of all threads. Thread 0 keeps the best sum. */
static void note_round(struct calibration_thread *t, double rate, double *best) {
  struct calibration *c = t->c;
  pthread_mutex_lock(&c->lock);
  c->sum += rate;
  pthread_mutex_unlock(&c->lock);
  pthread_barrier_wait(&c->start);
  if (t->index == 0) {
    if (c->sum > *best) *best = c->sum;
    c->sum = 0;
  }
}

/* Picks the fastest kernel. Among nearly equal ones with the same kind of store it prefers the
 * widest registers, which do better on short blocks and on other numbers of sources. */
static const struct xor_kernel *best_of(const double *measured, unsigned count) {
  double rates[XOR_KERNELS_MAX] = {0};
  for (unsigned at = 0; at < count; at++)
    if (!xor_kernel_throttles(xor_kernel_get(at))) rates[at] = measured[at];
  unsigned best = 0, i = count;
  for (unsigned at = 1; at < count; at++)
    if (rates[at] > rates[best]) best = at;
  bool streams = xor_kernel_get(best)->streams;
  while (i-- > best)
    if (rates[i] * CALIBRATE_MARGIN >= rates[best] && xor_kernel_get(i)->streams == streams) break;
  return xor_kernel_get(i);
}

static void *calibrate_run(void *arg) {
  struct calibration_thread *t = arg;
  struct calibration *c = t->c;
  pthread_mutex_lock(&c->lock);
  bool go = c->go;
  pthread_mutex_unlock(&c->lock);
  if (!go) return nullptr;
  for (unsigned round = 0; go && round < CALIBRATE_ROUNDS; round++) {
    for (unsigned i = 0; i < c->kernels; i++) {
      const struct xor_kernel *kernel = xor_kernel_get(i);
      note_round(t, time_round(t, kernel, false), &c->warm[i]);
      note_round(t, time_round(t, kernel, true), &c->cold[i]);
    }
    if (t->index == 0) c->go = clock_ns(CLOCK_MONOTONIC) - c->begin_ns < CALIBRATE_NS_MAX;
    pthread_barrier_wait(&c->start);
    go = c->go;
  }
  if (t->index == 0) {
    c->small = best_of(c->warm, c->kernels);
    c->large = best_of(c->cold, c->kernels);
  }
  return nullptr;
}

/* Runs as many of the wanted threads as it gets memory and threads for. Returns false if not even
 * one runs. */
static bool calibrate_threads(struct calibration *c, unsigned wanted) {
  struct calibration_thread thread[CALIBRATE_THREADS_MAX];
  pthread_t id[CALIBRATE_THREADS_MAX];
  size_t stripe = c->unit_bytes * (CALIBRATE_SOURCES + 1);
  uint8_t *memory = aligned_alloc(CALIBRATE_ALIGN, stripe * wanted);
  if (!memory) return false;
  memset(memory, 0x5a, stripe * wanted);
  for (unsigned i = 0; i < wanted; i++)
    thread[i] = (struct calibration_thread){.c = c, .index = i, .memory = memory + i * stripe};

  /* How many take part is known when all have been started: until then they wait at the lock. */
  unsigned started = 1;
  pthread_mutex_init(&c->lock, nullptr);
  pthread_mutex_lock(&c->lock);
  while (started < wanted &&
         pthread_create(&id[started], nullptr, calibrate_run, &thread[started]) == 0)
    started++;
  bool measured = c->go = pthread_barrier_init(&c->start, nullptr, started) == 0;
  pthread_mutex_unlock(&c->lock);
  calibrate_run(&thread[0]);
  for (unsigned i = 1; i < started; i++) pthread_join(id[i], nullptr);
  if (measured) pthread_barrier_destroy(&c->start);
  pthread_mutex_destroy(&c->lock);
  free(memory);
  return measured;
}

void xor_kernel_calibrate(size_t unit_bytes, unsigned threads, struct xor_rates *ret_rates) {
  struct calibration c = {
      .begin_ns = clock_ns(CLOCK_MONOTONIC),
      .unit_bytes = MIN(MAX(unit_bytes, CALIBRATE_UNIT_BYTES_MIN), CALIBRATE_UNIT_BYTES_MAX)};
  while (xor_kernel_get(c.kernels)) c.kernels++;
  /* aligned_alloc wants whole pages, and every unit shall begin on one */
  c.unit_bytes = DIV_UP(c.unit_bytes, CALIBRATE_ALIGN) * CALIBRATE_ALIGN;
  bool measured = calibrate_threads(&c, MIN(MAX(threads, 1u), CALIBRATE_THREADS_MAX));
  if (measured) /* else what was selected stays: every kernel is correct everywhere */
    xor_kernel_set(c.small, c.large);
  if (!ret_rates) return;
  *ret_rates = (struct xor_rates){.count = measured ? c.kernels : 0};
  for (unsigned i = 0; i < ret_rates->count; i++) {
    ret_rates->name[i] = xor_kernel_at(i);
    ret_rates->warm[i] = c.warm[i];
    ret_rates->cold[i] = c.cold[i];
  }
  ret_rates->took_us = (unsigned)((clock_ns(CLOCK_MONOTONIC) - c.begin_ns) / 1000);
}
