/* highway.h: HighwayHash-256 with the fixed key under which MinIO hashes its shards.
 *
 * The algorithm is by Alakuijala, Cox and Wassenberg. */
#ifndef KOFN_CODEC_MINIO_HIGHWAY_H
#define KOFN_CODEC_MINIO_HIGHWAY_H

#include "config/base/base.h"

#define HIGHWAY_LEN 32

void highway_hash(struct slice bytes, uint8_t out[HIGHWAY_LEN]);
/* Gives the same result without AVX2, for tests. */
void highway_hash_portable(struct slice bytes, uint8_t out[HIGHWAY_LEN]);

#endif
