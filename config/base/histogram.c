/* histogram.c: see histogram.h. */
#include "config/base/histogram.h"

#define US 1000ull
#define MS (1000 * US)

const uint64_t histogram_bounds_ns[HISTOGRAM_BUCKETS] = {
    100 * US,  250 * US,  500 * US,  MS,         2500 * US,  5 * MS,
    10 * MS,   25 * MS,   50 * MS,   100 * MS,   250 * MS,   500 * MS,
    1000 * MS, 2500 * MS, 5000 * MS, 10000 * MS, 60000 * MS, UINT64_MAX};

void histogram_note(struct histogram *h, uint64_t duration_ns) {
  unsigned i = 0;
  while (i < HISTOGRAM_BUCKETS - 1 && duration_ns > histogram_bounds_ns[i]) i++;
  __atomic_store_n(&h->counts[i], h->counts[i] + 1, __ATOMIC_RELAXED);
  __atomic_store_n(&h->sum_ns, h->sum_ns + duration_ns, __ATOMIC_RELAXED);
}

void histogram_add(struct histogram *to, const struct histogram *from) {
  to->sum_ns += __atomic_load_n(&from->sum_ns, __ATOMIC_RELAXED);
  for (unsigned i = 0; i < HISTOGRAM_BUCKETS; i++)
    to->counts[i] += __atomic_load_n(&from->counts[i], __ATOMIC_RELAXED);
}
