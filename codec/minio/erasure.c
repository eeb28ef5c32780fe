/* erasure.c: see erasure.h. */
#include "codec/minio/erasure.h"

#include <isa-l/erasure_code.h>
#include <string.h>

#include "codec/matrix.h"
#include "config/base/invariant.h"

#define COMPARE_BYTES 4096u

static uint8_t lagrange_weight(uint32_t present, uint8_t source, uint8_t wanted) {
  uint8_t weight = 1;
  for (uint8_t other = 0; other < MINIO_SHARDS_MAX; other++)
    if (present >> other & 1 && other != source)
      weight = gf_mul(weight, gf_mul(wanted ^ other, gf_inv(source ^ other)));
  return weight;
}

void minio_erasure_rebuild(unsigned k, uint32_t present, uint8_t *const shards[], size_t len) {
  uint8_t weights[MINIO_SHARDS_MAX * MINIO_SHARDS_MAX], tables[sizeof weights * GF_TABLE_BYTES];
  uint8_t *sources[MINIO_SHARDS_MAX], *missing[MINIO_SHARDS_MAX];
  int source_count = 0, missing_count = 0, weight_count = 0;
  INVARIANT((unsigned)__builtin_popcount(present) == k);
  for (uint8_t i = 0; i < MINIO_SHARDS_MAX; i++) {
    if (present >> i & 1) {
      sources[source_count++] = shards[i];
    } else if (i < k) {
      missing[missing_count++] = shards[i];
      for (uint8_t source = 0; source < MINIO_SHARDS_MAX; source++)
        if (present >> source & 1) weights[weight_count++] = lagrange_weight(present, source, i);
    }
  }
  if (missing_count == 0) return;
  ec_init_tables(source_count, missing_count, weights, tables);
  ec_encode_data((int)len, source_count, missing_count, tables, sources, missing);
}

uint32_t minio_erasure_first(unsigned k, uint32_t present) {
  uint32_t rest = present;
  for (unsigned i = 0; i < k; i++) rest &= rest - 1;
  return present & ~rest;
}

static bool spare_agrees(uint32_t basis, uint8_t spare, uint8_t *const shards[], size_t len) {
  uint8_t weights[MINIO_SHARDS_MAX], tables[sizeof weights * GF_TABLE_BYTES];
  uint8_t *sources[MINIO_SHARDS_MAX], encoded[COMPARE_BYTES], *out = encoded;
  int count = 0;
  for (uint8_t i = 0; i < MINIO_SHARDS_MAX; i++) {
    if (!(basis >> i & 1)) continue;
    sources[count] = shards[i];
    weights[count++] = lagrange_weight(basis, i, spare);
  }
  ec_init_tables(count, 1, weights, tables);
  for (size_t at = 0; at < len; at += COMPARE_BYTES) {
    const size_t step = MIN(COMPARE_BYTES, len - at);
    ec_encode_data((int)step, count, 1, tables, sources, &out);
    if (memcmp(encoded, shards[spare] + at, step) != 0) return false;
    for (int i = 0; i < count; i++) sources[i] += step;
  }
  return true;
}

bool minio_erasure_agree(unsigned k, uint32_t present, uint8_t *const shards[], size_t len) {
  const uint32_t basis = minio_erasure_first(k, present);
  INVARIANT(basis != present);
  for (uint8_t i = 0; i < MINIO_SHARDS_MAX; i++)
    if ((present & ~basis) >> i & 1 && !spare_agrees(basis, i, shards, len)) return false;
  return true;
}

/* One spare gives one equation, in which the spare itself has the weight 1. */
bool minio_erasure_shows_order(unsigned k, uint32_t present) {
  const uint32_t basis = minio_erasure_first(k, present), spares = present & ~basis;
  bool is_taken[256] = {[1] = true};
  if (k == 1 || __builtin_popcount(spares) != 1) return spares != 0;
  for (uint8_t i = 0; i < MINIO_SHARDS_MAX; i++) {
    if (!(basis >> i & 1)) continue;
    const uint8_t weight = lagrange_weight(basis, i, (uint8_t)__builtin_ctz(spares));
    if (is_taken[weight]) return false;
    is_taken[weight] = true;
  }
  return true;
}

uint32_t minio_erasure_outliers(unsigned k, uint32_t present, uint8_t *const shards[], size_t len) {
  for (int size = 1; size <= 2 && __builtin_popcount(present) - size > (int)k; size++) {
    uint32_t found = 0;
    for (uint32_t set = present; set; set = (set - 1) & present) {
      if (__builtin_popcount(set) != size || !minio_erasure_agree(k, present & ~set, shards, len))
        continue;
      if (found) return 0;
      found = set;
    }
    if (found) return found;
  }
  return 0;
}
