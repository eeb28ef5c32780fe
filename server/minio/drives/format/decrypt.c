/* decrypt.c: see decrypt.h. */
#include "server/minio/drives/format/decrypt.h"

#include <errno.h>
#include <openssl/evp.h>

#include "codec/minio/s2.h"
#include "codec/sum/digest.h"
#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/base/hex.h"
#include "config/util/base64.h"
#include "server/catalog/model.h"
#include "server/copy/format/facts.h"
#include "server/identity/users_record.h"
#include "server/minio/admin/envelope.h"

#define TAG_LEN 16
#define NONCE_LEN 12
#define DARE_HEADER_LEN 16
#define DARE_VERSION 0x20
#define CONTEXT_BYTES_MAX (256u << 10)
#define SEAL_ALGORITHM "DAREv2-HMAC-SHA256"

#define SECRET _cleanup_(record_text_free) struct byte_writer

static bool base64_exact(struct slice text, uint8_t *out, size_t len) {
  return text.len && base64_decode(text, out, len) == (int)len;
}

json_t *minio_base64_json(struct slice text) {
  if (text.len == 0) return nullptr;
  _cleanup_free_ uint8_t *plain = xcalloc(text.len, 1);
  const int len = base64_decode(text, plain, text.len);
  json_auto_t *doc = len > 0 ? json_loadb((const char *)plain, (size_t)len, 0, nullptr) : nullptr;
  return json_is_object(doc) ? json_incref(doc) : nullptr;
}

/* `sealed` ends with the tag. */
static bool aead_open(bool chacha, const uint8_t *key, const uint8_t *nonce,
                      struct slice associated, struct slice sealed, uint8_t *out) {
  EVP_CIPHER_CTX *evp = alloc_checked(EVP_CIPHER_CTX_new());
  const size_t len = sealed.len - TAG_LEN;
  int unused;
  const bool good =
      EVP_DecryptInit_ex(evp, chacha ? EVP_chacha20_poly1305() : EVP_aes_256_gcm(), nullptr, key,
                         nonce) &&
      EVP_DecryptUpdate(evp, nullptr, &unused, associated.data, (int)associated.len) &&
      EVP_DecryptUpdate(evp, out, &unused, sealed.data, (int)len) &&
      EVP_CIPHER_CTX_ctrl(evp, EVP_CTRL_AEAD_SET_TAG, TAG_LEN, (void *)(sealed.data + len)) &&
      EVP_DecryptFinal_ex(evp, out + len, &unused) > 0;
  EVP_CIPHER_CTX_free(evp);
  return good;
}

/* ---- DARE ---- */

bool dare_open(const uint8_t key[MINIO_KEY_LEN], struct slice package, uint32_t number, bool last,
               struct byte_writer *out) {
  struct byte_reader header = byte_reader_of(package);
  const uint8_t version = get_u8(&header), cipher = get_u8(&header);
  const size_t len = get_le(&header, 2) + 1;
  uint8_t nonce[NONCE_LEN];
  if (version != DARE_VERSION || cipher > 1 || package.len != len + DARE_OVERHEAD_BYTES)
    return false;
  memcpy(nonce, header.at, sizeof nonce);
  for (unsigned i = 0; i < 4; i++) nonce[8 + i] ^= (uint8_t)(number >> 8 * i);
  uint8_t *plain = put_space(out, len);
  return plain && (nonce[0] >= 0x80) == last &&
         aead_open(cipher == 1, key, nonce, slice_of(package.data, 4),
                   slice_of(package.data + DARE_HEADER_LEN, len + TAG_LEN), plain);
}

bool minio_attr_decrypt(const uint8_t object_key[MINIO_KEY_LEN], const char *purpose,
                        struct slice sealed, struct byte_writer *out) {
  struct byte_reader in = byte_reader_of(sealed);
  uint8_t key[MINIO_KEY_LEN];
  bool good = true;
  hmac_sha256(slice_of(object_key, MINIO_KEY_LEN), slice_str(purpose), key);
  for (uint32_t number = 0; good && byte_reader_left(&in); number++) {
    const struct slice package = get_bytes(&in, MIN(byte_reader_left(&in), DARE_PACKAGE_BYTES));
    good = dare_open(key, package, number, !byte_reader_left(&in), out);
  }
  explicit_bzero(key, sizeof key);
  return good;
}

/* ---- data keys ---- */

/* The context is authenticated as text, so it must be escaped exactly as MinIO does it. */
static void context_put_string(struct byte_writer *w, const char *text) {
  static const char special[] = "\"\\\n\r\t", escaped[] = "\"\\nrt";
  put_u8(w, '"');
  for (const uint8_t *c = (const uint8_t *)text; *c; c++) {
    const char *found = strchr(special, *c);
    if (found) {
      put_u8(w, '\\');
      put_u8(w, (uint8_t)escaped[found - special]);
    } else if (*c < ' ' || strchr("<>&", *c)) {
      put_bytes(w, SLICE_LIT("\\u00"));
      put_hex_byte(w, *c, HEX_LOWER);
    } else if (c[0] == 0xe2 && c[1] == 0x80 && (c[2] == 0xa8 || c[2] == 0xa9)) {
      put_bytes(w, slice_str(c[2] == 0xa8 ? "\\u2028" : "\\u2029"));
      c += 2;
    } else {
      put_u8(w, *c);
    }
  }
  put_u8(w, '"');
}

static bool context_put(struct byte_writer *w, json_t *context) {
  _cleanup_free_ const char **names = alloc_checked(catalog_sorted_keys(context));
  size_t count = 0;
  for (const char **name = names; *name; name++) {
    const char *value = text_or_null(context, *name);
    if (!value) continue;
    put_u8(w, count++ ? ',' : '{');
    context_put_string(w, *name);
    put_u8(w, ':');
    context_put_string(w, value);
  }
  put_u8(w, '}');
  return !w->failed;
}

/* OpenSSL lacks HChaCha20. It is the first and last row of a ChaCha20 block, minus their input. */
static bool hchacha20(const uint8_t *key, const uint8_t iv[16], uint8_t out[MINIO_KEY_LEN]) {
  EVP_CIPHER_CTX *evp = alloc_checked(EVP_CIPHER_CTX_new());
  uint32_t block[16] = {0}, input[8];
  int len;
  const bool good = EVP_EncryptInit_ex(evp, EVP_chacha20(), nullptr, key, iv) &&
                    EVP_EncryptUpdate(evp, (uint8_t *)block, &len, (uint8_t *)block, sizeof block);
  EVP_CIPHER_CTX_free(evp);
  memcpy(input, SLICE_LIT("expand 32-byte k").data, 16);
  memcpy(input + 4, iv, 16);
  for (unsigned i = 0; i < 8; i++) block[i] = block[i < 4 ? i : i + 8] - input[i];
  memcpy(out, block, MINIO_KEY_LEN);
  explicit_bzero(block, sizeof block);
  return good;
}

/* `text` is the base64 of the three fields, or in older releases of a JSON object with them. */
static bool data_key_open(const struct minio_secrets *secrets, struct slice text, json_t *context,
                          uint8_t ret_key[MINIO_KEY_LEN]) {
  _cleanup_(byte_writer_free) struct byte_writer associated = {.max = CONTEXT_BYTES_MAX};
  struct {
    uint8_t bytes[MINIO_KEY_LEN + TAG_LEN], iv[16], nonce[NONCE_LEN];
  } sealed;
  uint8_t key[MINIO_KEY_LEN];
  bool chacha = false;
  if (!secrets->has_master_key || !context_put(&associated, context)) return false;
  if (!base64_exact(text, (uint8_t *)&sealed, sizeof sealed)) {
    json_auto_t *doc = minio_base64_json(text);
    chacha = slice_eq(minio_json_text(doc, "aead"), SLICE_LIT("ChaCha20Poly1305"));
    if (!base64_exact(minio_json_text(doc, "bytes"), sealed.bytes, sizeof sealed.bytes) ||
        !base64_exact(minio_json_text(doc, "iv"), sealed.iv, sizeof sealed.iv) ||
        !base64_exact(minio_json_text(doc, "nonce"), sealed.nonce, sizeof sealed.nonce))
      return false;
  }
  if (!chacha)
    hmac_sha256(slice_of(secrets->master_key, MINIO_KEY_LEN), slice_of(sealed.iv, sizeof sealed.iv),
                key);
  const bool good = (!chacha || hchacha20(secrets->master_key, sealed.iv, key)) &&
                    aead_open(chacha, key, sealed.nonce, written(&associated),
                              slice_of(sealed.bytes, sizeof sealed.bytes), ret_key);
  explicit_bzero(key, sizeof key);
  return good;
}

/* ---- objects ---- */

/* Replaces the data key in `key` with the object's key. */
static bool object_key_open(const struct minio_record *r, struct slice path,
                            uint8_t key[MINIO_KEY_LEN]) {
  const struct slice kms = minio_attr(r, MINIO_SSE "kms-sealed-key");
  SECRET input = {.max = CONTEXT_BYTES_MAX};
  SECRET plain = {.max = MINIO_KEY_LEN};
  uint8_t iv[32], sealed[MINIO_KEY_LEN + DARE_OVERHEAD_BYTES], wrapping[MINIO_KEY_LEN];
  if (!base64_exact(minio_attr(r, MINIO_SSE "iv"), iv, sizeof iv) ||
      !base64_exact(kms.data ? kms : minio_attr(r, MINIO_SSE "s3-sealed-key"), sealed,
                    sizeof sealed))
    return false;
  if (slice_eq(minio_attr(r, MINIO_SSE "seal-algorithm"), SLICE_LIT("DARE-SHA256"))) {
    put_bytes(&input, slice_of(key, MINIO_KEY_LEN));
    put_bytes(&input, slice_of(iv, sizeof iv));
    sha256(input.data, input.len, wrapping);
  } else {
    put_bytes(&input, slice_of(iv, sizeof iv));
    put_bytes(&input, slice_str(kms.data ? "SSE-KMS" SEAL_ALGORITHM : "SSE-S3" SEAL_ALGORITHM));
    put_bytes(&input, path);
    hmac_sha256(slice_of(key, MINIO_KEY_LEN), written(&input), wrapping);
  }
  const bool good = dare_open(wrapping, slice_of(sealed, sizeof sealed), 0, true, &plain);
  if (good) memcpy(key, plain.data, MINIO_KEY_LEN);
  explicit_bzero(wrapping, sizeof wrapping);
  return good;
}

const char *minio_object_key(const struct minio_secrets *secrets, const struct minio_record *r,
                             const char *path, uint8_t ret_key[MINIO_KEY_LEN]) {
  const size_t bucket_len = strcspn(path, "/");
  const size_t len = strlen(path) - (path[strlen(path) - 1] == '/');
  json_auto_t *context = minio_base64_json(minio_attr(r, MINIO_SSE "context"));
  if (!context) context = json_object();
  if (!json_object_getn(context, path, bucket_len))
    json_object_setn_new(context, path, bucket_len, json_stringn_nocheck(path, len));
  if (!data_key_open(secrets, minio_attr(r, MINIO_SSE "s3-kms-sealed-key"), context, ret_key))
    return "it is encrypted by an external KMS, or MINIO_KMS_SECRET_KEY is missing or wrong";
  return object_key_open(r, slice_of(path, len), ret_key)
             ? nullptr
             : "its encrypted key is damaged, or has the old format DARE 1.0";
}

/* ---- configuration files ---- */

/* The file is 1 | length (4) | JSON | fragments, and the fragments are those of an envelope. */
static bool config_open_by_kms(const struct minio_secrets *secrets, const char *context_path,
                               struct slice file, struct byte_writer *out) {
  _cleanup_(byte_writer_free) struct byte_writer envelope = {.max = file.len + ENVELOPE_HEAD_LEN};
  struct byte_reader in = byte_reader_of(file);
  uint8_t head[ENVELOPE_HEAD_LEN] = {0};
  struct envelope_key key = {.suite = ENVELOPE_ARGON2ID_AES_GCM};
  if (get_u8(&in) != 1) return false;
  const struct slice text = get_bytes(&in, get_le(&in, 4));
  json_auto_t *doc = json_loadb((const char *)text.data, text.len, 0, nullptr);
  json_auto_t *context = json_pack("{s:s}", ".minio.sys", context_path);
  if (!base64_exact(minio_json_text(doc, "nonce"), head + ENVELOPE_SALT_LEN + 1,
                    ENVELOPE_NONCE_LEN) ||
      !data_key_open(secrets, minio_json_text(doc, "kmskey"), context, key.bytes))
    return false;
  if (!slice_starts_with(minio_json_text(doc, "algorithm"), SLICE_LIT("AES")))
    key.suite = ENVELOPE_ARGON2ID_CHACHA20_POLY1305;
  put_bytes(&envelope, slice_of(head, sizeof head));
  put_bytes(&envelope, get_bytes(&in, byte_reader_left(&in)));
  const bool good = envelope_open(&key, written(&envelope), out) == 0;
  explicit_bzero(&key, sizeof key);
  return good;
}

static bool config_open_by_root(const struct minio_secrets *secrets, struct slice file,
                                struct byte_writer *out) {
  SECRET password = {.max = sizeof *secrets};
  struct envelope_key key;
  put_bytes(&password, slice_str(secrets->root_user));
  put_u8(&password, ':');
  put_bytes(&password, slice_str(secrets->root_password));
  const bool good = secrets->root_user[0] && envelope_head(file, &key) == 0 &&
                    envelope_derive(&key, written(&password)) == 0 &&
                    envelope_open(&key, file, out) == 0;
  explicit_bzero(&key, sizeof key);
  return good;
}

int minio_config_parse(const struct minio_secrets *secrets, const char *path, struct slice file,
                       json_t **ret_doc) {
  json_auto_t *utf8 = json_stringn((const char *)file.data, file.len);
  SECRET plain = {.max = file.len};
  if (file.len && !utf8) {
    if (!config_open_by_kms(secrets, path, file, &plain) &&
        !config_open_by_kms(secrets, strchr(path, '/') + 1, file, &plain) &&
        !config_open_by_root(secrets, file, &plain))
      return -ENOKEY;
    file = written(&plain);
  }
  json_auto_t *doc = json_loadb((const char *)file.data, file.len, 0, nullptr);
  if (!json_is_object(doc)) return ERR_CORRUPT;
  *ret_doc = json_incref(doc);
  return 0;
}
