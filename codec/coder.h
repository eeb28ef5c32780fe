/* coder.h: one linear map of units onto units, ready to run. Internal to codec/.
 *
 * Encoding and decoding are the same thing with other coefficients: `rows` outputs, each a sum of
 * `k` inputs. Where all coefficients are 0 or 1 it runs as XOR. */
#ifndef KOFN_CODEC_CODER_H
#define KOFN_CODEC_CODER_H

#include "codec/gf_kernel.h"
#include "codec/matrix.h"

struct coder {
  unsigned k, rows;
  bool is_xor, is_sum;            /* is_sum: one row, the XOR of all inputs */
  uint32_t inputs[MAP_SLOTS_MAX]; /* is_xor: which of the k each row sums */
  uint8_t *tables;                /* ISA-L's, GF_TABLE_BYTES * k * rows; NULL where is_xor */
  uint64_t *products; /* gf_kernel.h's, for GF_KERNEL_ROWS_MAX rows after the other; or NULL */
};

/* Opens a coder with a copy of the k * rows coefficients, or returns -ENOMEM. The caller calls
 * coder_close. */
_must_check_ int coder_open(struct coder *c, const uint8_t *coefficients, unsigned k,
                            unsigned rows);
void coder_close(struct coder *c);
/* `in` has k units, `out` has rows; all of `len` bytes, none overlapping. */
void coder_run(const struct coder *c, const uint8_t *const *in, uint8_t *const *out, size_t len);
/* Returns whether one gf_kernel_run takes all `products`: the cheapest way to the checksums. */
bool coder_can_sum(const struct coder *c);

#endif
