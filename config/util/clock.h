/* clock.h: the machine's clocks as integers.
 *
 * Code that the simulator runs asks its env instead. The dates of objects come from
 * storage/loop/wall_clock.h. */
#ifndef KOFN_CONFIG_UTIL_CLOCK_H
#define KOFN_CONFIG_UTIL_CLOCK_H

#include <stdint.h>
#include <time.h>

static inline uint64_t clock_ns(clockid_t id) {
  struct timespec now;
  clock_gettime(id, &now);
  return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

static inline uint64_t monotonic_us(void) {
  return clock_ns(CLOCK_MONOTONIC) / 1000;
}

static inline uint64_t monotonic_ms(void) {
  return clock_ns(CLOCK_MONOTONIC) / 1000000;
}

static inline uint64_t realtime_ms(void) {
  return clock_ns(CLOCK_REALTIME) / 1000000;
}

#endif
