/* gf_kernel_test.c: products and checksums of the GFNI loop are those of plain arithmetic, at any
 * address, up to the last byte before an inaccessible page. */
#include "codec/gf_kernel.h"

#include <criterion/criterion.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "codec/codec.h"
#include "codec/sum/crc32c_kernel.h"

#define INPUTS_MAX 20
#define UNITS_MAX (INPUTS_MAX + GF_KERNEL_ROWS_MAX)
#define LEN_MAX 4096

/* a * b mod x^8 + x^4 + x^3 + x^2 + 1. */
static uint8_t multiply(uint8_t a, uint8_t b) {
  uint8_t product = 0;
  for (; b; b >>= 1) {
    if (b & 1) product ^= a;
    a = (uint8_t)(a << 1 ^ (a & 0x80 ? 0x1d : 0));
  }
  return product;
}

/* Units that end where a forbidden page begins. */
struct bed {
  uint8_t *map[UNITS_MAX], *end[UNITS_MAX];
  size_t page;
};

static void bed_open(struct bed *b) {
  b->page = (size_t)sysconf(_SC_PAGESIZE);
  size_t room = DIV_UP(LEN_MAX + 64, b->page) * b->page;
  for (unsigned u = 0; u < UNITS_MAX; u++) {
    b->map[u] =
        mmap(nullptr, room + b->page, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    cr_assert_neq(b->map[u], MAP_FAILED);
    b->end[u] = b->map[u] + room;
    cr_assert_eq(mprotect(b->end[u], b->page, PROT_NONE), 0);
    for (size_t i = 0; i < room; i++) b->map[u][i] = (uint8_t)(i * i * (u + 3) >> 5 ^ i * 31);
  }
}

static void bed_close(struct bed *b) {
  size_t room = DIV_UP(LEN_MAX + 64, b->page) * b->page;
  for (unsigned u = 0; u < UNITS_MAX; u++) munmap(b->map[u], room + b->page);
}

static uint8_t coefficient_of(unsigned k, unsigned r, unsigned i) {
  return (uint8_t)(k * 29 + r * 71 + i * 113);
}

/* `shift` moves the units away from the forbidden page, to odd addresses. */
static void check(struct bed *b, unsigned k, unsigned rows, size_t len, size_t shift) {
  uint64_t products[INPUTS_MAX * GF_KERNEL_ROWS_MAX];
  const uint8_t *in[INPUTS_MAX];
  uint8_t *out[GF_KERNEL_ROWS_MAX], expected[GF_KERNEL_ROWS_MAX][LEN_MAX];
  struct gf_sums sums = {.out_summed = 0x2d}, before;
  memset(expected, 0, sizeof expected);
  for (unsigned i = 0; i < k; i++) {
    in[i] = b->end[i] - len - shift * (i + 1) % 64;
    sums.in[i] = 0x9e3779b9u * (i + 1);
  }
  for (unsigned r = 0; r < rows; r++) {
    out[r] = b->end[INPUTS_MAX + r] - len - shift * r % 64;
    sums.out[r] = 0x85ebca6bu * (r + 1);
    out[r][-1] = 0x77;
    for (unsigned i = 0; i < k; i++) {
      uint8_t c = coefficient_of(k, r, i);
      products[i * rows + r] = gf_kernel_matrix(c);
      for (size_t at = 0; at < len; at++) expected[r][at] ^= multiply(c, in[i][at]);
    }
  }
  before = sums;
  for (int summing = 0; summing <= 1; summing++) {
    for (unsigned r = 0; r < rows; r++) memset(out[r], 0x5a, len);
    gf_kernel_run(products, k, rows, in, out, len, summing ? &sums : nullptr);
    for (unsigned r = 0; r < rows; r++) {
      cr_assert(len == 0 || memcmp(out[r], expected[r], len) == 0, "%u+%u, %zu bytes", k, rows,
                len);
      cr_assert_eq(out[r][-1], 0x77);
    }
  }
  for (unsigned i = 0; i < k; i++) cr_assert_eq(sums.in[i], crc32c_table(before.in[i], in[i], len));
  for (unsigned r = 0; r < rows; r++)
    cr_assert_eq(sums.out[r], before.out_summed >> r & 1 ? crc32c_table(before.out[r], out[r], len)
                                                         : before.out[r]);
}

Test(gf_kernel, products_and_sums_are_those_of_plain_arithmetic) {
  if (!codec_uses_gfni()) cr_skip_test("this CPU has no AVX-512 with GFNI");
  struct bed b;
  bed_open(&b);
  static const size_t lengths[] = {0,   1,   7,   63,  64,  65,   128, 200,
                                   255, 256, 257, 320, 511, 1111, 4096};
  for (unsigned rows = 1; rows <= GF_KERNEL_ROWS_MAX; rows++)
    for (unsigned k = 1; k <= INPUTS_MAX; k += k < 5 ? 1 : 5)
      for (unsigned l = 0; l < ARRAY_LEN(lengths); l++)
        for (size_t shift = 0; shift <= 13; shift += 13) check(&b, k, rows, lengths[l], shift);
  bed_close(&b);
}

Test(gf_kernel, every_coefficient_multiplies_every_byte) {
  if (!codec_uses_gfni()) cr_skip_test("this CPU has no AVX-512 with GFNI");
  uint8_t bytes[256], product[256], *out = product;
  const uint8_t *in = bytes;
  for (unsigned i = 0; i < 256; i++) bytes[i] = (uint8_t)i;
  for (unsigned c = 0; c < 256; c++) {
    uint64_t matrix = gf_kernel_matrix((uint8_t)c);
    gf_kernel_run(&matrix, 1, 1, &in, &out, sizeof product, nullptr);
    for (unsigned i = 0; i < 256; i++) cr_assert_eq(product[i], multiply((uint8_t)c, (uint8_t)i));
  }
}

/* Many stripes of many shapes: what the loop makes is what ISA-L makes, parity and sums. */
Test(gf_kernel, isal_gives_the_same) {
  if (!codec_uses_gfni()) cr_skip_test("this CPU has no AVX-512 with GFNI");
  static const struct profile profiles[] = {{TECHNIQUE_REED_SOL_VAN, 4, 2, 4096},
                                            {TECHNIQUE_REED_SOL_VAN, 10, 4, 4096},
                                            {TECHNIQUE_CAUCHY, 6, 3, 4096},
                                            {TECHNIQUE_CAUCHY, 9, 7, 4096}};
  enum { LEN = 40007 }; /* more than a block of the coder that makes more than six rows */
  uint8_t *memory = malloc((size_t)LEN * MAP_SLOTS_MAX),
          *other = malloc((size_t)LEN * MAP_SLOTS_MAX);
  cr_assert(memory && other);
  for (size_t i = 0; i < (size_t)LEN * MAP_SLOTS_MAX; i++) memory[i] = (uint8_t)(i * i >> 7);
  for (unsigned p = 0; p < ARRAY_LEN(profiles); p++) {
    unsigned k = profiles[p].k, n = profile_n(&profiles[p]);
    const uint8_t *data[MAP_SLOTS_MAX];
    uint8_t *a[MAP_SLOTS_MAX], *b[MAP_SLOTS_MAX];
    uint32_t sums[MAP_SLOTS_MAX] = {7, 8, 9}, plain[MAP_SLOTS_MAX] = {7, 8, 9};
    for (unsigned i = 0; i < k; i++) data[i] = memory + (size_t)LEN * i;
    for (unsigned i = k; i < n; i++) {
      a[i - k] = memory + (size_t)LEN * i;
      b[i - k] = other + (size_t)LEN * i;
    }
    struct codec *c;
    cr_assert_eq(codec_new(&profiles[p], &c), 0);
    codec_encode_crc(c, data, a, LEN, nullptr, sums);
    codec_allow_gfni(false);
    cr_assert_not(codec_uses_gfni());
    codec_encode_crc(c, data, b, LEN, nullptr, plain);
    codec_allow_gfni(true);
    for (unsigned i = 0; i < n - k; i++) cr_assert_eq(memcmp(a[i], b[i], LEN), 0);
    cr_assert_eq(memcmp(sums, plain, n * sizeof *sums), 0);
    codec_free(c);
  }
  free(memory);
  free(other);
}
