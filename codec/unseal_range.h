/* unseal_range.h: opens a range of a sealed blob whose bytes arrive in order, cut in any way.
 *
 *   stored bytes -> take -> a batch of whole sealed units -> open -> plain bytes
 *
 * This serves blobs that a move has coded anew, so that their sealed units are no longer the units
 * of their chunks. It does no I/O, and one thread at a time may use a range. */
#ifndef KOFN_CODEC_UNSEAL_RANGE_H
#define KOFN_CODEC_UNSEAL_RANGE_H

#include "codec/stripe.h"

#define UNSEAL_BATCH_BYTES (256u << 10) /* or one unit, if that is larger */

struct unseal_range {
  /* The caller sets these three, which count plain bytes, and zeroes the rest. */
  uint64_t size;    /* of the blob */
  uint64_t at, end; /* what is still to be opened; not empty at first */

  struct profile shape;
  struct seal seal;
  uint8_t *batch;
  size_t taken;
};

/* The errors are those of seal_begin. The caller calls unseal_range_end in any case. */
_must_check_ int unseal_range_begin(struct unseal_range *r, const uint8_t key[CIPHER_KEY_LEN],
                                    const struct seal_blob *blob);
void unseal_range_end(struct unseal_range *r);

/* Empties the batch, and says which stored bytes the rest of the range needs. */
void unseal_range_rewind(struct unseal_range *r, uint64_t *ret_offset, uint64_t *ret_len);
/* Takes bytes from the front of *stored until the batch is whole, and then opens it. *ret_plain is
 * valid until the next call, and empty if more bytes are needed. Bytes behind the range are
 * dropped. After ERR_CORRUPT the caller rewinds or gives up. */
_must_check_ int unseal_range_take(struct unseal_range *r, struct slice *stored,
                                   struct slice *ret_plain);

#endif
