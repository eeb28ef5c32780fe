/* gf_kernel.h: sums of products over GF(2^8), with CRC32C on the way. Internal to codec/.
 *
 * ISA-L 2.30 multiplies by looking nibbles up; where the CPU has GFNI a product is one instruction.
 * Parity and checksums then come out of one pass over the units, whose bytes are loaded once: the
 * multiplications and the folding of sums share the time that either would take. The kernel may
 * run only if codec_uses_gfni. */
#ifndef KOFN_CODEC_GF_KERNEL_H
#define KOFN_CODEC_GF_KERNEL_H

#include "config/cluster_map.h"

/* Outputs of one pass: all their sums stay in registers. */
#define GF_KERNEL_ROWS_MAX 6

/* Units of a pass whose CRC32C is taken as well: inverted sums, as crc32c_kernel.h has them. */
struct gf_sums {
  uint32_t in[MAP_SLOTS_MAX], out[GF_KERNEL_ROWS_MAX];
  uint32_t out_summed; /* bit mask: of the other outputs no sum is taken */
};

/* The 8 x 8 bits that multiply a byte by `coefficient`. */
uint64_t gf_kernel_matrix(uint8_t coefficient);
/* out[r] = sum over i of products[i * rows + r] * in[i], with 1 to GF_KERNEL_ROWS_MAX rows. Any
 * length and address; no output overlaps an input. `sums` may be NULL. */
void gf_kernel_run(const uint64_t *products, unsigned k, unsigned rows, const uint8_t *const *in,
                   uint8_t *const *out, size_t len, struct gf_sums *sums);

#endif
