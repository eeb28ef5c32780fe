/* version_clock.h: the clock from which a host makes versions (docs/internals/protocol.md 2).
 *
 * It advances with a monotonic clock, and jumps to the highest version that the host hears of. It
 * never goes back, so its value is no date. Any thread may use it. */
#ifndef KOFN_STORAGE_OBJECT_VERSION_CLOCK_H
#define KOFN_STORAGE_OBJECT_VERSION_CLOCK_H

#include <stdint.h>

/* Versions ignore a wall clock beyond this, the year 4199. It lies far below VERSION_HLC_MAX, so
 * that no wall clock can use up the versions. */
#define VERSION_WALL_MS_MAX (1ull << 46)

/* Zero it when the host starts. */
struct version_clock {
  _Atomic uint64_t offset_ms; /* from the monotonic clock */
};

/* Raises the clock to `heard_ms`, which may be 0, and returns its value. The caller must have read
 * `monotonic_ms` after it got `heard_ms`: with a loop's cached time the clock would gain. */
uint64_t version_clock_advance(struct version_clock *c, uint64_t monotonic_ms, uint64_t heard_ms);

#endif
