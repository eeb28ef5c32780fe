/* root_file.h: the file `keys` of the state directory, with the key pair that a single host has
 * generated for root.
 *
 * It is the line "ACCESS_KEY SECRET". If there is an encryption key and the file shares its file
 * system with a drive, SECRET is encrypted (server/identity/secret.h). All calls block. */
#ifndef KOFN_SERVER_HOST_ROOT_FILE_H
#define KOFN_SERVER_HOST_ROOT_FILE_H

#include "config/base/config_types.h"
#include "server/identity/secret.h"

#define ROOT_FILE "keys"

struct root_pair {
  char access_key[20 + 1], secret_key[40 + 1];
  char key_name[CONFIG_NAME_BYTES_MAX + 1];         /* of the file's encryption key, or empty */
  char key_fingerprint[SECRET_FINGERPRINT_LEN + 1]; /* the same; only a read sets it */
};

/* Returns -errno, ERR_CORRUPT, or ERR_UNAVAILABLE if `s` lacks the key pair->key_name. */
_must_check_ int root_file_read(const struct config *s, struct root_pair *pair);
/* Writes the file atomically and durably, and sets pair->key_name. */
_must_check_ int root_file_write(const struct config *s, struct root_pair *pair);
/* Encrypts the file with the current key, if it exists and can be decrypted. */
_must_check_ int root_file_rewrite(const struct config *s);
/* Rewrites the file for the keys of `next`, if it needs a key that only `s` has. */
_must_check_ int root_file_rekey(const struct config *s, const struct config *next);

#endif
