/* crc32c_fold.c: CRC32C by carry-less multiplication and the crc32 instruction side by side.
 *
 *   block = [front: folded, 128 bytes a step][a][b][c: three chains, 40 bytes each a step]
 *
 * The two use different units of the CPU, so a block goes through at their rates together: on a Zen
 * 3, 37 GB/s where either alone has 22. Folding: 128 bits of the message at distance d in front of
 * others stand for (low 64 bits * x^(d+32) + high * x^(d-32)) mod P there (Gopal and others, "Fast
 * CRC computation for generic polynomials using PCLMULQDQ", Intel 2009). The four sums are made one
 * as in sse42x3, by shifting each over what follows it; a shift is one multiplication by x^(8n-33)
 * and a crc32 of the product. Constants are bit-reflected as the sum is; the unit test checks them
 * by the result. */
#include "codec/sum/crc32c_kernel.h"

#if defined(__x86_64__)

#include <immintrin.h>

#define TARGET_FOLD __attribute__((target("avx2,pclmul,vpclmulqdq,sse4.2")))
#define FOLD_INLINE TARGET_FOLD static inline __attribute__((always_inline))

#define FOLD_STEP_BYTES 128u /* four registers of 32 bytes */
#define CHAIN_STEP_WORDS 5u
#define CHAIN_STEP_BYTES (8u * CHAIN_STEP_WORDS)

/* Where ISA-L has 512-bit registers to fold with, it is faster than this. */
bool crc32c_has_fold(void) {
  return __builtin_cpu_supports("avx2") && __builtin_cpu_supports("vpclmulqdq") &&
         __builtin_cpu_supports("sse4.2") && !__builtin_cpu_supports("avx512vl");
}

struct fold_constants {
  uint64_t low, high;
};

FOLD_INLINE __m256i fold_over(__m256i sum, __m256i by, __m256i next) {
  __m256i low = _mm256_clmulepi64_epi128(sum, by, 0x00);
  __m256i high = _mm256_clmulepi64_epi128(sum, by, 0x11);
  return _mm256_xor_si256(_mm256_xor_si256(low, high), next);
}

FOLD_INLINE __m256i fold_load(const uint8_t *at) {
  return _mm256_loadu_si256((const __m256i *)(const void *)at);
}

FOLD_INLINE __m256i fold_pair(uint64_t low, uint64_t high) {
  return _mm256_set_epi64x((long long)high, (long long)low, (long long)high, (long long)low);
}

/* The four registers stand side by side: 128 bytes into one sum. */
FOLD_INLINE uint32_t fold_end(const __m256i r[4]) {
  const __m256i by64 = fold_pair(0x740eef02, 0x9e4addf8);
  const __m256i by32 = fold_pair(0x1384aa63a, 0xba4fc28e);
  const __m128i by16 = _mm_set_epi64x(0x14cd00bd6, 0xf20c0dfe);
  __m256i sum = fold_over(fold_over(r[0], by64, r[2]), by32, fold_over(r[1], by64, r[3]));
  __m128i first = _mm256_castsi256_si128(sum), last = _mm256_extracti128_si256(sum, 1);
  last = _mm_xor_si128(last, _mm_xor_si128(_mm_clmulepi64_si128(first, by16, 0x00),
                                           _mm_clmulepi64_si128(first, by16, 0x11)));
  uint64_t state = _mm_crc32_u64(0, (uint64_t)_mm_cvtsi128_si64(last));
  return (uint32_t)_mm_crc32_u64(state, (uint64_t)_mm_extract_epi64(last, 1));
}

/* What `state` becomes behind n zero bytes; by = x^(8n-33). */
FOLD_INLINE uint64_t shift_over(uint64_t state, uint32_t by) {
  __m128i product =
      _mm_clmulepi64_si128(_mm_cvtsi64_si128((long long)state), _mm_cvtsi32_si128((int)by), 0x00);
  return _mm_crc32_u64(0, (uint64_t)_mm_cvtsi128_si64(product));
}

/* x^(8n-33) for n = 1, 2 and 3 chains. */
struct chain_shifts {
  uint32_t one, two, three;
};

/* One block: `alone` steps of folding, then `both` of the two kinds together. */
FOLD_INLINE uint32_t fold_block(uint32_t state, const uint8_t *data, const unsigned alone,
                                const unsigned both, const struct chain_shifts shifts) {
  const __m256i by128 = fold_pair(0x6992cea2, 0xd3b6092);
  const uint8_t *a = data + (size_t)FOLD_STEP_BYTES * (1 + alone + both);
  const uint8_t *b = a + (size_t)CHAIN_STEP_BYTES * both, *c = b + (size_t)CHAIN_STEP_BYTES * both;
  __m256i r[4];
#pragma GCC unroll 4
  for (unsigned i = 0; i < 4; i++) r[i] = fold_load(data + 32 * i);
  r[0] = _mm256_xor_si256(r[0], _mm256_set_epi64x(0, 0, 0, (long long)(uint64_t)state));
  for (unsigned step = 0; step < alone; step++) {
    data += FOLD_STEP_BYTES;
#pragma GCC unroll 4
    for (unsigned i = 0; i < 4; i++) r[i] = fold_over(r[i], by128, fold_load(data + 32 * i));
  }
  uint64_t sum_a = 0, sum_b = 0, sum_c = 0, word;
  for (unsigned step = 0; step < both; step++) {
    data += FOLD_STEP_BYTES;
#pragma GCC unroll 4
    for (unsigned i = 0; i < 4; i++) r[i] = fold_over(r[i], by128, fold_load(data + 32 * i));
#pragma GCC unroll 5
    for (unsigned i = 0; i < CHAIN_STEP_WORDS; i++) {
      memcpy(&word, a + 8 * i, sizeof word);
      sum_a = _mm_crc32_u64(sum_a, word);
      memcpy(&word, b + 8 * i, sizeof word);
      sum_b = _mm_crc32_u64(sum_b, word);
      memcpy(&word, c + 8 * i, sizeof word);
      sum_c = _mm_crc32_u64(sum_c, word);
    }
    a += CHAIN_STEP_BYTES;
    b += CHAIN_STEP_BYTES;
    c += CHAIN_STEP_BYTES;
  }
  return (uint32_t)(shift_over(fold_end(r), shifts.three) ^ shift_over(sum_a, shifts.two) ^
                    shift_over(sum_b, shifts.one) ^ sum_c);
}

#define LONG_ALONE 3
#define LONG_BOTH 64
#define SHORT_ALONE 0
#define SHORT_BOTH 16
#define BLOCK_BYTES(alone, both) \
  (FOLD_STEP_BYTES * (1 + (alone) + (both)) + 3 * CHAIN_STEP_BYTES * (both))
static_assert(BLOCK_BYTES(LONG_ALONE, LONG_BOTH) == 16384, "units are multiples of it, or of");
static_assert(BLOCK_BYTES(SHORT_ALONE, SHORT_BOTH) == CRC32C_FOLD_BYTES_MIN, "this");

TARGET_FOLD uint32_t crc32c_fold(uint32_t state, const uint8_t *data, size_t len) {
  static const struct chain_shifts short_shifts = {0x6b749fb2, 0xdd66cbbb, 0xf48642e9};
  static const struct chain_shifts long_shifts = {0x22c3799f, 0xca110698, 0xf7ac8f1f};
  const size_t large = BLOCK_BYTES(LONG_ALONE, LONG_BOTH);
  for (; len >= large; data += large, len -= large)
    state = fold_block(state, data, LONG_ALONE, LONG_BOTH, long_shifts);
  for (; len >= CRC32C_FOLD_BYTES_MIN; data += CRC32C_FOLD_BYTES_MIN, len -= CRC32C_FOLD_BYTES_MIN)
    state = fold_block(state, data, SHORT_ALONE, SHORT_BOTH, short_shifts);
  return crc32c_sse42x3(state, data, len);
}

#else

/* ISO C wants something in every file. */
extern int crc32c_fold_is_for_x86;

#endif
