/* secret.h: encrypts a short secret with one of `encryption.keys`. It does no I/O.
 *
 *   "FINGERPRINT HEX NAME"     HEX is salt | ciphertext | tag (codec/sum/seal.h)
 *
 * The fingerprint finds the key, and its name serves messages. A secret opens only with the same
 * `context`, which says whose secret it is. The salt is a keyed hash of the secret, so the same
 * arguments give the same text, and a comparison tells whether a stored text is up to date. */
#ifndef KOFN_SERVER_IDENTITY_SECRET_H
#define KOFN_SERVER_IDENTITY_SECRET_H

#include "codec/sum/seal.h"
#include "config/base/config_types.h"

#define SECRET_FINGERPRINT_LEN 16
/* The room for the text of a secret of `len` bytes. */
#define SECRET_SEALED_BYTES(len)                                                \
  (SECRET_FINGERPRINT_LEN + 2 * (sizeof(struct id128) + (len) + SEAL_TAG_LEN) + \
   CONFIG_NAME_BYTES_MAX + 3)

struct config_cipher_key;

void secret_fingerprint(const uint8_t key[CIPHER_KEY_LEN], char out[SECRET_FINGERPRINT_LEN + 1]);
/* These return NULL if there is no such key. The result is valid until the next wait. */
const struct config_cipher_key *secret_key_current(const struct config *s);
const struct config_cipher_key *secret_key_find(const struct config *s, struct slice fingerprint);
/* Returns the key for what all hosts must read: the current one, unless cipher_keys_are_pending. */
const struct config_cipher_key *secret_key_in_force(const struct config *s);

/* `out` has SECRET_SEALED_BYTES(strlen(plain)). The errors are those of seal_begin. */
_must_check_ int secret_seal(const struct config_cipher_key *key, const char *context,
                             const char *plain, char *out);
/* Returns ERR_UNAVAILABLE if `s` lacks the key or is NULL, and ERR_CORRUPT for any other text than
 * that of a secret shorter than `cap`. */
_must_check_ int secret_open(const struct config *s, const char *context, const char *sealed,
                             char *out, size_t cap);

bool secret_is_sealed(const char *text);
/* Returns the name that the key of a sealed text had. */
const char *secret_key_name(const char *sealed);

#endif
