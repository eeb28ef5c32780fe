/* plan.h: the inside of a codec and its cache of decode plans. Internal to codec/. */
#ifndef KOFN_CODEC_PLAN_H
#define KOFN_CODEC_PLAN_H

#include <pthread.h>

#include "codec/codec.h"
#include "codec/coder.h"
#include "config/base/list.h"

/* Plans of a codec. An outage shows a handful of erasure patterns; all that 10+4 has are 1,470, of
 * about a kilobyte each. */
#define PLAN_CACHE_COUNT_MAX 2048u
#define PLAN_CACHE_BUCKETS 512u

struct codec_plan;

struct plan_cache {
  uint64_t id; /* Threads remember plans by this id, which is never used again. */
  pthread_mutex_t lock;
  struct list lru; /* most recently used first */
  unsigned count;
  struct codec_plan *buckets[PLAN_CACHE_BUCKETS]; /* by erasure signature */
};

struct codec {
  struct profile profile;
  uint8_t rows[MATRIX_BYTES_MAX];
  struct coder encoder;
  struct plan_cache plans;
};

/* The set of all k+m chunks. */
static inline uint32_t codec_all(const struct codec *c) {
  return (uint32_t)((UINT64_C(1) << profile_n(&c->profile)) - 1);
}

void plan_cache_open(struct plan_cache *cache);
void plan_cache_close(struct plan_cache *cache);

#endif
