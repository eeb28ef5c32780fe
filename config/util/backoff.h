/* backoff.h: how long to wait before a retry. */
#ifndef KOFN_CONFIG_UTIL_BACKOFF_H
#define KOFN_CONFIG_UTIL_BACKOFF_H

#include <stdint.h>

/* Returns first_ms, doubled once for each earlier retry, but at most max_ms. */
static inline uint64_t backoff_ms(uint64_t first_ms, uint64_t max_ms, unsigned retries) {
  return retries < 64 && first_ms <= max_ms >> retries ? first_ms << retries : max_ms;
}

/* Returns between half and all of a delay, so that callers that failed together retry apart. */
static inline uint64_t backoff_jitter(uint64_t delay_ms, uint64_t random_bits) {
  return delay_ms / 2 + random_bits % (delay_ms / 2 + 1);
}

#endif
