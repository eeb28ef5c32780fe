/* gf_kernel.c: see gf_kernel.h.
 *
 *   some vectors of every input at a time | single vectors | a masked rest
 *
 * The number of outputs is a constant in each loop, so that their sums stay in registers; the
 * inputs' checksums are folded from step to step in a small array, one vector each. Folding is that
 * of crc32c_fold.c: 512 bits of the message stand for their product with x^512 further on. */
#include "codec/gf_kernel.h"

#include <assert.h>
#include <isa-l/erasure_code.h>
#include <pthread.h>
#include <stdatomic.h>

#include "codec/codec.h"
#include "codec/sum/crc32c_kernel.h"

static _Atomic bool gf_forbidden;

void codec_allow_gfni(bool allowed) {
  atomic_store_explicit(&gf_forbidden, !allowed, memory_order_relaxed);
}

static uint64_t matrices[256];
static pthread_once_t matrices_once = PTHREAD_ONCE_INIT;

/* Byte 7-i of a matrix selects the bits of the factor that sum to bit i of the product. */
static void matrices_make(void) {
  for (unsigned c = 0; c < 256; c++)
    for (unsigned j = 0; j < 8; j++) {
      uint8_t product = gf_mul((uint8_t)c, (uint8_t)(1u << j));
      for (unsigned i = 0; i < 8; i++)
        matrices[c] |= (uint64_t)(product >> i & 1) << ((7 - i) * 8 + j);
    }
}

uint64_t gf_kernel_matrix(uint8_t coefficient) {
  pthread_once(&matrices_once, matrices_make);
  return matrices[coefficient];
}

#if defined(__x86_64__)

#include <immintrin.h>

#define TARGET_GF __attribute__((target("avx512f,avx512bw,avx512vl,gfni,pclmul,vpclmulqdq,sse4.2")))
#define GF_INLINE TARGET_GF static inline __attribute__((always_inline))
#define VEC_BYTES sizeof(__m512i)
/* The loop takes this many vectors of one input before it turns to the next. With two, the cache
 * misses of the inputs overlap. With checksums four are as fast, and load and store the sums half
 * as often. */
#define STEP_VECTORS 2
#define STEP_VECTORS_SUMMING 4

static bool gf_supported(void) {
  return __builtin_cpu_supports("avx512bw") && __builtin_cpu_supports("avx512vl") &&
         __builtin_cpu_supports("gfni") && __builtin_cpu_supports("vpclmulqdq");
}

bool codec_uses_gfni(void) {
  return gf_supported() && !atomic_load_explicit(&gf_forbidden, memory_order_relaxed);
}

/* ---- checksums ---- */

/* Folds `ahead` over a distance of `vectors` vectors and adds it to `next`. The constants are
 * x^(d+32) and x^(d-32) for a distance of d bits, reflected. */
GF_INLINE __m512i fold(__m512i ahead, const unsigned vectors, __m512i next) {
  static const uint64_t by[STEP_VECTORS_SUMMING][2] = {{0x740eef02, 0x9e4addf8},
                                                       {0x6992cea2, 0x0d3b6092},
                                                       {0xa87ab8a8, 0xab7aff2a},
                                                       {0xdcb17aa4, 0xb9e02b86}};
  const __m512i factor = _mm512_broadcast_i32x4(
      _mm_set_epi64x((long long)by[vectors - 1][1], (long long)by[vectors - 1][0]));
  return _mm512_ternarylogic_epi64(_mm512_clmulepi64_epi128(ahead, factor, 0x00),
                                   _mm512_clmulepi64_epi128(ahead, factor, 0x11), next, 0x96);
}

/* All vectors of a step: each is carried to the last one's place, so that none waits for another.
 */
GF_INLINE __m512i fold_step(__m512i sum, const __m512i *x, const unsigned vectors) {
  if (vectors == 1) return fold(sum, 1, x[0]);
  return fold(sum, 4, fold(x[0], 3, fold(x[1], 2, fold(x[2], 1, x[3]))));
}

/* A sum so far, as a vector that stands right before what comes next: the sum carried back over 64
 * bytes, which is a product with x^(-512-33). */
TARGET_GF static __m512i fold_begin(uint32_t state) {
  __m128i back =
      _mm_clmulepi64_si128(_mm_cvtsi32_si128((int)state), _mm_cvtsi32_si128(0x0e6e0c8a), 0);
  uint64_t before = _mm_crc32_u64(0, (uint64_t)_mm_cvtsi128_si64(back));
  return _mm512_zextsi128_si512(_mm_cvtsi64_si128((long long)before));
}

TARGET_GF static uint32_t fold_end(__m512i sum) {
  const __m256i by32 = _mm256_broadcastsi128_si256(_mm_set_epi64x(0xba4fc28e, 0x1384aa63a));
  const __m128i by16 = _mm_set_epi64x(0x14cd00bd6, 0xf20c0dfe);
  __m256i first = _mm512_castsi512_si256(sum), last = _mm512_extracti64x4_epi64(sum, 1);
  last = _mm256_ternarylogic_epi64(_mm256_clmulepi64_epi128(first, by32, 0x00),
                                   _mm256_clmulepi64_epi128(first, by32, 0x11), last, 0x96);
  __m128i front = _mm256_castsi256_si128(last), end = _mm256_extracti128_si256(last, 1);
  end = _mm_ternarylogic_epi64(_mm_clmulepi64_si128(front, by16, 0x00),
                               _mm_clmulepi64_si128(front, by16, 0x11), end, 0x96);
  uint64_t state = _mm_crc32_u64(0, (uint64_t)_mm_cvtsi128_si64(end));
  return (uint32_t)_mm_crc32_u64(state, (uint64_t)_mm_extract_epi64(end, 1));
}

/* ---- products ---- */

struct gf_pass {
  const uint64_t *products;
  const uint8_t *const *in;
  uint8_t *const *out;
  unsigned k;
  uint32_t out_summed;
  __m512i in_sums[MAP_SLOTS_MAX], out_sums[GF_KERNEL_ROWS_MAX];
};

/* `vectors` of each unit, from byte `at` on; `mask` says which bytes of the last one exist. */
GF_INLINE void gf_column(struct gf_pass *p, size_t at, const unsigned rows, const unsigned vectors,
                         __mmask64 mask, const bool summing) {
  __m512i sum[GF_KERNEL_ROWS_MAX][STEP_VECTORS_SUMMING], x[STEP_VECTORS_SUMMING];
#pragma GCC unroll 6
  for (unsigned r = 0; r < rows; r++)
#pragma GCC unroll 4
    for (unsigned v = 0; v < vectors; v++) sum[r][v] = _mm512_setzero_si512();
  const uint64_t *product = p->products;
  for (unsigned i = 0; i < p->k; i++) {
    const uint8_t *from = p->in[i] + at;
#pragma GCC unroll 4
    for (unsigned v = 0; v < vectors; v++)
      x[v] = vectors == 1 ? _mm512_maskz_loadu_epi8(mask, from)
                          : _mm512_loadu_si512(from + v * VEC_BYTES);
#pragma GCC unroll 6
    for (unsigned r = 0; r < rows; r++) {
      __m512i by = _mm512_set1_epi64((long long)*product++);
#pragma GCC unroll 4
      for (unsigned v = 0; v < vectors; v++)
        sum[r][v] = _mm512_xor_si512(sum[r][v], _mm512_gf2p8affine_epi64_epi8(x[v], by, 0));
    }
    if (!summing) continue;
    p->in_sums[i] = fold_step(p->in_sums[i], x, vectors);
  }
#pragma GCC unroll 6
  for (unsigned r = 0; r < rows; r++) {
    uint8_t *to = p->out[r] + at;
#pragma GCC unroll 4
    for (unsigned v = 0; v < vectors; v++) {
      if (vectors == 1) {
        _mm512_mask_storeu_epi8(to, mask, sum[r][v]);
      } else {
        _mm512_storeu_si512(to + v * VEC_BYTES, sum[r][v]);
      }
    }
    if (summing && (p->out_summed >> r & 1))
      p->out_sums[r] = fold_step(p->out_sums[r], sum[r], vectors);
  }
}

GF_INLINE void gf_columns(struct gf_pass *p, size_t len, const unsigned rows, const bool summing) {
  const unsigned vectors = summing ? STEP_VECTORS_SUMMING : STEP_VECTORS;
  const size_t step = vectors * VEC_BYTES;
  size_t at = 0;
  for (; at + step <= len; at += step) gf_column(p, at, rows, vectors, 0, summing);
  for (; at + VEC_BYTES <= len; at += VEC_BYTES) gf_column(p, at, rows, 1, ~UINT64_C(0), summing);
  if (at < len) gf_column(p, at, rows, 1, (UINT64_C(1) << (len - at)) - 1, false);
}

#define GF_ROWS(n)                                                            \
  TARGET_GF static void gf_rows##n(struct gf_pass *p, size_t len) {           \
    gf_columns(p, len, n, false);                                             \
  }                                                                           \
  TARGET_GF static void gf_rows##n##_summing(struct gf_pass *p, size_t len) { \
    gf_columns(p, len, n, true);                                              \
  }
GF_ROWS(1)
GF_ROWS(2)
GF_ROWS(3)
GF_ROWS(4)
GF_ROWS(5)
GF_ROWS(6)

static void (*const gf_loops[GF_KERNEL_ROWS_MAX][2])(struct gf_pass *, size_t) = {
    {gf_rows1, gf_rows1_summing}, {gf_rows2, gf_rows2_summing}, {gf_rows3, gf_rows3_summing},
    {gf_rows4, gf_rows4_summing}, {gf_rows5, gf_rows5_summing}, {gf_rows6, gf_rows6_summing}};

TARGET_GF void gf_kernel_run(const uint64_t *products, unsigned k, unsigned rows,
                             const uint8_t *const *in, uint8_t *const *out, size_t len,
                             struct gf_sums *sums) {
  struct gf_pass p;
  p.products = products;
  p.in = in;
  p.out = out;
  p.k = k;
  if (!sums) {
    gf_loops[rows - 1][0](&p, len);
    return;
  }
  p.out_summed = sums->out_summed;
  for (unsigned i = 0; i < k; i++) p.in_sums[i] = fold_begin(sums->in[i]);
  for (unsigned r = 0; r < rows; r++) p.out_sums[r] = fold_begin(sums->out[r]);
  assert(rows >= 1 && rows <= GF_KERNEL_ROWS_MAX);
  gf_loops[rows - 1][1](&p, len);
  size_t folded = len / VEC_BYTES * VEC_BYTES;
  for (unsigned i = 0; i < k; i++)
    sums->in[i] = crc32c_sse42(fold_end(p.in_sums[i]), in[i] + folded, len - folded);
  for (unsigned r = 0; r < rows; r++)
    if (sums->out_summed >> r & 1)
      sums->out[r] = crc32c_sse42(fold_end(p.out_sums[r]), out[r] + folded, len - folded);
}

#else

bool codec_uses_gfni(void) {
  return false;
}

void gf_kernel_run(const uint64_t *products, unsigned k, unsigned rows, const uint8_t *const *in,
                   uint8_t *const *out, size_t len, struct gf_sums *sums) {
  /* never called: see codec_uses_gfni */
}

#endif
