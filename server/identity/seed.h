/* seed.h: the stored random bytes from which the keys of session tokens are derived.
 *
 * A seed is the document sts/key, with 32 random bytes in hex, encrypted as in secret.h if there is
 * a key. A host that cannot decrypt it leaves it alone and goes on to sts/key2 and so forth, so a
 * lost encryption key ends the existing tokens but not the service. */
#ifndef KOFN_SERVER_IDENTITY_SEED_H
#define KOFN_SERVER_IDENTITY_SEED_H

#include "server/identity/secret.h"
#include "storage/await/await.h"

#define SECRETS_SEED_LEN 32
#define SEED_DOCUMENT "sts/key" /* also the context, which no access key can equal */
#define SEED_DIGITS ((size_t)2 * SECRETS_SEED_LEN)

struct seed {
  char plain[SEED_DIGITS + 1], sealed[SECRET_SEALED_BYTES(SEED_DIGITS)];
};

/* Reads the seed, or creates it. The errors are ERR_UNAVAILABLE and ERR_SLOW_DOWN. */
_waits_ int secrets_seed(struct object_layer *o, const struct config *s,
                         uint8_t out[SECRETS_SEED_LEN]);

/* Parses a document, and decrypts it if need be. The errors are secret_open's. */
_must_check_ int seed_open(const struct config *s, struct slice text, struct seed *seed);
void seed_wipe(struct seed *seed);

#endif
