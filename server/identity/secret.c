/* secret.c: see secret.h. */
#include "server/identity/secret.h"

#include <stdio.h>

#include "codec/sum/digest.h"
#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/base/hex.h"
#include "config/config.h"
#include "server/identity/cipher_keys.h"

#define HEX_AT (SECRET_FINGERPRINT_LEN + 1)
#define SALT_LEN sizeof(struct id128)

void secret_fingerprint(const uint8_t key[CIPHER_KEY_LEN], char out[SECRET_FINGERPRINT_LEN + 1]) {
  memcpy(out, key_fingerprint_of(key).hex, SECRET_FINGERPRINT_LEN + 1);
}

const struct config_cipher_key *secret_key_current(const struct config *s) {
  return s->encryption.key_count ? &s->encryption.keys[s->encryption.default_key] : nullptr;
}

const struct config_cipher_key *secret_key_in_force(const struct config *s) {
  return cipher_keys_are_pending() ? nullptr : secret_key_current(s);
}

const struct config_cipher_key *secret_key_find(const struct config *s, struct slice fingerprint) {
  for (unsigned i = 0; i < s->encryption.key_count; i++)
    if (slice_eq(fingerprint, slice_str(key_fingerprint_of(s->encryption.keys[i].key).hex)))
      return &s->encryption.keys[i];
  return cipher_key_moved(fingerprint);
}

static void subkey_derive(const struct config_cipher_key *key, const char *purpose,
                          const char *context, uint8_t out[SHA256_LEN]) {
  uint8_t first[SHA256_LEN];
  hmac_sha256(slice_of(key->key, sizeof key->key), slice_str(purpose), first);
  hmac_sha256(slice_of(first, sizeof first), slice_str(context), out);
  explicit_bzero(first, sizeof first);
}

static int sealer_begin(struct seal *s, const struct config_cipher_key *key, const char *context,
                        const uint8_t *salt) {
  uint8_t subkey[SHA256_LEN];
  struct seal_blob blob = {.k = 1};
  memcpy(blob.id.bytes, salt, SALT_LEN);
  subkey_derive(key, "kofn secret", context, subkey);
  const int err = seal_begin(s, subkey, &blob);
  explicit_bzero(subkey, sizeof subkey);
  return err;
}

static struct seal_unit unit_of(uint8_t *bytes, size_t len) {
  return (struct seal_unit){bytes + SALT_LEN, (uint32_t)(len + SEAL_TAG_LEN), .stripe_bytes = len};
}

int secret_seal(const struct config_cipher_key *key, const char *context, const char *plain,
                char *out) {
  const struct slice text = slice_str(plain);
  const size_t total = SALT_LEN + text.len + SEAL_TAG_LEN;
  uint8_t subkey[SHA256_LEN], salt[SHA256_LEN];
  subkey_derive(key, "kofn salt of a secret", context, subkey);
  hmac_sha256(slice_of(subkey, sizeof subkey), text, salt);
  explicit_bzero(subkey, sizeof subkey);
  _cleanup_(seal_end) struct seal s = {nullptr};
  const int err = sealer_begin(&s, key, context, salt);
  if (err < 0) return err;
  _cleanup_free_ uint8_t *bytes = xcalloc(total, 1);
  memcpy(bytes, salt, SALT_LEN);
  if (text.len) memcpy(bytes + SALT_LEN, text.data, text.len);
  const struct seal_unit unit = unit_of(bytes, text.len);
  seal_close(&s, &unit);
  secret_fingerprint(key->key, out);
  out[SECRET_FINGERPRINT_LEN] = ' ';
  hex_encode(bytes, total, out + HEX_AT);
  snprintf(out + HEX_AT + 2 * total, CONFIG_NAME_BYTES_MAX + 2, " %s", key->name ? key->name : "");
  return 0;
}

static size_t digits_len(const char *text) {
  return strspn(text, "0123456789abcdef");
}

bool secret_is_sealed(const char *text) {
  if (digits_len(text) != SECRET_FINGERPRINT_LEN || text[HEX_AT - 1] != ' ') return false;
  const size_t digits = digits_len(text + HEX_AT);
  return digits / 2 > SALT_LEN + SEAL_TAG_LEN && text[HEX_AT + digits] == ' ';
}

const char *secret_key_name(const char *sealed) {
  return sealed + HEX_AT + digits_len(sealed + HEX_AT) + 1;
}

int secret_open(const struct config *s, const char *context, const char *sealed, char *out,
                size_t cap) {
  if (!secret_is_sealed(sealed)) return ERR_CORRUPT;
  const struct config_cipher_key *key =
      s ? secret_key_find(s, slice_of(sealed, SECRET_FINGERPRINT_LEN)) : nullptr;
  if (!key) return ERR_UNAVAILABLE;
  const struct slice hex = slice_of(sealed + HEX_AT, digits_len(sealed + HEX_AT));
  const size_t total = hex.len / 2, len = total - SALT_LEN - SEAL_TAG_LEN;
  _cleanup_free_ uint8_t *bytes = xcalloc(total, 1);
  if (len >= cap || hex_decode(hex, bytes, total) < 0) return ERR_CORRUPT;
  _cleanup_(seal_end) struct seal sealer = {nullptr};
  const int err = sealer_begin(&sealer, key, context, bytes);
  if (err < 0) return err;
  const struct seal_unit unit = unit_of(bytes, len);
  if (!seal_open(&sealer, &unit)) return ERR_CORRUPT;
  memcpy(out, unit.data, len);
  out[len] = 0;
  explicit_bzero(bytes, total);
  return 0;
}
