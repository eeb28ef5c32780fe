/* md5_test.c: every kernel and every way of cutting streams gives the MD5 that OpenSSL gives. */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "codec/md5/steps.h"

/* The shapes of AVX2 and AVX-512, built without those instruction sets. */
MD5_KERNEL(any_8, 8, 1, MD5_PIN_NOT)
MD5_KERNEL(any_8_twice, 8, 2, MD5_PIN_NOT)
MD5_KERNEL(any_16, 16, 1, MD5_PIN_NOT)

static uint32_t noise(void) {
  static uint64_t state = 1;
  state = state * 6364136223846793005u + 1;
  return (uint32_t)(state >> 33);
}

/* The size is exact, so that a sanitizer sees a read beyond the end. */
static uint8_t *noise_new(size_t len) {
  uint8_t *bytes = malloc(MAX(len, (size_t)1));
  for (size_t i = 0; i < len; i++) bytes[i] = (uint8_t)noise();
  return bytes;
}

static bool ends_as(struct md5 *m, const uint8_t *data, size_t len) {
  uint8_t ours[MD5_LEN], theirs[MD5_LEN];
  struct digest d;
  cr_assert_eq(digest_begin(&d, DIGEST_MD5), 0);
  digest_update(&d, data, len);
  digest_end(&d, theirs);
  md5_end(m, ours);
  return memcmp(ours, theirs, MD5_LEN) == 0;
}

static void check_kernel(const struct md5_kernel *kernel) {
  enum { BLOCKS = 5, LEN = BLOCKS * MD5_BLOCK_BYTES };
  struct md5_streams streams;
  struct md5 m[MD5_WIDTH_MAX];
  uint8_t *bytes[MD5_WIDTH_MAX];
  for (unsigned s = 0; s < kernel->width; s++) {
    bytes[s] = noise_new(s + LEN); /* Each stream has its own alignment and its own state. */
    md5_begin(&m[s]);
    md5_update(&m[s], bytes[s] + s, MD5_BLOCK_BYTES);
    streams.data[s] = bytes[s] + s + MD5_BLOCK_BYTES;
    for (unsigned w = 0; w < 4; w++) streams.state[w][s] = m[s].state[w];
  }
  kernel->run(&streams, BLOCKS - 1);
  for (unsigned s = 0; s < kernel->width; s++) {
    for (unsigned w = 0; w < 4; w++) m[s].state[w] = streams.state[w][s];
    m[s].length = LEN;
    cr_assert(ends_as(&m[s], bytes[s] + s, LEN), "stream %u of %u", s, kernel->width);
    free(bytes[s]);
  }
}

Test(md5, every_kernel_of_this_machine) {
  unsigned i = 0;
  while (md5_kernel_get(i)) check_kernel(md5_kernel_get(i++));
  cr_assert_geq(i, 4);
}

Test(md5, the_wide_shapes_on_any_machine) {
  check_kernel(&(struct md5_kernel){8, any_8});
  check_kernel(&(struct md5_kernel){16, any_8_twice});
  check_kernel(&(struct md5_kernel){16, any_16});
}

Test(md5, every_length_with_every_cut) {
  for (size_t len = 0; len <= 200; len++) {
    uint8_t *bytes = noise_new(len);
    for (size_t cut = 0; cut <= len; cut++) {
      struct md5 m;
      md5_begin(&m);
      md5_update(&m, bytes, cut);
      md5_update(&m, NULL, 0);
      md5_update(&m, bytes + cut, len - cut);
      cr_assert(ends_as(&m, bytes, len), "%zu bytes, cut at %zu", len, cut);
    }
    free(bytes);
  }
}

Test(md5, streams_join_and_leave_at_any_byte) {
  enum { LEN = 20000 };
  for (unsigned count = 1; count <= md5_width(); count++) {
    uint8_t *bytes = noise_new((size_t)count * LEN);
    struct md5 m[MD5_WIDTH_MAX];
    struct md5_job jobs[MD5_WIDTH_MAX], *open[MD5_WIDTH_MAX];
    for (size_t s = 0; s < count; s++) {
      md5_begin(&m[s]);
      jobs[s] = (struct md5_job){&m[s], bytes + s * LEN, 0};
    }
    for (unsigned open_count = count; open_count > 0;) {
      open_count = 0;
      for (unsigned s = 0; s < count; s++) {
        size_t piece = 1 + noise() % 2000;
        if (jobs[s].len == 0) jobs[s].len = MIN(piece, LEN - m[s].length);
        if (jobs[s].len > 0) open[open_count++] = &jobs[s];
      }
      if (open_count > 0) md5_advance(open, open_count, 1 + noise() % 8);
    }
    for (size_t s = 0; s < count; s++) cr_assert(ends_as(&m[s], bytes + s * LEN, LEN));
    free(bytes);
  }
}
