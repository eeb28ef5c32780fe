/* blocks.h: the XOR of memory blocks, by the fastest loop that this CPU has. */
#ifndef KOFN_CODEC_XOR_BLOCKS_H
#define KOFN_CODEC_XOR_BLOCKS_H

#include "config/base/base.h"

/* XOR kernels (kernel.c): "isal", "portable64", "sse2", "avx2", "avx512", "neon" where the CPU
 * has them, and "-nt" twins whose stores pass the caches by. Two are in use: one for calls whose
 * blocks may fit the caches, so that the result is read from there, and one for larger calls; by
 * name both are set at once. A change holds for every operation that begins after it, under plans
 * that exist too. */
#define XOR_KERNELS_MAX 12
/* What a machine says of its caches is no help: virtual ones add up what many cores share (320 MiB
 * once, of which one core had 32). */
#define XOR_LARGE_BYTES ((size_t)32 << 20)
const char *xor_kernel_name(void);
const char *xor_kernel_large_name(void); /* for calls of more than XOR_LARGE_BYTES */
/* "auto": what calibration found. ERR_NOT_FOUND for what this CPU or build lacks. */
_must_check_ int xor_kernel_select(const char *name);
/* The i-th kernel this CPU can run, NULL at the end. */
const char *xor_kernel_at(unsigned i);
/* dst = XOR of n sources (n >= 1), len bytes each, by the i-th kernel. */
void xor_kernel_run_at(unsigned i, uint8_t *dst, const uint8_t *const *src, unsigned n, size_t len);

/* GB/s of source bytes, all threads together, as calibration saw them. */
struct xor_rates {
  const char *name[XOR_KERNELS_MAX];
  double warm[XOR_KERNELS_MAX], cold[XOR_KERNELS_MAX];
  unsigned count;
  unsigned took_us;
};
/* Times every kernel on buffers of `unit_bytes` with `threads` threads at once, a few milliseconds
 * in all, and selects the fastest: for calls that may fit the caches on warm buffers, for larger
 * ones on cold ones. ret_rates may be NULL. */
void xor_kernel_calibrate(size_t unit_bytes, unsigned threads, struct xor_rates *ret_rates);

/* dst = XOR of n sources (n >= 1), len bytes each, by the selected kernel. */
void xor_blocks(uint8_t *dst, const uint8_t *const *src, unsigned n, size_t len);

#endif
