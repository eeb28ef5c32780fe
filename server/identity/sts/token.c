/* token.c: see token.h. */
#include "server/identity/sts/token.h"

#include "config/util/base64.h"
#include "server/access/sigv4.h"

#define TOKEN_VERSION 1
#define TOKEN_VERSION_WITH_DIALECT 2
#define TOKEN_MAC_BYTES 20
#define TOKEN_BYTES_MAX ((size_t)TOKEN_TEXT_BYTES_MAX / 4 * 3)

/* Each use of the key has a first byte of its own. */
enum purpose { FOR_MAC = 1, FOR_ACCESS_KEY, FOR_SECRET_KEY, FOR_PLEDGE };

static void derive(const uint8_t key[SHA256_LEN], enum purpose purpose,
                   const uint8_t hash[SHA256_LEN], uint8_t out[SHA256_LEN]) {
  uint8_t input[1 + SHA256_LEN] = {(uint8_t)purpose};
  memcpy(input + 1, hash, SHA256_LEN);
  hmac_sha256(slice_of(key, SHA256_LEN), slice_of(input, sizeof input), out);
}

static void derive_pair(const uint8_t key[SHA256_LEN], const uint8_t hash[SHA256_LEN],
                        struct token_pair *pair) {
  static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
  uint8_t bytes[SHA256_LEN];
  derive(key, FOR_ACCESS_KEY, hash, bytes);
  *pair = (struct token_pair){.access_key = SIGV4_TEMPORARY_PREFIX};
  for (size_t i = strlen(SIGV4_TEMPORARY_PREFIX); i < TOKEN_ACCESS_KEY_LEN; i++)
    pair->access_key[i] = letters[bytes[i] % 32];
  derive(key, FOR_SECRET_KEY, hash, bytes);
  base64url_encode(slice_of(bytes, (size_t)TOKEN_SECRET_KEY_LEN / 4 * 3), pair->secret_key);
  explicit_bzero(bytes, sizeof bytes);
}

void token_pledge(const uint8_t key[SHA256_LEN], const uint8_t source[SHA256_LEN],
                  uint8_t ret_pledge[TOKEN_PLEDGE_BYTES]) {
  uint8_t mac[SHA256_LEN];
  derive(key, FOR_PLEDGE, source, mac);
  memcpy(ret_pledge, mac, TOKEN_PLEDGE_BYTES);
}

bool token_seal(const uint8_t key[SHA256_LEN], const struct token *token,
                char ret_text[TOKEN_TEXT_BYTES_MAX + 1], struct token_pair *ret_pair) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = TOKEN_BYTES_MAX};
  uint8_t hash[SHA256_LEN], mac[SHA256_LEN];
  put_u8(&w, token->dialect ? TOKEN_VERSION_WITH_DIALECT : TOKEN_VERSION);
  if (token->dialect) put_u8(&w, (uint8_t)token->dialect);
  put_bytes(&w, slice_of(token->random, sizeof token->random));
  put_u64(&w, token->expires_ms);
  for (unsigned i = 0; i < TOKEN_FIELDS; i++) {
    if (token->fields[i]) put_bytes(&w, slice_str(token->fields[i]));
    put_u8(&w, 0);
  }
  put_bytes(&w, slice_of(token->pledge, sizeof token->pledge));
  if (w.failed) return false;
  sha256(w.data, w.len, hash);
  derive(key, FOR_MAC, hash, mac);
  put_bytes(&w, slice_of(mac, TOKEN_MAC_BYTES));
  if (w.failed) return false;
  base64url_encode(slice_of(w.data, w.len), ret_text);
  derive_pair(key, hash, ret_pair);
  return true;
}

static bool token_parse(struct slice bytes, struct token *token) {
  struct byte_reader r = byte_reader_of(bytes);
  const uint8_t version = get_u8(&r);
  if (version != TOKEN_VERSION && version != TOKEN_VERSION_WITH_DIALECT) return false;
  token->dialect = version == TOKEN_VERSION ? DIALECT_UNSET : (enum dialect)get_u8(&r);
  if (token->dialect > DIALECT_MINIO) return false;
  const struct slice random = get_bytes(&r, sizeof token->random);
  token->expires_ms = get_u64(&r);
  for (unsigned i = 0; i < TOKEN_FIELDS && !r.failed; i++) {
    token->fields[i] = (const char *)r.at;
    (void)get_bytes(&r, strnlen(token->fields[i], byte_reader_left(&r)) + 1);
  }
  if (r.failed || byte_reader_left(&r) != sizeof token->pledge) return false;
  memcpy(token->random, random.data, sizeof token->random);
  memcpy(token->pledge, r.at, sizeof token->pledge);
  return true;
}

bool token_open(const uint8_t key[SHA256_LEN], struct slice text, struct byte_writer *bytes,
                struct token *ret_token, struct token_pair *ret_pair) {
  uint8_t hash[SHA256_LEN], mac[SHA256_LEN];
  bytes->len = 0;
  bytes->max = TOKEN_BYTES_MAX;
  if (!base64url_decode(text, bytes) || bytes->len <= TOKEN_MAC_BYTES) return false;
  const struct slice sealed = slice_of(bytes->data, bytes->len - TOKEN_MAC_BYTES);
  sha256(sealed.data, sealed.len, hash);
  derive(key, FOR_MAC, hash, mac);
  if (!digest_equal(mac, sealed.data + sealed.len, TOKEN_MAC_BYTES) ||
      !token_parse(sealed, ret_token))
    return false;
  derive_pair(key, hash, ret_pair);
  return true;
}
