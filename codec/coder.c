/* coder.c: see coder.h. */
#include "codec/coder.h"

#include <assert.h>
#include <errno.h>
#include <isa-l/erasure_code.h>
#include <stdlib.h>

#include "codec/codec.h"
#include "codec/xor/blocks.h"
#include "codec/xor/kernel.h"
#include "config/util/cpu.h"

/* ISA-L makes up to six outputs in one pass over the inputs: the call is passed on as it is. More
 * need further passes, which should find the inputs in the cache: k blocks of this size fit a
 * second-level cache of 1 MiB. */
#define CODER_PASS_ROWS 6
#define CODER_BLOCK_BYTES ((size_t)32 << 10)
/* ISA-L takes an int. */
#define CODER_CALL_BYTES_MAX ((size_t)1 << 30)
/* Rows of XOR share inputs: blocks that a first-level cache holds. */
#define CODER_XOR_BLOCK_BYTES ((size_t)8 << 10)

/* Groups of rows, each with the products of an input side by side. */
static void fill_products(uint64_t *products, const uint8_t *coefficients, unsigned k,
                          unsigned rows) {
  for (unsigned first = 0; first < rows; first += GF_KERNEL_ROWS_MAX) {
    unsigned end = MIN(first + GF_KERNEL_ROWS_MAX, rows);
    for (unsigned i = 0; i < k; i++)
      for (unsigned r = first; r < end; r++)
        *products++ = gf_kernel_matrix(coefficients[r * k + i]);
  }
}

int coder_open(struct coder *c, const uint8_t *coefficients, unsigned k, unsigned rows) {
  struct coder coder = {.k = k, .rows = rows};
  coder.is_xor = matrix_all_bits(coefficients, (size_t)k * rows);
  if (coder.is_xor) {
    for (unsigned i = 0; i < k * rows; i++)
      coder.inputs[i / k] |= (uint32_t)coefficients[i] << i % k;
    assert(k > 0);
    coder.is_sum = rows == 1 && coder.inputs[0] == (UINT32_C(1) << (k - 1) << 1) - 1;
  } else {
    coder.tables = malloc((size_t)GF_TABLE_BYTES * k * rows);
    if (!coder.tables) return -ENOMEM;
    if (codec_uses_gfni()) {
      coder.products = malloc(sizeof *coder.products * k * rows);
      if (coder.products) fill_products(coder.products, coefficients, k, rows);
    }
    ec_init_tables((int)k, (int)rows, (unsigned char *)coefficients, coder.tables);
  }
  *c = coder;
  return 0;
}

void coder_close(struct coder *c) {
  free(c->tables);
  free(c->products);
}

static void run_xor(const struct coder *c, const uint8_t *const *in, uint8_t *const *out,
                    size_t len) {
  const uint8_t *from[MAP_SLOTS_MAX];
  size_t block = c->rows > 1 ? CODER_XOR_BLOCK_BYTES : len;
  for (size_t at = 0; at < len; at += block) {
    for (unsigned row = 0; row < c->rows; row++) {
      unsigned n = 0;
      for (uint32_t left = c->inputs[row]; left; left &= left - 1)
        from[n++] = in[__builtin_ctz(left)] + at;
      xor_blocks_of(out[row] + at, from, n, MIN(block, len - at), len * (c->k + c->rows));
    }
  }
}

static void run_products(const struct coder *c, const uint8_t *const *in, uint8_t *const *out,
                         size_t len) {
  if (c->rows <= GF_KERNEL_ROWS_MAX) {
    gf_kernel_run(c->products, c->k, c->rows, in, out, len, nullptr);
    return;
  }
  const uint8_t *from[MAP_SLOTS_MAX];
  uint8_t *to[MAP_SLOTS_MAX];
  for (size_t at = 0; at < len; at += CODER_BLOCK_BYTES) {
    const uint64_t *products = c->products;
    for (unsigned i = 0; i < c->k; i++) from[i] = in[i] + at;
    for (unsigned i = 0; i < c->rows; i++) to[i] = out[i] + at;
    for (unsigned first = 0; first < c->rows; first += GF_KERNEL_ROWS_MAX) {
      unsigned rows = MIN(GF_KERNEL_ROWS_MAX, c->rows - first);
      gf_kernel_run(products, c->k, rows, from, to + first, MIN(CODER_BLOCK_BYTES, len - at),
                    nullptr);
      products += (size_t)c->k * rows;
    }
  }
}

bool coder_can_sum(const struct coder *c) {
  return c->products && c->rows <= GF_KERNEL_ROWS_MAX && codec_uses_gfni();
}

static void run_isal(const struct coder *c, unsigned char **in, unsigned char **out, size_t len) {
  typeof(ec_encode_data) *encode = ec_encode_data;
#if defined(__x86_64__)
  /* These CPUs lack GFNI, so ec_init_tables has made the tables that AVX2 takes. */
  if (cpu_throttles_512_bits()) encode = ec_encode_data_avx2;
#endif
  encode((int)len, (int)c->k, (int)c->rows, c->tables, in, out);
  cpu_clear_upper_halves();
}

void coder_run(const struct coder *c, const uint8_t *const *in, uint8_t *const *out, size_t len) {
  if (c->is_sum) {
    xor_blocks(out[0], in, c->k, len);
    return;
  }
  if (c->is_xor) {
    run_xor(c, in, out, len);
    return;
  }
  if (c->products && codec_uses_gfni()) {
    run_products(c, in, out, len);
    return;
  }
  size_t block = c->rows > CODER_PASS_ROWS ? CODER_BLOCK_BYTES : CODER_CALL_BYTES_MAX;
  if (len <= block) { /* ISA-L writes to no input; its prototype is older than const */
    run_isal(c, (unsigned char **)in, (unsigned char **)out, len);
    return;
  }
  unsigned char *from[MAP_SLOTS_MAX], *to[MAP_SLOTS_MAX];
  for (size_t at = 0; at < len; at += block) {
    for (unsigned i = 0; i < c->k; i++) from[i] = (unsigned char *)in[i] + at;
    for (unsigned i = 0; i < c->rows; i++) to[i] = out[i] + at;
    size_t part = MIN(block, len - at);
    run_isal(c, from, to, part);
  }
}
