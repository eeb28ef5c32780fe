/* xor_neon.c: the XOR kernels of arm64 against one byte after the other; run by check.sh under
 * emulation. */
#include <stdio.h>
#include <stdlib.h>

#include "codec/xor/kernel.h"

#define SOURCES_MAX 23
#define LEN_MAX 69999
#define GUARD 0xaa

static uint8_t source[SOURCES_MAX][LEN_MAX + 64], want[LEN_MAX], got[LEN_MAX + 8];

static const struct {
  const char *name;
  void (*run)(uint8_t *dst, const uint8_t *const *src, unsigned n, size_t len);
} kernels[] = {
#ifdef __aarch64__ /* clang-tidy also reads this file on other processors. */
    {"neon", xor_neon},
    {"neon-nt", xor_neon_nt},
#endif
    {"portable64", xor_portable64},
};

static unsigned check(unsigned n, size_t len, unsigned offset) {
  const uint8_t *src[SOURCES_MAX];
  unsigned failed = 0;
  for (unsigned i = 0; i < n; i++) src[i] = source[i] + (size_t)offset * (i + 1) % 64;
  for (size_t at = 0; at < len; at++) {
    want[at] = 0;
    for (unsigned i = 0; i < n; i++) want[at] ^= src[i][at];
  }
  for (size_t k = 0; k < ARRAY_LEN(kernels); k++) {
    memset(got, GUARD, sizeof got);
    kernels[k].run(got + offset, src, n, len);
    if (memcmp(got + offset, want, len) == 0 && got[offset + len] == GUARD) continue;
    printf("%s is wrong: %u sources, %zu bytes, offset %u\n", kernels[k].name, n, len, offset);
    failed++;
  }
  return failed;
}

int main(void) {
  static const size_t lens[] = {0,   1,   15,  16,   17,   63,   64,    65,
                                127, 128, 129, 1000, 4096, 4097, 65536, LEN_MAX};
  unsigned failed = 0;
  for (unsigned i = 0; i < SOURCES_MAX; i++)
    for (size_t at = 0; at < sizeof source[i]; at++) source[i][at] = (uint8_t)random();
  for (unsigned n = 2; n <= SOURCES_MAX; n++)
    for (size_t l = 0; l < ARRAY_LEN(lens); l++)
      for (unsigned offset = 0; offset < 4; offset++) failed += check(n, lens[l], offset);
  return failed > 0;
}
