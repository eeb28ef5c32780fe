/* cipher.h: the contents of a blob, encrypted with AES-256 in counter mode (NIST SP 800-38A, 6.5):
 * the length stays what it was, and any range is reached at once.
 *
 * Each blob has a key of its own, HMAC-SHA256(key, blob id), and a counter that begins at 0. Blob
 * ids are never used again, so no counter block is used twice under one key. Whether bytes were
 * changed is for the units' checksums to tell: this keeps secrets, it does not sign. Clusters write
 * this form only until all their hosts know seal.h. */
#ifndef KOFN_CODEC_SUM_CIPHER_H
#define KOFN_CODEC_SUM_CIPHER_H

#include "config/base/base.h"

#define CIPHER_KEY_LEN 32

/* Owned by the caller: cipher_begin / cipher_end pair. */
struct cipher {
  void *evp;
};

/* Derives the blob's key from the CIPHER_KEY_LEN bytes of `key`, which it does not keep. Returns
 * -ENOMEM, or ERR_INVALID if OpenSSL has no AES. */
_must_check_ int cipher_begin(struct cipher *c, const uint8_t *key, const struct id128 *blob);
/* Encrypts or decrypts, which is the same, bytes that stand at `offset` of the blob, in place. */
void cipher_apply(struct cipher *c, uint64_t offset, uint8_t *data, size_t len);
/* Wipes the key. It is safe on a zeroed or ended cipher. */
void cipher_end(struct cipher *c);

#endif
