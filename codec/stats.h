/* stats.h: counting without contention. Internal to codec/; codec_stats of codec.h reads. */
#ifndef KOFN_CODEC_STATS_H
#define KOFN_CODEC_STATS_H

#include <stdatomic.h>
#include <stdint.h>

enum codec_stat {
  STAT_ENCODE_XOR,
  STAT_ENCODE_GENERAL,
  STAT_DECODE_XOR,
  STAT_DECODE_GENERAL,
  STAT_PLAN_HIT,
  STAT_PLAN_MISS,
  STAT_COUNT
};

/* This points to the thread's own cache line of counters. It is NULL before the thread's first
 * count, and in threads that started after all lines were taken. */
extern thread_local _Atomic uint64_t *codec_own_counts;

void codec_count_slowly(enum codec_stat stat);

static inline void codec_count(enum codec_stat stat) {
  if (!codec_own_counts) {
    codec_count_slowly(stat);
    return;
  }
  _Atomic uint64_t *count = &codec_own_counts[stat];
  uint64_t was = atomic_load_explicit(count, memory_order_relaxed);
  atomic_store_explicit(count, was + 1, memory_order_relaxed);
}

#endif
