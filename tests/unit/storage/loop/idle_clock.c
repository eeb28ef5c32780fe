/* idle_clock.c: a thread reads the states of the others in /proc, and advances the clock.
 *
 * It uses raw system calls and relaxed atomics, so that ThreadSanitizer does not take the clock
 * for synchronisation between the threads under test. */
#include "tests/unit/storage/loop/idle_clock.h"

#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define REPLACES __attribute__((visibility("default")))
#define SECOND_NS 1000000000
#define READING_NS 1000
#define TICK_US 10000
#define STEP_NS_MAX 40000000 /* A stall of any length adds no more than this. */

static int64_t virtual_ns = 1000LL * SECOND_NS;
static int64_t step_ns_max = STEP_NS_MAX;
static typeof(pthread_cond_clockwait) *real_clockwait;

static int64_t advance(int64_t ns) {
  return __atomic_add_fetch(&virtual_ns, ns, __ATOMIC_RELAXED);
}

static int64_t ns_of(const struct timespec *t) {
  return (int64_t)t->tv_sec * SECOND_NS + t->tv_nsec;
}

static struct timespec timespec_of(int64_t ns) {
  return (struct timespec){ns / SECOND_NS, ns % SECOND_NS};
}

static int64_t real_ns(void) {
  struct timespec now = {0};
  syscall(SYS_clock_gettime, CLOCK_MONOTONIC, &now);
  return ns_of(&now);
}

static bool thread_sleeps(const char *id) {
  char path[64], line[64] = "";
  snprintf(path, sizeof path, "/proc/self/task/%.20s/stat", id);
  const long fd = syscall(SYS_openat, AT_FDCWD, path, O_RDONLY | O_CLOEXEC);
  if (fd < 0) return false; /* It has just ended. */
  syscall(SYS_read, fd, line, sizeof line - 1);
  syscall(SYS_close, fd);
  return strstr(line, ") S ") != nullptr;
}

static bool others_sleep(DIR *threads) {
  unsigned awake = 0;
  rewinddir(threads);
  for (const struct dirent *entry; awake < 2 && (entry = readdir(threads));)
    awake += entry->d_name[0] != '.' && !thread_sleeps(entry->d_name);
  return awake < 2; /* The caller is one. */
}

static void *ticker_main(void *threads) {
  for (int64_t last_ns = real_ns();;) {
    usleep(TICK_US);
    if (!others_sleep(threads)) continue;
    const int64_t passed_ns = real_ns() - last_ns;
    const int64_t most_ns = __atomic_load_n(&step_ns_max, __ATOMIC_RELAXED);
    advance(passed_ns < most_ns ? passed_ns : most_ns);
    last_ns += passed_ns;
  }
  return nullptr;
}

REPLACES int clock_gettime(clockid_t id, struct timespec *ret_now) {
  if (id != CLOCK_MONOTONIC && id != CLOCK_MONOTONIC_COARSE)
    return (int)syscall(SYS_clock_gettime, id, ret_now);
  *ret_now = timespec_of(advance(READING_NS));
  return 0;
}

/* If only the real time is over, the caller sees a spurious wake-up. */
REPLACES int pthread_cond_clockwait(pthread_cond_t *cond, pthread_mutex_t *mutex, clockid_t id,
                                    const struct timespec *until) {
  const int64_t left_ns = ns_of(until) - advance(0);
  const struct timespec real =
      timespec_of(real_ns() + (left_ns > 0 ? left_ns + TICK_US * 1000LL : 0));
  const int err = real_clockwait(cond, mutex, id, &real);
  return err == ETIMEDOUT && advance(0) < ns_of(until) ? 0 : err;
}

REPLACES int pthread_cond_timedwait(pthread_cond_t *cond, pthread_mutex_t *mutex,
                                    const struct timespec *until) {
  return pthread_cond_clockwait(cond, mutex, CLOCK_MONOTONIC, until);
}

void idle_clock_start(void) {
#ifdef __SANITIZE_THREAD__ /* It is linked statically, so RTLD_NEXT would skip it. */
  extern typeof(pthread_cond_clockwait) __interceptor_pthread_cond_clockwait;
  void *found = __interceptor_pthread_cond_clockwait;
#else
  void *found = dlsym(RTLD_NEXT, "pthread_cond_clockwait");
#endif
  memcpy(&real_clockwait, &found, sizeof found);
  pthread_t ticker;
  DIR *threads = opendir("/proc/self/task");
  if (!found || !threads || pthread_create(&ticker, nullptr, ticker_main, threads) != 0) abort();
  pthread_detach(ticker);
}

void idle_clock_limit_step(unsigned ms) {
  __atomic_store_n(&step_ns_max, ms ? ms * 1000000LL : STEP_NS_MAX, __ATOMIC_RELAXED);
}

void idle_clock_sleep(unsigned ms) {
  for (const int64_t end_ns = advance(0) + ms * 1000000LL; advance(0) < end_ns;) usleep(TICK_US);
}
