/* md5.c: cuts streams into blocks, pads them, and chooses the kernel (see md5.h). */
#include "codec/md5/md5.h"

#include <assert.h>

#include "codec/md5/kernel.h"

static const struct md5_kernel *kernel_for(unsigned count) {
  for (unsigned i = 0;; i++) {
    const struct md5_kernel *kernel = md5_kernel_get(i);
    if (!kernel || kernel->width >= count) return kernel;
  }
}

/* Changes only the states. Lanes without a job repeat the first job, for nothing. */
static void jobs_compress(struct md5_job *const *jobs, unsigned count, size_t blocks) {
  const struct md5_kernel *kernel = kernel_for(count);
  struct md5_streams streams;
  assert(kernel);
  for (unsigned s = 0; s < kernel->width; s++) {
    const struct md5_job *job = jobs[s < count ? s : 0];
    streams.data[s] = job->data;
    for (unsigned w = 0; w < 4; w++) streams.state[w][s] = job->md5->state[w];
  }
  kernel->run(&streams, blocks);
  for (unsigned s = 0; s < count; s++)
    for (unsigned w = 0; w < 4; w++) jobs[s]->md5->state[w] = streams.state[w][s];
}

static void job_consume(struct md5_job *job, size_t bytes) {
  job->md5->length += bytes;
  job->data += bytes;
  job->len -= bytes;
}

/* Takes the job's next bytes if they complete a partial block or are too few for a whole one. */
static void job_take_partial(struct md5_job *job) {
  struct md5 *m = job->md5;
  size_t have = m->length % MD5_BLOCK_BYTES, take = MIN(job->len, MD5_BLOCK_BYTES - have);
  if (take == 0 || take == MD5_BLOCK_BYTES) return;
  memcpy(m->partial + have, job->data, take);
  job_consume(job, take);
  struct md5_job *block = &(struct md5_job){.md5 = m, .data = m->partial};
  if (have + take == MD5_BLOCK_BYTES) jobs_compress(&block, 1, 1);
}

unsigned md5_width(void) {
  unsigned width = MD5_WIDTH_MAX;
  while (!kernel_for(width)) width /= 2;
  return width;
}

void md5_advance(struct md5_job *const *jobs, unsigned count, size_t blocks_max) {
  size_t blocks = blocks_max;
  for (unsigned s = 0; s < count; s++) {
    job_take_partial(jobs[s]);
    blocks = MIN(blocks, jobs[s]->len / MD5_BLOCK_BYTES);
  }
  if (blocks > 0) jobs_compress(jobs, count, blocks);
  for (unsigned s = 0; s < count; s++) {
    if (blocks > 0) job_consume(jobs[s], blocks * MD5_BLOCK_BYTES);
    job_take_partial(jobs[s]);
  }
}

void md5_begin(struct md5 *m) {
  *m = (struct md5){.state = {0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476}};
}

void md5_update(struct md5 *m, const uint8_t *data, size_t len) {
  struct md5_job *job = &(struct md5_job){m, data, len};
  md5_advance(&job, 1, SIZE_MAX);
}

void md5_end(struct md5 *m, uint8_t out[MD5_LEN]) {
  uint64_t bits = m->length * 8;
  uint8_t padding[MD5_BLOCK_BYTES + sizeof bits] = {0x80};
  size_t fill = MD5_BLOCK_BYTES - (m->length + sizeof bits) % MD5_BLOCK_BYTES;
  memcpy(padding + fill, &bits, sizeof bits);
  md5_update(m, padding, fill + sizeof bits);
  memcpy(out, m->state, MD5_LEN);
}
