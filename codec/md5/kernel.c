/* kernel.c: the shapes of steps.h that are worth having, and which CPU runs them. */
#include "codec/md5/steps.h"

/* Sanitizers would make every PUT up to twenty times slower. They see the unit test's shapes. */
#define KERNEL(...) \
  __attribute__((no_sanitize("address", "thread", "undefined"))) MD5_KERNEL(__VA_ARGS__)

KERNEL(scalar_1, 1, 1, MD5_PIN_WORD)
KERNEL(scalar_2, 1, 2, MD5_PIN_WORD)
/* These two are SSE2 on x86-64 and NEON on arm64. */
KERNEL(vector_4, 4, 1, MD5_PIN_VECTOR)
KERNEL(vector_8, 4, 2, MD5_PIN_VECTOR)

#if defined(__x86_64__)

#define AVX2_KERNEL(...) __attribute__((target("avx2"))) KERNEL(__VA_ARGS__)
/* AVX-512 rotates in one instruction, which helps narrower vectors too. */
#define AVX512_KERNEL(...) __attribute__((target("avx512f,avx512vl"))) KERNEL(__VA_ARGS__)

AVX2_KERNEL(avx2_8, 8, 1, MD5_PIN_VECTOR)
AVX2_KERNEL(avx2_16, 8, 2, MD5_PIN_VECTOR)
AVX512_KERNEL(avx512_8, 8, 1, MD5_PIN_VECTOR)
AVX512_KERNEL(avx512_16, 16, 1, MD5_PIN_VECTOR)

static bool has_avx2(void) {
  return __builtin_cpu_supports("avx2");
}

static bool has_avx512(void) {
  return __builtin_cpu_supports("avx512f") && __builtin_cpu_supports("avx512vl");
}

#endif

static const struct md5_kernel kernels[] = {
    {.width = 1, .run = scalar_1},
    {.width = 2, .run = scalar_2},
#if defined(__x86_64__)
    {.width = 8, .run = avx512_8, .supported = has_avx512},
    {.width = 16, .run = avx512_16, .supported = has_avx512},
    {.width = 8, .run = avx2_8, .supported = has_avx2},
    {.width = 16, .run = avx2_16, .supported = has_avx2},
#endif
    {.width = 4, .run = vector_4},
    {.width = 8, .run = vector_8},
};

const struct md5_kernel *md5_kernel_get(unsigned i) {
  for (unsigned at = 0; at < ARRAY_LEN(kernels); at++) {
    if (kernels[at].supported && !kernels[at].supported()) continue;
    if (i-- == 0) return &kernels[at];
  }
  return NULL;
}
