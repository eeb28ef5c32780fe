/* kernel.c: the shapes of the kernels that are worth having, and which CPU runs them. */

/* Only OpenSSL's older interface lets a stream's state move between its code and the lanes. */
#define OPENSSL_SUPPRESS_DEPRECATED
#include <openssl/sha.h>

#include "codec/lanes/md5_steps.h"
#include "codec/lanes/sha256_steps.h"
#include "config/util/cpu.h"

/* Sanitizers would make every PUT up to twenty times slower. They see the unit test's shapes. */
#define ANY_CPU __attribute__((no_sanitize("address", "thread", "undefined")))
#define KERNEL(cpu, hash, ...) cpu hash##_KERNEL(__VA_ARGS__)

KERNEL(ANY_CPU, MD5, md5_scalar_1, 1, 1, LANE_PIN_WORD)
KERNEL(ANY_CPU, MD5, md5_scalar_2, 1, 2, LANE_PIN_WORD)
/* These three are SSE2 on x86-64 and NEON on arm64. */
KERNEL(ANY_CPU, MD5, md5_vector_4, 4, 1, LANE_PIN_VECTOR)
KERNEL(ANY_CPU, MD5, md5_vector_8, 4, 2, LANE_PIN_VECTOR)
KERNEL(ANY_CPU, SHA256, sha256_vector_4, 4, SHA256_SINGLE)

/* OpenSSL uses the CPU's SHA extensions if it has them. */
static void sha256_openssl_1(struct lane_streams *streams, size_t blocks) {
  SHA256_CTX context;
  SHA256_Init(&context);
  for (unsigned w = 0; w < LANE_STATE_WORDS; w++) context.h[w] = streams->state[w][0];
  SHA256_Update(&context, streams->data[0], blocks * LANE_BLOCK_BYTES);
  for (unsigned w = 0; w < LANE_STATE_WORDS; w++) streams->state[w][0] = context.h[w];
}

#if defined(__x86_64__)

#define AVX2 __attribute__((target("avx2"))) ANY_CPU
/* AVX-512 rotates in one instruction, which helps narrower vectors too. */
#define AVX512 __attribute__((target("avx512f,avx512vl"))) ANY_CPU

KERNEL(AVX2, MD5, md5_avx2_8, 8, 1, LANE_PIN_VECTOR)
KERNEL(AVX2, MD5, md5_avx2_16, 8, 2, LANE_PIN_VECTOR)
KERNEL(AVX512, MD5, md5_avx512_4, 4, 1, LANE_PIN_VECTOR)
KERNEL(AVX512, MD5, md5_avx512_8, 8, 1, LANE_PIN_VECTOR)
KERNEL(AVX512, MD5, md5_avx512_16, 16, 1, LANE_PIN_VECTOR)
KERNEL(AVX2, SHA256, sha256_avx2_4, 8, SHA256_DOUBLE)
KERNEL(AVX2, SHA256, sha256_avx2_8, 8, SHA256_SINGLE)
KERNEL(AVX512, SHA256, sha256_avx512_8, 8, SHA256_SINGLE)

static bool has_avx2(void) {
  return __builtin_cpu_supports("avx2");
}

static bool has_avx512(void) {
  return __builtin_cpu_supports("avx512f") && __builtin_cpu_supports("avx512vl");
}

static bool has_fast_512_bits(void) {
  return has_avx512() && !cpu_throttles_512_bits();
}

#endif

static const struct lane_kernel md5_kernels[LANE_KERNELS_MAX] = {
    {.width = 1, .run = md5_scalar_1},
    {.width = 2, .run = md5_scalar_2},
    {.width = 4, .run = md5_vector_4},
    {.width = 8, .run = md5_vector_8},
#if defined(__x86_64__)
    {.width = 8, .run = md5_avx2_8, .supported = has_avx2},
    {.width = 16, .run = md5_avx2_16, .supported = has_avx2},
    {.width = 4, .run = md5_avx512_4, .supported = has_avx512},
    {.width = 8, .run = md5_avx512_8, .supported = has_avx512},
    {.width = 16, .run = md5_avx512_16, .supported = has_fast_512_bits},
#endif
};

static const struct lane_kernel sha256_kernels[LANE_KERNELS_MAX] = {
    {.width = 1, .run = sha256_openssl_1},
    {.width = 4, .run = sha256_vector_4},
#if defined(__x86_64__)
    {.width = 4, .run = sha256_avx2_4, .supported = has_avx2},
    {.width = 8, .run = sha256_avx2_8, .supported = has_avx2},
    {.width = 8, .run = sha256_avx512_8, .supported = has_avx512},
#endif
};

const struct lane_kernel *lane_kernel_get(enum lane_kind kind, unsigned i) {
  const struct lane_kernel *kernels = kind == LANE_MD5 ? md5_kernels : sha256_kernels;
  for (unsigned at = 0; at < LANE_KERNELS_MAX && kernels[at].run; at++) {
    if (kernels[at].supported && !kernels[at].supported()) continue;
    if (i-- == 0) return &kernels[at];
  }
  return nullptr;
}
