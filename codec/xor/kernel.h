/* kernel.h: the XOR loops to choose from. Internal to codec/; see blocks.h for what callers
 * use.
 *
 * A kernel makes dst the XOR of n >= 2 sources of any length and alignment, reads and writes
 * nothing beyond them, and does not overlap dst with a source. */
#ifndef KOFN_CODEC_XOR_KERNEL_H
#define KOFN_CODEC_XOR_KERNEL_H

#include "codec/xor/blocks.h"
#include "config/base/base.h"

struct xor_kernel {
  const char *name;
  void (*run)(uint8_t *dst, const uint8_t *const *src, unsigned n, size_t len);
  bool (*supported)(void); /* NULL: everywhere */
  bool streams;            /* stores past the caches */
};

/* The i-th kernel that this CPU can run, NULL at the end. */
const struct xor_kernel *xor_kernel_get(unsigned i);
/* Returns whether the kernel lowers this CPU's clock. It is then selected only by name. */
bool xor_kernel_throttles(const struct xor_kernel *kernel);
/* What calibration found; `large` is taken for calls that touch more than XOR_LARGE_BYTES. */
void xor_kernel_set(const struct xor_kernel *small, const struct xor_kernel *large);

/* xor_blocks (blocks.h) as a part of a call that touches call_bytes in all. */
void xor_blocks_of(uint8_t *dst, const uint8_t *const *src, unsigned n, size_t len,
                   size_t call_bytes);

/* One for each instruction set (portable.c, sse2.c, ...), through loop.h. */
void xor_portable64(uint8_t *dst, const uint8_t *const *src, unsigned n, size_t len);
#if defined(__x86_64__)
void xor_sse2(uint8_t *dst, const uint8_t *const *src, unsigned n, size_t len);
void xor_sse2_nt(uint8_t *dst, const uint8_t *const *src, unsigned n, size_t len);
void xor_avx2(uint8_t *dst, const uint8_t *const *src, unsigned n, size_t len);
void xor_avx2_nt(uint8_t *dst, const uint8_t *const *src, unsigned n, size_t len);
void xor_avx512(uint8_t *dst, const uint8_t *const *src, unsigned n, size_t len);
void xor_avx512_nt(uint8_t *dst, const uint8_t *const *src, unsigned n, size_t len);
#elif defined(__aarch64__)
void xor_neon(uint8_t *dst, const uint8_t *const *src, unsigned n, size_t len);
void xor_neon_nt(uint8_t *dst, const uint8_t *const *src, unsigned n, size_t len);
#endif

#endif
