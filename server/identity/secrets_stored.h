/* secrets_stored.h: walks the documents that hold a secret: access keys and seeds. */
#ifndef KOFN_SERVER_IDENTITY_SECRETS_STORED_H
#define KOFN_SERVER_IDENTITY_SECRETS_STORED_H

#include <jansson.h>

#include "config/base/config_types.h"
#include "storage/await/await.h"

struct config_cipher_key;

struct secrets_tally {
  unsigned rewritten;
  unsigned unreadable; /* access keys that are damaged, or whose encryption key is missing */
};
/* Encrypts every secret that `s` can read with `key`, by compare-and-swap.
 * An error means that some may be left. */
_waits_ int secrets_rewrite(struct object_layer *o, const struct config *s,
                            const struct config_cipher_key *key, struct secrets_tally *tally);
/* Adds the number of secrets of each encryption key to `counts`, under its fingerprint followed by
 * its name. A seed that `s` cannot decrypt does not count, because the next one replaces it. */
_waits_ int secrets_count(struct object_layer *o, const struct config *s, json_t *counts);

#endif
