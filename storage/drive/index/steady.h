/* steady.h: the clock by which a drive measures the ages of undecided rows, gaps and trash.
 *
 * It takes the date once, when the drive opens, and then advances with the monotonic clock. No step
 * of the wall clock therefore ends or prolongs a wait, and stored times keep their meaning across a
 * restart. If the wall clock was wrong at one of two starts, a stored time may be far in the past
 * or in the future. Both count as old for an undecided row, whose age only calls for a decision. A
 * wait that ends in a deletion must also count from steady_start_ms. */
#ifndef KOFN_STORAGE_DRIVE_INDEX_STEADY_H
#define KOFN_STORAGE_DRIVE_INDEX_STEADY_H

#include "storage/drive/index/state.h"

/* Readers subtract ages from this clock, even on a machine that starts in 1970. */
#define STEADY_START_MS_MIN UINT64_C(86400000)

static inline uint64_t drive_steady_ms(const struct drive *d) {
  return d->steady_start_ms + (d->now_ms() - d->started_ms);
}

/* Returns the age of an entry of STORE_UNDECIDED, which is at most `steady_ms`. */
static inline uint64_t undecided_age_ms(uint64_t steady_ms, uint64_t accepted_ms) {
  return accepted_ms > steady_ms ? steady_ms : steady_ms - accepted_ms;
}

#endif
