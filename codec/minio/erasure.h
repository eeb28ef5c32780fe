/* erasure.h: decodes MinIO's Reed-Solomon code.
 *
 * Shard i is the value at i of a polynomial over GF(2^8) whose degree is below k. So any k shards
 * give the others by interpolation. */
#ifndef KOFN_CODEC_MINIO_ERASURE_H
#define KOFN_CODEC_MINIO_ERASURE_H

#include "config/base/base.h"

#define MINIO_SHARDS_MAX 16

/* Fills those of the first k shards that are not in the bit set `present`, which has k members. */
void minio_erasure_rebuild(unsigned k, uint32_t present, uint8_t *const shards[], size_t len);

#endif
