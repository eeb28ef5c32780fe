/* envelope.h: the encrypted bodies of MinIO's admin API. It does no I/O.
 *
 *   envelope   salt (32) | suite (1) | nonce (8) | fragment ...
 *   fragment   up to 16 KiB of ciphertext | tag (16); only the last one may be short
 *
 * The key is derived from the salt and the caller's secret key. Fragment i, counted from 1, has
 * the nonce followed by i as a little-endian u32. Its associated data is the byte 0, or 0x80 in the
 * last fragment, followed by the tag of an empty fragment 0 that has no associated data.
 * Source: the documentation of madmin's EncryptData and of the library sio. */
#ifndef KOFN_SERVER_MINIO_ADMIN_ENVELOPE_H
#define KOFN_SERVER_MINIO_ADMIN_ENVELOPE_H

#include "config/base/bytes.h"

#define ENVELOPE_SALT_LEN 32
#define ENVELOPE_NONCE_LEN 8
#define ENVELOPE_HEAD_LEN (ENVELOPE_SALT_LEN + 1 + ENVELOPE_NONCE_LEN)
#define ENVELOPE_TAG_LEN 16
#define ENVELOPE_FRAGMENT_BYTES_MAX 16384

/* The values travel. */
enum envelope_suite {
  ENVELOPE_ARGON2ID_AES_GCM,
  ENVELOPE_ARGON2ID_CHACHA20_POLY1305,
  ENVELOPE_PBKDF2_AES_GCM,
  ENVELOPE_SUITES
};

struct envelope_key {
  uint8_t salt[ENVELOPE_SALT_LEN];
  enum envelope_suite suite;
  uint8_t bytes[32];
};

/* Takes the salt and the suite from an envelope. Returns ERR_INVALID if it cannot be one. */
_must_check_ int envelope_head(struct slice envelope, struct envelope_key *ret_key);
/* Computes key->bytes from the salt, the suite and `secret`, or returns -ENOMEM. Argon2id takes
 * 64 MiB and about 0.1 s, so a loop must not call this. Callers take turns, which keeps the whole
 * process within those 64 MiB. */
_must_check_ int envelope_derive(struct envelope_key *key, struct slice secret);

/* Appends the plain text to `out`. Returns -ENOMEM, or ERR_INVALID if the envelope was altered or
 * made with another key. After an error the caller must not read `out`. */
_must_check_ int envelope_open(const struct envelope_key *key, struct slice envelope,
                               struct byte_writer *out);
/* Appends an envelope to `out`, or returns -ENOMEM. No nonce may be used twice with one key. */
_must_check_ int envelope_seal(const struct envelope_key *key,
                               const uint8_t nonce[ENVELOPE_NONCE_LEN], struct slice plain,
                               struct byte_writer *out);

#endif
