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
/* Returns whether the shards in `present`, which are more than k, belong to one polynomial. */
bool minio_erasure_agree(unsigned k, uint32_t present, uint8_t *const shards[], size_t len);
/* Returns whether these shards would disagree if two of them had changed places. With one spare
 * that need not be so: for k = 3, the first parity is the XOR of the data. */
bool minio_erasure_shows_order(unsigned k, uint32_t present);
/* For shards that do not agree, finds the one or two without which more than k others do. Returns
 * their bit set, or 0 if there is no such set or more than one. */
uint32_t minio_erasure_outliers(unsigned k, uint32_t present, uint8_t *const shards[], size_t len);
/* Returns the k lowest members of a bit set. */
uint32_t minio_erasure_first(unsigned k, uint32_t present);

#endif
