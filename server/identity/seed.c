/* seed.c: see seed.h. */
#include "server/identity/seed.h"

#include <stdio.h>

#include "config/base/hex.h"
#include "server/identity/cipher_keys.h"
#include "server/identity/users_record.h"

#define SEEDS_MAX 64

void seed_wipe(struct seed *seed) {
  explicit_bzero(seed, sizeof *seed);
}

int seed_open(const struct config *s, struct slice text, struct seed *seed) {
  seed_wipe(seed);
  if (text.len < SEED_DIGITS || text.len >= sizeof seed->sealed) return ERR_CORRUPT;
  if (text.len == SEED_DIGITS) {
    memcpy(seed->plain, text.data, text.len);
    return 0;
  }
  memcpy(seed->sealed, text.data, text.len);
  return secret_open(s, SEED_DOCUMENT, seed->sealed, seed->plain, sizeof seed->plain);
}

static _waits_ void seed_create(struct object_layer *o, const struct config *s, struct slice name) {
  if (cipher_keys_await_current(s) < 0) return;
  const struct config_cipher_key *key = secret_key_in_force(s);
  _cleanup_(seed_wipe) struct seed seed;
  uint8_t bytes[SECRETS_SEED_LEN];
  env_random(o->env, bytes, sizeof bytes);
  hex_encode(bytes, sizeof bytes, seed.plain);
  explicit_bzero(bytes, sizeof bytes);
  if (key && secret_seal(key, SEED_DOCUMENT, seed.plain, seed.sealed) < 0) return;
  await_doc_write(o, &users_set, name, slice_str(key ? seed.sealed : seed.plain), nullptr);
}

/* The seed may need a moved key, which only the check of the configured keys loads. */
static _waits_ int seed_open_checked(const struct config *s, struct slice text, struct seed *seed) {
  const int err = seed_open(s, text, seed);
  if (err != ERR_UNAVAILABLE) return err;
  if (cipher_keys_await_current(s) == ERR_UNAVAILABLE || !cipher_keys_ready(s, true))
    return ERR_SLOW_DOWN;
  return seed_open(s, text, seed);
}

_waits_ int secrets_seed(struct object_layer *o, const struct config *s,
                         uint8_t out[SECRETS_SEED_LEN]) {
  char name[USERS_KEY_BYTES_MAX] = SEED_DOCUMENT;
  for (unsigned number = 1; number <= SEEDS_MAX; number++) {
    _cleanup_(doc_copy_free) struct doc_copy doc = {0};
    _cleanup_(seed_wipe) struct seed seed;
    if (number > 1) snprintf(name, sizeof name, SEED_DOCUMENT "%u", number);
    int err = await_doc_read(o, &users_set, slice_str(name), &doc);
    if (err == ERR_NO_SUCH_KEY) {
      /* Another host may be first, and only a read tells whose bytes are there. */
      seed_create(o, s, slice_str(name));
      err = await_doc_read(o, &users_set, slice_str(name), &doc);
    }
    if (err == ERR_SLOW_DOWN || err == ERR_NO_SUCH_KEY) return ERR_SLOW_DOWN;
    if (err < 0) break;
    err = seed_open_checked(s, doc.text, &seed);
    if (err == 0 && hex_decode(slice_str(seed.plain), out, SECRETS_SEED_LEN) == 0) return 0;
    if (err != ERR_UNAVAILABLE) break;
  }
  return ERR_UNAVAILABLE;
}
