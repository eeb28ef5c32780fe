/* keyring.h: the keys with which a cluster seals its session tokens. Each loop reads them once.
 *
 * The first host that needs them stores 32 random bytes as the document sts/key. A key is the HMAC
 * of the cluster's secret under those bytes. A token therefore does not help to guess a weak
 * secret, and a new secret ends all tokens once the old one is no longer the second. */
#ifndef KOFN_SERVER_IDENTITY_STS_KEYRING_H
#define KOFN_SERVER_IDENTITY_STS_KEYRING_H

#include "codec/sum/digest.h"
#include "config/base/config_types.h"
#include "storage/object/object.h"

struct keyring {
  struct object_layer *o;
  const struct config *config;
  uint8_t keys[2][SHA256_LEN]; /* New tokens get the first. */
  unsigned count;              /* 0: they have not been read yet */
  bool written;                /* in the attempt that is in progress */
  struct list waits;
};

struct keyring_wait {
  void (*ready)(struct keyring_wait *w, int err); /* ERR_UNAVAILABLE or ERR_SLOW_DOWN */
  struct list link;
};

void keyring_init(struct keyring *k, struct object_layer *o, const struct config *config);
/* Calls w->ready once, inside this call or later. */
void keyring_wait(struct keyring *k, struct keyring_wait *w);

#endif
