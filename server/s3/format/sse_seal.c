/* sse_seal.c: see sse_seal.h. */
#include "server/s3/format/sse_seal.h"

#include <assert.h>

#include "codec/sum/digest.h"
#include "config/base/err.h"
#include "config/config.h"
#include "server/identity/secret.h"
#include "storage/protocol/instance.h"

#define WORD_LEN ID128_HEX_LEN
#define SALT_AT (sizeof S3_SSE_SEALED - 1)
#define MANIFEST_AT (SALT_AT + WORD_LEN + 1)
#define PROOF_AT (MANIFEST_AT + WORD_LEN + 1)
#define SIZE_UNFINISHED UINT64_MAX

static_assert(PROOF_AT + 2 * SEAL_PROOF_LEN + 1 == S3_SSE_SEAL_LEN, "the words of a seal");

static const struct id128 no_manifest;

static void word_write(char *at, const struct id128 *id) {
  id128_hex(id, at);
  at[WORD_LEN] = ' ';
}

void s3_seal_key(const struct s3_sse *sse, const struct id128 *bucket, struct slice name,
                 struct slice text, struct object_key *ret_key) {
  uint8_t all[WORD_LEN + sizeof *bucket + 2 * SHA256_LEN];
  uint8_t *hashes = all + WORD_LEN + sizeof *bucket;
  *ret_key = (struct object_key){.sealed = s3_sse_is_sealed(text)};
  if (!ret_key->sealed) {
    memcpy(ret_key->bytes, sse->key, sizeof ret_key->bytes);
    return;
  }
  memcpy(all, text.data + SALT_AT, WORD_LEN);
  const struct id128 identity = bucket_identity(bucket);
  memcpy(all + WORD_LEN, identity.bytes, sizeof *bucket);
  sha256(name.data, name.len, hashes);
  sha256(text.data + S3_SSE_SEAL_LEN, text.len - S3_SSE_SEAL_LEN, hashes + SHA256_LEN);
  hmac_sha256(slice_of(sse->key, sizeof sse->key), slice_of(all, sizeof all), ret_key->bytes);
}

struct slice s3_seal_begin(const struct s3_sse *sse, const struct id128 *bucket, struct slice name,
                           const struct id128 *salt, char text[S3_SSE_TEXT_BYTES]) {
  struct object_key key;
  size_t len = strlen(text);
  assert(S3_SSE_SEAL_LEN + len < S3_SSE_TEXT_BYTES);
  memmove(text + S3_SSE_SEAL_LEN, text, len + 1);
  memset(text, ' ', S3_SSE_SEAL_LEN);
  memcpy(text, S3_SSE_SEALED, sizeof S3_SSE_SEALED);
  word_write(text + SALT_AT, salt);
  word_write(text + MANIFEST_AT, &no_manifest);
  s3_seal_key(sse, bucket, name, slice_str(text), &key);
  seal_proof(key.bytes, SIZE_UNFINISHED, &no_manifest, text + PROOF_AT);
  explicit_bzero(&key, sizeof key);
  return slice_str(text);
}

char *s3_seal_proof_of(char *text) {
  return text + PROOF_AT;
}

void s3_seal_complete(char *text, const struct object_key *key, uint64_t size,
                      const struct id128 *manifest) {
  word_write(text + MANIFEST_AT, manifest);
  if (!s3_sse_is_client(slice_str(text))) seal_proof(key->bytes, size, manifest, text + PROOF_AT);
}

/* Checks a row against its sealed attribute, and notes the manifest's digest in the key. */
static bool seal_holds(const struct row *row, struct slice text, struct object_key *key) {
  char proof[2 * SEAL_PROOF_LEN];
  struct slice manifest = slice_of(text.data + MANIFEST_AT, WORD_LEN);
  if (hex_decode(manifest, key->manifest.bytes, sizeof key->manifest.bytes) < 0) return false;
  bool in_parts = !id128_is_zero(&key->manifest);
  if (row->size > 0 && (in_parts ? row->manifest_len == 0 : !row->sealed)) return false;
  if (in_parts && s3_sse_is_client(text))
    seal_proof(key->bytes, SIZE_UNFINISHED, &no_manifest, proof);
  else
    seal_proof(key->bytes, row->size, &key->manifest, proof);
  return digest_equal(proof, text.data + PROOF_AT, sizeof proof);
}

int s3_seal_open(const struct s3_sse *sse, const struct id128 *bucket, struct slice name,
                 const struct row *row, struct object_key *ret_key) {
  struct slice text = row_attr_find(row, S3_SSE_ATTR);
  struct object_key key;
  s3_seal_key(sse, bucket, name, text, &key);
  bool sound = key.sealed ? sse->kind != S3_SSE_NONE && seal_holds(row, text, &key) : !row->sealed;
  if (sound) *ret_key = key;
  explicit_bzero(&key, sizeof key);
  return sound ? 0 : ERR_CORRUPT;
}

static_assert(DIGEST_KEY_ID_LEN == SECRET_FINGERPRINT_LEN, "the id is the key's fingerprint");

static void digest_key_derive(const uint8_t *server_key, struct digest_key *key) {
  hmac_sha256(slice_of(server_key, CIPHER_KEY_LEN), SLICE_LIT("kofn digests"), key->bytes);
}

static bool digest_key_fill(const struct config *s, struct digest_key *key) {
  const struct config_cipher_key *found = secret_key_find(s, slice_str(key->id));
  if (found) digest_key_derive(found->key, key);
  return found;
}

struct digest_keys s3_digest_keys(const struct config *s) {
  return (struct digest_keys){digest_key_fill, s};
}

void s3_digest_key_choose(const struct object_layer *o, const struct s3_sse *sse,
                          struct digest_key *ret_key) {
  *ret_key = (struct digest_key){""};
  if (!o->digest_keys.find) return;
  const uint8_t *server_key = sse->key;
  if (sse->kind == S3_SSE_CLIENT) {
    const struct config_cipher_key *key = secret_key_in_force(o->digest_keys.config);
    if (!key) return;
    server_key = key->key;
  }
  secret_fingerprint(server_key, ret_key->id);
  digest_key_derive(server_key, ret_key);
}
