/* hash.h: MD5 (RFC 1321) and SHA-256 (FIPS 180-4) of one stream, or of several side by side.
 *
 * Each step of these hashes needs the result of the step before it, so one stream cannot use a
 * core's vector units. Several streams can, one in each lane of a vector. How many streams that
 * takes to pay depends on the CPU, so the kernels are timed at the start. */
#ifndef KOFN_CODEC_LANES_HASH_H
#define KOFN_CODEC_LANES_HASH_H

#include "codec/sum/digest.h"

#define LANE_BLOCK_BYTES 64
#define LANE_STATE_WORDS 8 /* MD5 uses the first four. */
#define LANE_WIDTH_MAX 16

enum lane_kind { LANE_MD5, LANE_SHA256, LANE_KINDS };

/* A running hash. It owns no resources. */
struct lane_hash {
  enum lane_kind kind;
  uint32_t state[LANE_STATE_WORDS];
  uint64_t length;
  uint8_t partial[LANE_BLOCK_BYTES]; /* the last length % LANE_BLOCK_BYTES bytes */
};

void lane_hash_begin(struct lane_hash *h, enum lane_kind kind);
void lane_hash_update(struct lane_hash *h, const uint8_t *data, size_t len);
/* Writes MD5_LEN or SHA256_LEN bytes. */
void lane_hash_end(struct lane_hash *h, uint8_t *out);

/* Bytes that are still to be added to a hash. The job is done when `len` is 0. Jobs that run
 * together must have different hashes of the same kind. */
struct lane_job {
  struct lane_hash *hash;
  const uint8_t *data;
  size_t len;
};

/* Advances 1 to LANE_WIDTH_MAX jobs, until the shortest is done or each has moved by about
 * `blocks_max` blocks. */
void lane_jobs_advance(struct lane_job *const *jobs, unsigned count, size_t blocks_max);
/* Runs any number of jobs to their ends. */
void lane_jobs_finish(struct lane_job *jobs, unsigned count);

/* Times the kernels, which takes about a millisecond. Until then, jobs run one after the other. No
 * other thread may run jobs meanwhile. */
void lane_calibrate(uint64_t (*now_ns)(void));

/* The sizes of the batches that are worth collecting. Both are 1 if no batch is. */
struct lane_widths {
  unsigned least, most;
};
struct lane_widths lane_widths_of(enum lane_kind kind);

#endif
