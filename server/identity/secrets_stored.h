/* secrets_stored.h: the documents that hold a secret: access keys, and the seeds of session tokens.
 *
 * A seed is the document sts/key, with 32 random bytes in hex, encrypted as in secret.h if there is
 * a key. A host that cannot decrypt it leaves it alone and goes on to sts/key2 and so forth, so a
 * lost encryption key ends the existing tokens but not the service. */
#ifndef KOFN_SERVER_IDENTITY_SECRETS_STORED_H
#define KOFN_SERVER_IDENTITY_SECRETS_STORED_H

#include <jansson.h>

#include "config/base/config_types.h"
#include "storage/await/await.h"

#define SECRETS_SEED_LEN 32

struct config_cipher_key;

/* Reads the seed, or creates it. The errors are ERR_UNAVAILABLE and ERR_SLOW_DOWN. */
_waits_ int secrets_seed(struct object_layer *o, const struct config *s,
                         uint8_t out[SECRETS_SEED_LEN]);

struct secrets_tally {
  unsigned rewritten;
  unsigned unreadable; /* access keys that are damaged, or whose encryption key is missing */
};
/* Encrypts every secret that `s` can read with `key`, by compare-and-swap. It needs LEVEL_SECRETS.
 * An error means that some may be left. */
_waits_ int secrets_rewrite(struct object_layer *o, const struct config *s,
                            const struct config_cipher_key *key, struct secrets_tally *tally);
/* Adds the number of access keys that need each encryption key to `counts`, by fingerprint. */
_waits_ int secrets_count(struct object_layer *o, json_t *counts);

#endif
