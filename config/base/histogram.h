/* histogram.h: counts durations in fixed buckets. One thread counts, and any thread may read. */
#ifndef KOFN_CONFIG_BASE_HISTOGRAM_H
#define KOFN_CONFIG_BASE_HISTOGRAM_H

#include "config/base/base.h"

#define HISTOGRAM_BUCKETS 18

struct histogram {
  uint64_t sum_ns;
  uint64_t counts[HISTOGRAM_BUCKETS]; /* not cumulative */
};

/* The longest duration of each bucket. The last is UINT64_MAX. */
extern const uint64_t histogram_bounds_ns[HISTOGRAM_BUCKETS];

void histogram_note(struct histogram *h, uint64_t duration_ns);
/* Adds `from`, which another thread may be counting in, to the caller's own `to`. */
void histogram_add(struct histogram *to, const struct histogram *from);

#endif
