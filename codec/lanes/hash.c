/* hash.c: cuts streams into blocks, pads them, and hands them to the kernels (see hash.h). */
#include "codec/lanes/hash.h"

#include "codec/lanes/kernel.h"

static const uint32_t first_states[LANE_KINDS][LANE_STATE_WORDS] = {
    [LANE_MD5] = {0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476},
    [LANE_SHA256] = {0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f, 0x9b05688c,
                     0x1f83d9ab, 0x5be0cd19}};

/* Changes only the states. Lanes without a job repeat the first job, for nothing. */
static void jobs_compress(const struct lane_kernel *kernel, struct lane_job *const *jobs,
                          unsigned count, size_t blocks) {
  struct lane_streams streams;
  for (unsigned s = 0; s < kernel->width; s++) {
    const struct lane_job *job = jobs[s < count ? s : 0];
    streams.data[s] = job->data;
    for (unsigned w = 0; w < LANE_STATE_WORDS; w++) streams.state[w][s] = job->hash->state[w];
  }
  kernel->run(&streams, blocks);
  for (unsigned s = 0; s < MIN(count, kernel->width); s++)
    for (unsigned w = 0; w < LANE_STATE_WORDS; w++) jobs[s]->hash->state[w] = streams.state[w][s];
}

static void hash_compress(struct lane_hash *h, const uint8_t *data, size_t blocks) {
  struct lane_job *job = &(struct lane_job){.hash = h, .data = data};
  jobs_compress(lane_kernel_get(h->kind, 0), &job, 1, blocks);
}

static void job_consume(struct lane_job *job, size_t bytes) {
  job->hash->length += bytes;
  job->data += bytes;
  job->len -= bytes;
}

/* Takes the job's next bytes if they complete a partial block or are too few for a whole one. */
static void job_take_partial(struct lane_job *job) {
  struct lane_hash *h = job->hash;
  size_t have = h->length % LANE_BLOCK_BYTES, take = MIN(job->len, LANE_BLOCK_BYTES - have);
  if (take == 0 || take == LANE_BLOCK_BYTES) return;
  memcpy(h->partial + have, job->data, take);
  job_consume(job, take);
  if (have + take == LANE_BLOCK_BYTES) hash_compress(h, h->partial, 1);
}

void lane_jobs_advance(struct lane_job *const *jobs, unsigned count, size_t blocks_max) {
  size_t blocks = blocks_max;
  for (unsigned s = 0; s < count; s++) {
    job_take_partial(jobs[s]);
    blocks = MIN(blocks, jobs[s]->len / LANE_BLOCK_BYTES);
  }
  for (unsigned s = 0; blocks > 0 && s < count;) {
    const struct lane_kernel *kernel = lane_kernel_for(jobs[s]->hash->kind, count - s);
    jobs_compress(kernel, jobs + s, count - s, blocks);
    s += kernel->width;
  }
  for (unsigned s = 0; s < count; s++) {
    if (blocks > 0) job_consume(jobs[s], blocks * LANE_BLOCK_BYTES);
    job_take_partial(jobs[s]);
  }
}

void lane_jobs_finish(struct lane_job *jobs, unsigned count) {
  for (;;) {
    struct lane_job *open[LANE_WIDTH_MAX];
    unsigned open_count = 0;
    for (unsigned i = 0; i < count && open_count < LANE_WIDTH_MAX; i++)
      if (jobs[i].len > 0) open[open_count++] = &jobs[i];
    if (open_count == 0) return;
    lane_jobs_advance(open, open_count, SIZE_MAX);
  }
}

void lane_hash_begin(struct lane_hash *h, enum lane_kind kind) {
  *h = (struct lane_hash){.kind = kind};
  memcpy(h->state, first_states[kind], sizeof h->state);
}

void lane_hash_update(struct lane_hash *h, const uint8_t *data, size_t len) {
  struct lane_job job = {h, data, len};
  job_take_partial(&job);
  const size_t blocks = job.len / LANE_BLOCK_BYTES;
  if (blocks > 0) {
    hash_compress(h, job.data, blocks);
    job_consume(&job, blocks * LANE_BLOCK_BYTES);
  }
  job_take_partial(&job);
}

/* MD5's numbers are little-endian, and those of SHA-256 are big-endian. */
void lane_hash_end(struct lane_hash *h, uint8_t *out) {
  const uint64_t bits = h->kind == LANE_MD5 ? h->length * 8 : __builtin_bswap64(h->length * 8);
  uint8_t padding[LANE_BLOCK_BYTES + sizeof bits] = {0x80};
  size_t fill = LANE_BLOCK_BYTES - (h->length + sizeof bits) % LANE_BLOCK_BYTES;
  memcpy(padding + fill, &bits, sizeof bits);
  lane_hash_update(h, padding, fill + sizeof bits);
  if (h->kind == LANE_MD5)
    memcpy(out, h->state, MD5_LEN);
  else
    for (size_t w = 0; w < LANE_STATE_WORDS; w++) store_be32(out + 4 * w, h->state[w]);
}
