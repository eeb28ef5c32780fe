/* keyring.c: see keyring.h. */
#include "server/identity/sts/keyring.h"

#include "config/config.h"
#include "server/identity/users_record.h"

#define KEYRING_DOCUMENT SLICE_LIT("sts/key")

static _waits_ int keyring_read(struct keyring *k) {
  uint8_t bytes[SHA256_LEN];
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  int err = await_doc_read(k->o, &users_set, KEYRING_DOCUMENT, &doc);
  if (err == ERR_NO_SUCH_KEY) {
    char text[2 * SHA256_LEN + 1];
    env_random(k->o->env, bytes, sizeof bytes);
    hex_encode(bytes, sizeof bytes, text);
    /* Another host may be first, and only a read tells whose bytes are there. */
    await_doc_write(k->o, &users_set, KEYRING_DOCUMENT, slice_str(text), NULL);
    err = await_doc_read(k->o, &users_set, KEYRING_DOCUMENT, &doc);
  }
  if (err == ERR_SLOW_DOWN || err == ERR_NO_SUCH_KEY) return ERR_SLOW_DOWN;
  if (err < 0 || hex_decode(doc.text, bytes, sizeof bytes) < 0) return ERR_UNAVAILABLE;
  const struct slice stored = slice_of(bytes, sizeof bytes);
  const char *second = k->config->cluster.second_secret;
  hmac_sha256(stored, slice_of(k->config->cluster.secret, k->config->cluster.secret_len),
              k->keys[k->count++]);
  if (second) hmac_sha256(stored, slice_str(second), k->keys[k->count++]);
  explicit_bzero(bytes, sizeof bytes);
  return 0;
}

_waits_ int keyring_load(struct keyring *k) {
  if (k->count > 0) return 0;
  if (k->loading)
    return fiber_cond_wait(&k->load_ended, FIBER_FOREVER) < 0 ? ERR_SLOW_DOWN : k->load_err;
  k->loading = true;
  k->load_err = keyring_read(k);
  k->loading = false;
  fiber_cond_broadcast(&k->load_ended);
  return k->load_err;
}
