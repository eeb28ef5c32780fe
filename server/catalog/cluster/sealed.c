/* sealed.c: see sealed.h. */
#include "server/catalog/cluster/sealed.h"

#include <errno.h>
#include <openssl/evp.h>

#include "codec/sum/seal.h"
#include "config/base/err.h"

#define FIRST_LINE "kofn catalog, encrypted, format 1\n"
#define SALT_AT (sizeof FIRST_LINE - 1)
#define TEXT_AT (SALT_AT + sizeof(struct id128))
#define KEY_ROUNDS 200000

static int sealer_begin(struct seal *s, struct slice secret, int rounds, const uint8_t *salt) {
  uint8_t key[CIPHER_KEY_LEN];
  struct seal_blob blob = {.k = 1};
  memcpy(blob.id.bytes, salt, sizeof blob.id);
  if (!PKCS5_PBKDF2_HMAC((const char *)secret.data, (int)secret.len, salt, sizeof blob.id, rounds,
                         EVP_sha256(), sizeof key, key))
    return -ENOMEM;
  const int err = seal_begin(s, key, &blob);
  explicit_bzero(key, sizeof key);
  return err;
}

static struct seal_unit unit_of(uint8_t *file, size_t text_len) {
  return (struct seal_unit){file + TEXT_AT, (uint32_t)(text_len + SEAL_TAG_LEN),
                            .stripe_bytes = text_len};
}

bool catalog_is_sealed(struct slice file) {
  return slice_starts_with(file, SLICE_LIT(FIRST_LINE));
}

static int file_seal(struct slice text, struct slice secret, int rounds, const struct id128 *salt,
                     struct byte_writer *w) {
  _cleanup_(seal_end) struct seal s = {nullptr};
  const int err = sealer_begin(&s, secret, rounds, salt->bytes);
  uint8_t *file = err == 0 ? put_space(w, TEXT_AT + text.len + SEAL_TAG_LEN) : nullptr;
  if (!file) return err < 0 ? err : -ENOMEM;
  memcpy(file, FIRST_LINE, SALT_AT);
  memcpy(file + SALT_AT, salt->bytes, sizeof *salt);
  if (text.len) memcpy(file + TEXT_AT, text.data, text.len);
  const struct seal_unit unit = unit_of(file, text.len);
  seal_close(&s, &unit);
  return 0;
}

static int file_unseal(uint8_t *file, size_t len, struct slice secret, int rounds,
                       struct slice *ret_text) {
  _cleanup_(seal_end) struct seal s = {nullptr};
  if (len < TEXT_AT + SEAL_TAG_LEN) return ERR_CORRUPT;
  const int err = sealer_begin(&s, secret, rounds, file + SALT_AT);
  if (err < 0) return err;
  const struct seal_unit unit = unit_of(file, len - TEXT_AT - SEAL_TAG_LEN);
  if (!seal_open(&s, &unit)) return ERR_CORRUPT;
  *ret_text = slice_of(unit.data, unit.stripe_bytes);
  return 0;
}

int catalog_seal(struct slice text, struct slice secret, const struct id128 *salt,
                 struct byte_writer *w) {
  return file_seal(text, secret, KEY_ROUNDS, salt, w);
}

int catalog_unseal(uint8_t *file, size_t len, struct slice secret, struct slice *ret_text) {
  return file_unseal(file, len, secret, KEY_ROUNDS, ret_text);
}

int catalog_key_derive(struct slice secret, struct slice salt, struct catalog_key *ret) {
  const bool ok =
      PKCS5_PBKDF2_HMAC((const char *)secret.data, (int)secret.len, salt.data, (int)salt.len,
                        KEY_ROUNDS, EVP_sha256(), sizeof ret->bytes, ret->bytes);
  return ok ? 0 : -ENOMEM;
}

int catalog_key_seal(struct slice text, const struct catalog_key *key, const struct id128 *salt,
                     struct byte_writer *w) {
  return file_seal(text, slice_of(key->bytes, sizeof key->bytes), 1, salt, w);
}

int catalog_key_unseal(uint8_t *file, size_t len, const struct catalog_key *key,
                       struct slice *ret_text) {
  return file_unseal(file, len, slice_of(key->bytes, sizeof key->bytes), 1, ret_text);
}
