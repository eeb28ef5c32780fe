/* keyring.h: the keys with which a cluster seals its session tokens. Each loop has a copy.
 *
 * The first host that needs them stores 32 random bytes as the document sts/key. A key is the HMAC
 * of the cluster's secret under those bytes. A token therefore does not help to guess a weak
 * secret, and a new secret ends all tokens once the old one is no longer the second. */
#ifndef KOFN_SERVER_IDENTITY_STS_KEYRING_H
#define KOFN_SERVER_IDENTITY_STS_KEYRING_H

#include "codec/sum/digest.h"
#include "config/base/config_types.h"
#include "storage/await/await.h"

/* The owner sets the first two members, and zeroes the rest. */
struct keyring {
  struct object_layer *o;
  const struct config *config;
  uint8_t stored[SHA256_LEN];
  uint8_t keys[2][SHA256_LEN];          /* New tokens get the first. */
  unsigned count;                       /* 0: they have not been read yet */
  unsigned generation, generation_read; /* The owner raises the first to have them read again. */
  bool loading;
  int load_err; /* of the last attempt */
  struct fiber_cond load_ended;
};

bool keyring_is_current(const struct keyring *k);
/* Reads the keys unless they are current. Concurrent callers share one attempt. The errors are
 * ERR_UNAVAILABLE and ERR_SLOW_DOWN. */
_waits_ int keyring_load(struct keyring *k);
/* Computes the keys of a loaded keyring from the cluster's present secrets. */
void keyring_derive(struct keyring *k);
bool keyring_has(const struct keyring *k, const uint8_t key[SHA256_LEN]);

#endif
