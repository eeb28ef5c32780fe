/* md5.h: MD5 (RFC 1321) of one stream, or of several side by side.
 *
 * Each step of MD5 needs the result of the step before it, so one stream leaves most of a core
 * idle. Several streams, one in each lane of a vector, take hardly longer than one. */
#ifndef KOFN_CODEC_MD5_MD5_H
#define KOFN_CODEC_MD5_MD5_H

#include "codec/sum/digest.h"

#define MD5_BLOCK_BYTES 64
#define MD5_WIDTH_MAX 16

/* A running hash. It owns no resources. */
struct md5 {
  uint32_t state[4];
  uint64_t length;
  uint8_t partial[MD5_BLOCK_BYTES]; /* the last length % MD5_BLOCK_BYTES bytes */
};

void md5_begin(struct md5 *m);
void md5_update(struct md5 *m, const uint8_t *data, size_t len);
void md5_end(struct md5 *m, uint8_t out[MD5_LEN]);

/* Bytes that are still to be added to a hash. */
struct md5_job {
  struct md5 *md5;
  const uint8_t *data;
  size_t len;
};

/* Returns how many streams this CPU hashes side by side. */
unsigned md5_width(void);
/* Advances 1 to md5_width() jobs of different hashes, until the shortest is done or each has moved
 * by about `blocks_max` blocks. A job is done when its `len` is 0. */
void md5_advance(struct md5_job *const *jobs, unsigned count, size_t blocks_max);

#endif
