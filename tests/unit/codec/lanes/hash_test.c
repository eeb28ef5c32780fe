/* hash_test.c: every kernel and every way of cutting streams gives the hash that OpenSSL gives, and
 * a kernel is chosen only where it is faster. */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "codec/lanes/md5_steps.h"
#include "codec/lanes/sha256_steps.h"

/* The shapes of AVX2 and AVX-512, built without those instruction sets. */
MD5_KERNEL(md5_8, 8, 1, LANE_PIN_NOT)
MD5_KERNEL(md5_8_twice, 8, 2, LANE_PIN_NOT)
MD5_KERNEL(md5_16, 16, 1, LANE_PIN_NOT)
SHA256_KERNEL(sha256_4, 8, SHA256_DOUBLE)
SHA256_KERNEL(sha256_8, 8, SHA256_SINGLE)

static uint32_t noise(void) {
  static uint64_t state = 1;
  state = state * 6364136223846793005u + 1;
  return (uint32_t)(state >> 33);
}

/* A calibration by this clock chooses kernels at random. */
static uint64_t noisy_ns(void) {
  static uint64_t now_ns;
  return now_ns += noise() % 10000;
}

/* The size is exact, so that a sanitizer sees a read beyond the end. */
static uint8_t *noise_new(size_t len) {
  uint8_t *bytes = malloc(MAX(len, (size_t)1));
  for (size_t i = 0; i < len; i++) bytes[i] = (uint8_t)noise();
  return bytes;
}

static bool ends_as(struct lane_hash *h, const uint8_t *data, size_t len) {
  uint8_t ours[SHA256_LEN] = {0}, theirs[SHA256_LEN] = {0};
  struct digest d;
  cr_assert_eq(digest_begin(&d, h->kind == LANE_MD5 ? DIGEST_MD5 : DIGEST_SHA256), 0);
  digest_update(&d, data, len);
  digest_end(&d, theirs);
  lane_hash_end(h, ours);
  return memcmp(ours, theirs, sizeof ours) == 0;
}

static void check_kernel(enum lane_kind kind, const struct lane_kernel *kernel) {
  enum { BLOCKS = 5, LEN = BLOCKS * LANE_BLOCK_BYTES };
  struct lane_streams streams;
  struct lane_hash h[LANE_WIDTH_MAX];
  uint8_t *bytes[LANE_WIDTH_MAX];
  for (unsigned s = 0; s < kernel->width; s++) {
    bytes[s] = noise_new(s + LEN); /* Each stream has its own alignment and its own state. */
    lane_hash_begin(&h[s], kind);
    lane_hash_update(&h[s], bytes[s] + s, LANE_BLOCK_BYTES);
    streams.data[s] = bytes[s] + s + LANE_BLOCK_BYTES;
    for (unsigned w = 0; w < LANE_STATE_WORDS; w++) streams.state[w][s] = h[s].state[w];
  }
  kernel->run(&streams, BLOCKS - 1);
  for (unsigned s = 0; s < kernel->width; s++) {
    for (unsigned w = 0; w < LANE_STATE_WORDS; w++) h[s].state[w] = streams.state[w][s];
    h[s].length = LEN;
    cr_assert(ends_as(&h[s], bytes[s] + s, LEN), "stream %u of %u", s, kernel->width);
    free(bytes[s]);
  }
}

Test(lane_hash, every_kernel_of_this_machine) {
  for (enum lane_kind kind = 0; kind < LANE_KINDS; kind++) {
    unsigned i = 0;
    while (lane_kernel_get(kind, i)) check_kernel(kind, lane_kernel_get(kind, i++));
    cr_assert_geq(i, 2);
  }
}

Test(lane_hash, the_wide_shapes_on_any_machine) {
  check_kernel(LANE_MD5, &(struct lane_kernel){8, md5_8});
  check_kernel(LANE_MD5, &(struct lane_kernel){16, md5_8_twice});
  check_kernel(LANE_MD5, &(struct lane_kernel){16, md5_16});
  check_kernel(LANE_SHA256, &(struct lane_kernel){4, sha256_4});
  check_kernel(LANE_SHA256, &(struct lane_kernel){8, sha256_8});
}

Test(lane_hash, every_length_with_every_cut) {
  for (size_t len = 0; len <= 200; len++) {
    uint8_t *bytes = noise_new(len);
    for (size_t cut = 0; cut <= len; cut++) {
      for (enum lane_kind kind = 0; kind < LANE_KINDS; kind++) {
        struct lane_hash h;
        lane_hash_begin(&h, kind);
        lane_hash_update(&h, bytes, cut);
        lane_hash_update(&h, nullptr, 0);
        lane_hash_update(&h, bytes + cut, len - cut);
        cr_assert(ends_as(&h, bytes, len), "%zu bytes, cut at %zu", len, cut);
      }
    }
    free(bytes);
  }
}

/* Feeds the streams in random pieces. More streams than a batch go to lane_jobs_finish. */
static void check_streams(enum lane_kind kind, unsigned count) {
  enum { LEN = 20000, COUNT_MAX = 64 };
  uint8_t *bytes = noise_new((size_t)count * LEN);
  struct lane_hash h[COUNT_MAX];
  struct lane_job jobs[COUNT_MAX], *open[COUNT_MAX];
  for (size_t s = 0; s < count; s++) {
    lane_hash_begin(&h[s], kind);
    jobs[s] = (struct lane_job){&h[s], bytes + s * LEN, 0};
  }
  for (unsigned open_count = count; open_count > 0;) {
    open_count = 0;
    for (unsigned s = 0; s < count; s++) {
      size_t piece = 1 + noise() % 2000;
      if (jobs[s].len == 0) jobs[s].len = MIN(piece, LEN - h[s].length);
      if (jobs[s].len > 0) open[open_count++] = &jobs[s];
    }
    if (open_count > LANE_WIDTH_MAX) {
      lane_jobs_finish(jobs, count);
      for (unsigned s = 0; s < count; s++) cr_assert_eq(jobs[s].len, 0);
    } else if (open_count > 0) {
      lane_jobs_advance(open, open_count, 1 + noise() % 8);
    }
  }
  for (size_t s = 0; s < count; s++) cr_assert(ends_as(&h[s], bytes + s * LEN, LEN));
  free(bytes);
}

Test(lane_hash, streams_join_and_leave_at_any_byte_with_any_choice_of_kernels) {
  for (unsigned count = 40; count > 0; count--) {
    for (enum lane_kind kind = 0; kind < LANE_KINDS; kind++) check_streams(kind, count);
    lane_calibrate(noisy_ns);
  }
}

static struct lane_plan plan_of(uint64_t one_ns, uint64_t four_ns, uint64_t eight_ns) {
  static const struct lane_kernel one = {1}, four = {4}, eight = {8};
  return lane_plan_of((struct lane_timing[]){{&one, one_ns}, {&four, four_ns}, {&eight, eight_ns}},
                      3);
}

Test(lane_plan, lanes_begin_where_they_are_faster) {
  const struct lane_plan plan = plan_of(150, 340, 470);
  static const unsigned widths[] = {0, 1, 1, 4, 4, 8, 8, 8, 8, 1};
  for (unsigned n = 1; n < ARRAY_LEN(widths); n++) cr_assert_eq(plan.first[n]->width, widths[n]);
  cr_assert_eq(plan.widths.least, 3);
  cr_assert_eq(plan.widths.most, 8);
}

Test(lane_plan, fast_sha_extensions_need_no_lanes) {
  const struct lane_plan plan = plan_of(50, 340, 470);
  for (unsigned n = 1; n <= LANE_WIDTH_MAX; n++) cr_assert_eq(plan.first[n]->width, 1);
  cr_assert_eq(plan.widths.most, 1);
}

Test(lane_plan, a_small_gain_is_taken_but_not_waited_for) {
  const struct lane_plan plan = plan_of(62, 340, 470);
  cr_assert_eq(plan.first[8]->width, 8);
  cr_assert_eq(plan.widths.most, 1);
}
