/* erasure.c: see erasure.h. */
#include "codec/minio/erasure.h"

#include <isa-l/erasure_code.h>

#include "codec/matrix.h"
#include "config/base/invariant.h"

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
