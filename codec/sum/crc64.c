/* crc64.c: see crc64.h.
 *
 * The portable kernel looks up eight bytes at a time in eight tables. The other kernels first fold
 * the message into one block that has the same remainder, and leave that block and the tail to the
 * tables. To fold, a kernel multiplies each 64-bit word of a block, without carries, by the power
 * of x that moves it onto the next block, and adds it there (Gopal and others, "Fast CRC
 * computation for generic polynomials using PCLMULQDQ", Intel 2009). */
#include "codec/sum/crc64.h"

#include <pthread.h>

#if defined(__x86_64__)
#include <immintrin.h>
#elif defined(__AARCH64EL__)
#include <arm_neon.h>
#include <sys/auxv.h>
#endif

#define SLICES 8
#define BLOCK_BYTES ((size_t)128)
#define KERNELS_MAX 3

/* Folds `block` over the `count` blocks at `data`. */
typedef void (*fold_fn)(uint8_t block[BLOCK_BYTES], const uint8_t *data, size_t count);

/* crc64_init writes these once. */
static pthread_once_t init_once = PTHREAD_ONCE_INIT;
static uint64_t slices[SLICES][256];
static uint64_t factors[2];        /* for the first and the second word of 16 bytes */
static fold_fn folds[KERNELS_MAX]; /* NULL for the portable kernel */
static unsigned kernel_count = 1;

#if defined(__x86_64__)

#define TARGET_PCLMUL __attribute__((target("pclmul")))
#define TARGET_VPCLMUL __attribute__((target("avx2,pclmul,vpclmulqdq")))

TARGET_PCLMUL static void fold_pclmul(uint8_t block[BLOCK_BYTES], const uint8_t *data,
                                      size_t count) {
  const __m128i by = _mm_loadu_si128((const void *)factors);
  __m128i lanes[BLOCK_BYTES / 16];
  memcpy(lanes, block, BLOCK_BYTES);
  for (; count > 0; count--, data += BLOCK_BYTES) {
#pragma GCC unroll 8
    for (size_t i = 0; i < BLOCK_BYTES / 16; i++)
      lanes[i] = _mm_clmulepi64_si128(lanes[i], by, 0x00) ^
                 _mm_clmulepi64_si128(lanes[i], by, 0x11) ^
                 _mm_loadu_si128((const void *)(data + 16 * i));
  }
  memcpy(block, lanes, BLOCK_BYTES);
}

TARGET_VPCLMUL static void fold_vpclmul(uint8_t block[BLOCK_BYTES], const uint8_t *data,
                                        size_t count) {
  const __m256i by = _mm256_broadcastsi128_si256(_mm_loadu_si128((const void *)factors));
  __m256i lanes[BLOCK_BYTES / 32];
  memcpy(lanes, block, BLOCK_BYTES);
  for (; count > 0; count--, data += BLOCK_BYTES) {
#pragma GCC unroll 4
    for (size_t i = 0; i < BLOCK_BYTES / 32; i++)
      lanes[i] = _mm256_clmulepi64_epi128(lanes[i], by, 0x00) ^
                 _mm256_clmulepi64_epi128(lanes[i], by, 0x11) ^
                 _mm256_loadu_si256((const void *)(data + 32 * i));
  }
  memcpy(block, lanes, BLOCK_BYTES);
}

#elif defined(__AARCH64EL__)

/* Returns the sum of the two products. This is assembly because clang 14 hides the intrinsics
 * unless the whole file is compiled for CPUs that have PMULL. */
static inline uint8x16_t pmull_both(uint8x16_t lane, uint64x2_t by) {
  uint8x16_t first, second;
  __asm__(".arch_extension aes\n\tpmull %0.1q, %2.1d, %3.1d\n\tpmull2 %1.1q, %2.2d, %3.2d"
          : "=&w"(first), "=w"(second)
          : "w"(lane), "w"(by));
  return first ^ second;
}

static void fold_pmull(uint8_t block[BLOCK_BYTES], const uint8_t *data, size_t count) {
  const uint64x2_t by = vld1q_u64(factors);
  uint8x16_t lanes[BLOCK_BYTES / 16];
  memcpy(lanes, block, BLOCK_BYTES);
  for (; count > 0; count--, data += BLOCK_BYTES) {
#pragma GCC unroll 8
    for (size_t i = 0; i < BLOCK_BYTES / 16; i++)
      lanes[i] = pmull_both(lanes[i], by) ^ vld1q_u8(data + 16 * i);
  }
  memcpy(block, lanes, BLOCK_BYTES);
}

#endif

/* Returns value * x^power modulo the polynomial. Bit 63 stands for x^0. */
static uint64_t times_x(uint64_t value, size_t power) {
  for (; power > 0; power--) value = value & 1 ? value >> 1 ^ CRC64NVME_POLYNOMIAL : value >> 1;
  return value;
}

static void crc64_init(void) {
  for (size_t s = 0; s < SLICES; s++)
    for (unsigned i = 0; i < 256; i++) slices[s][i] = times_x(i, 8 * (s + 1));
  /* The product of two reflected words comes out multiplied by x, so each power is one less. */
  factors[0] = times_x(UINT64_C(1) << 63, 8 * BLOCK_BYTES + 64 - 1);
  factors[1] = times_x(UINT64_C(1) << 63, 8 * BLOCK_BYTES - 1);
#if defined(__x86_64__)
  if (__builtin_cpu_supports("pclmul")) folds[kernel_count++] = fold_pclmul;
  if (__builtin_cpu_supports("avx2") && __builtin_cpu_supports("vpclmulqdq"))
    folds[kernel_count++] = fold_vpclmul;
#elif defined(__AARCH64EL__)
  if (getauxval(AT_HWCAP) & HWCAP_PMULL) folds[kernel_count++] = fold_pmull;
#endif
}

static uint64_t crc64_table(uint64_t state, const uint8_t *at, size_t len) {
  for (; len >= SLICES; at += SLICES, len -= SLICES) {
    uint64_t word = (uint64_t)at[0] | (uint64_t)at[1] << 8 | (uint64_t)at[2] << 16 |
                    (uint64_t)at[3] << 24 | (uint64_t)at[4] << 32 | (uint64_t)at[5] << 40 |
                    (uint64_t)at[6] << 48 | (uint64_t)at[7] << 56;
    word ^= state;
    state = slices[7][word & 0xff] ^ slices[6][word >> 8 & 0xff] ^ slices[5][word >> 16 & 0xff] ^
            slices[4][word >> 24 & 0xff] ^ slices[3][word >> 32 & 0xff] ^
            slices[2][word >> 40 & 0xff] ^ slices[1][word >> 48 & 0xff] ^ slices[0][word >> 56];
  }
  for (; len > 0; at++, len--) state = state >> 8 ^ slices[0][(state ^ *at) & 0xff];
  return state;
}

unsigned crc64_kernel_count(void) {
  pthread_once(&init_once, crc64_init);
  return kernel_count;
}

uint64_t crc64_nvme_with(unsigned kernel, uint64_t crc, const void *data, size_t len) {
  const uint8_t *at = data;
  uint64_t state = ~crc;
  pthread_once(&init_once, crc64_init);
  if (!folds[kernel] || len < 2 * BLOCK_BYTES) return ~crc64_table(state, at, len);
  uint8_t block[BLOCK_BYTES];
  size_t tail = len % BLOCK_BYTES;
  memcpy(block, at, BLOCK_BYTES);
  for (size_t i = 0; i < sizeof state; i++) block[i] ^= (uint8_t)(state >> 8 * i);
  folds[kernel](block, at + BLOCK_BYTES, len / BLOCK_BYTES - 1);
  return ~crc64_table(crc64_table(0, block, BLOCK_BYTES), at + len - tail, tail);
}

uint64_t crc64_nvme(uint64_t crc, const void *data, size_t len) {
  return crc64_nvme_with(crc64_kernel_count() - 1, crc, data, len);
}
