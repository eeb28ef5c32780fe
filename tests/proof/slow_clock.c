/* slow_clock.c: a library for LD_PRELOAD that slows a process's monotonic clock on demand.
 *
 * The test changes the struct control in the file $SLOW_CLOCK_CONTROL (cluster/bed/slow_clock.py).
 * Waits in the kernel are not stretched. They end early by the slow clock, and an event loop then
 * waits again. The wall clock stays right. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif

#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define SECOND_NS INT64_C(1000000000)
#define UPTIME_S_MAX 1000000000 /* A later deadline is a time of the wall clock. */

struct control {
  _Atomic int64_t slow_from_ns; /* by the real monotonic clock */
  int64_t factor;
};

static struct control *control;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static int64_t last_read_ns;
static _Atomic int64_t lag_ns;
static typeof(clock_gettime) *real_gettime;
static typeof(pthread_cond_clockwait) *real_clockwait;

static int64_t ns_of(const struct timespec *ts) {
  return ts->tv_sec * SECOND_NS + ts->tv_nsec;
}

static struct timespec timespec_of(int64_t ns) {
  return (struct timespec){ns / SECOND_NS, ns % SECOND_NS};
}

__attribute__((constructor)) static void slow_clock_open(void) {
  real_gettime = dlsym(RTLD_NEXT, "clock_gettime");
  real_clockwait = dlsym(RTLD_NEXT, "pthread_cond_clockwait");
  const char *file = getenv("SLOW_CLOCK_CONTROL");
  const int fd = file ? open(file, O_RDONLY | O_CLOEXEC) : -1;
  if (fd < 0) abort();
  control = mmap(nullptr, sizeof *control, PROT_READ, MAP_SHARED, fd, 0);
  if (control == MAP_FAILED) abort();
  close(fd);
}

int clock_gettime(clockid_t id, struct timespec *ts) {
  /* Other constructors may ask for the time before ours has run. */
  if (!control) return (int)syscall(SYS_clock_gettime, (long)id, ts);
  if (id != CLOCK_MONOTONIC && id != CLOCK_MONOTONIC_COARSE) return real_gettime(id, ts);
  pthread_mutex_lock(&lock);
  real_gettime(CLOCK_MONOTONIC, ts);
  const int64_t now_ns = ns_of(ts), from_ns = control->slow_from_ns;
  const int64_t slow_ns = now_ns - (from_ns > last_read_ns ? from_ns : last_read_ns);
  if (slow_ns > 0) lag_ns += slow_ns - slow_ns / control->factor;
  last_read_ns = now_ns;
  *ts = timespec_of(now_ns - lag_ns);
  pthread_mutex_unlock(&lock);
  return 0;
}

int pthread_cond_clockwait(pthread_cond_t *cond, pthread_mutex_t *mutex, clockid_t id,
                           const struct timespec *until) {
  const struct timespec real = id == CLOCK_MONOTONIC ? timespec_of(ns_of(until) + lag_ns) : *until;
  return real_clockwait(cond, mutex, id, &real);
}

int pthread_cond_timedwait(pthread_cond_t *cond, pthread_mutex_t *mutex,
                           const struct timespec *until) {
  const clockid_t id = until->tv_sec < UPTIME_S_MAX ? CLOCK_MONOTONIC : CLOCK_REALTIME;
  return pthread_cond_clockwait(cond, mutex, id, until);
}
