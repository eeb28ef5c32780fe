/* keyring.c: see keyring.h. */
#include "server/identity/sts/keyring.h"

#include "config/config.h"
#include "server/identity/seed.h"

void keyring_derive(struct keyring *k) {
  const struct slice stored = slice_of(k->stored, sizeof k->stored);
  const char *second = k->config->cluster.second_secret;
  hmac_sha256(stored, slice_of(k->config->cluster.secret, k->config->cluster.secret_len),
              k->keys[0]);
  if (second) hmac_sha256(stored, slice_str(second), k->keys[1]);
  k->count = second ? 2 : 1;
}

bool keyring_has(const struct keyring *k, const uint8_t key[SHA256_LEN]) {
  for (unsigned i = 0; i < k->count; i++)
    if (digest_equal(k->keys[i], key, SHA256_LEN)) return true;
  return false;
}

static _waits_ int keyring_read(struct keyring *k) {
  uint8_t bytes[SECRETS_SEED_LEN];
  static_assert(sizeof bytes == sizeof k->stored, "the keyring keeps the whole seed");
  const unsigned generation = k->generation;
  const int err = secrets_seed(k->o, k->config, bytes);
  if (err < 0) return err;
  memcpy(k->stored, bytes, sizeof bytes);
  k->generation_read = generation;
  keyring_derive(k);
  explicit_bzero(bytes, sizeof bytes);
  return 0;
}

bool keyring_is_current(const struct keyring *k) {
  return k->count > 0 && k->generation_read == k->generation;
}

_waits_ int keyring_load(struct keyring *k) {
  if (keyring_is_current(k)) return 0;
  if (k->loading)
    return fiber_cond_wait(&k->load_ended, FIBER_FOREVER) < 0 ? ERR_SLOW_DOWN : k->load_err;
  k->loading = true;
  k->load_err = keyring_read(k);
  k->loading = false;
  fiber_cond_broadcast(&k->load_ended);
  return k->load_err;
}
