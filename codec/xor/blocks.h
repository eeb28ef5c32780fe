/* blocks.h: the XOR of memory blocks, by the fastest loop that this CPU has. */
#ifndef KOFN_CODEC_XOR_BLOCKS_H
#define KOFN_CODEC_XOR_BLOCKS_H

#include "config/base/base.h"

/* The kernels are "isal", "portable64", "sse2", "avx2", "avx512" and "neon", as far as the CPU has
 * them, and "-nt" twins whose stores bypass the caches. One kernel serves calls whose blocks may
 * fit the caches, and another serves larger calls; selecting by name sets both. A change applies to
 * every later operation, also under existing plans. */
#define XOR_KERNELS_MAX 12
/* The limit is fixed, because a virtual machine reports the caches that many cores share as if one
 * core had them all. */
#define XOR_LARGE_BYTES ((size_t)32 << 20)
const char *xor_kernel_name(void);
const char *xor_kernel_large_name(void); /* for calls of more than XOR_LARGE_BYTES */
/* Selects a kernel by name, or with "auto" the calibrated ones. Returns ERR_NOT_FOUND if this CPU
 * or build lacks it. */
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
