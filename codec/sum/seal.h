/* seal.h: encrypts and authenticates the data units of a blob with AES-256-GCM (NIST SP 800-38D).
 *
 *   unit = ciphertext | tag          codec/stripe.h says which bytes stand in which unit
 *
 *   key    HMAC-SHA256(the object's key, blob id | part number u32 | k u32 | unit_bytes u32)
 *   nonce  stripe u64 | index of the unit u32
 *   AAD    the number of plain bytes in the stripe, u64
 *
 * A unit therefore opens only at its own place in its own blob. Blob ids have 104 random bits, so
 * no nonce seals two texts under one key. Parity is computed from sealed units, so that
 * repair needs no key. Integers are big-endian. */
#ifndef KOFN_CODEC_SUM_SEAL_H
#define KOFN_CODEC_SUM_SEAL_H

#include "codec/sum/cipher.h"

#define SEAL_TAG_LEN 16
#define SEAL_PROOF_LEN 16
/* A compressed blob has this bit in its part number, so that it never opens as plain bytes. */
constexpr uint32_t SEAL_PART_COMPRESSED = 1u << 31;

/* One thread at a time may use a seal. The caller pairs seal_begin with seal_end. */
struct seal {
  void *evp;
};

struct seal_blob {
  struct id128 id;
  uint32_t part; /* its number in the upload; 0: the blob is a whole object */
  uint32_t k, unit_bytes;
};

struct seal_unit {
  uint8_t *data;
  uint32_t len; /* with the tag */
  uint32_t index;
  uint64_t stripe, stripe_bytes;
};

/* Derives the blob's key. Returns -ENOMEM, or ERR_INVALID if OpenSSL has no AES-GCM. */
_must_check_ int seal_begin(struct seal *s, const uint8_t key[CIPHER_KEY_LEN],
                            const struct seal_blob *blob);
/* Encrypts a unit in place and writes its tag. This also undoes seal_open. */
void seal_close(struct seal *s, const struct seal_unit *unit);
/* Decrypts a unit in place. If the tag is wrong, it returns false and the unit is as it was. */
_must_check_ bool seal_open(struct seal *s, const struct seal_unit *unit);
/* Wipes the key. It is safe on a zeroed or ended seal. */
void seal_end(struct seal *s);

/* Authenticates what no unit can: the object's size, and the digest of its manifest (zero if it has
 * none). Writes hex digits without a NUL. */
void seal_proof(const uint8_t key[CIPHER_KEY_LEN], uint64_t size, const struct id128 *manifest,
                char out[2 * SEAL_PROOF_LEN]);

#endif
