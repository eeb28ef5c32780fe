/* sse.c: see sse.h. */
#include "server/s3/format/sse.h"

#include <stdio.h>

#include "codec/sum/digest.h"
#include "config/base/err.h"
#include "config/config.h"
#include "server/http/http.h"
#include "server/http/token.h"
#include "server/identity/cipher_keys.h"
#include "server/xml/read.h"
#include "server/xml/write.h"

/* A client's key is recognised by its hash with this label. Blob keys are hashes of 16 bytes, so
 * the label has another length. */
#define CLIENT_KEY_LABEL "kofn key of a client"
#define CLIENT_KEY_HASH_LEN 16

#define RULE_ELEMENTS_MAX 16
#define BY_DEFAULT " default"

static_assert(CONFIG_CIPHER_KEY_LEN == CIPHER_KEY_LEN, "a key of the configuration is a key");

static const char *const kinds[] = {
    [S3_SSE_SERVER] = "AES256", [S3_SSE_KMS] = "aws:kms", [S3_SSE_CLIENT] = "client"};

static struct slice find(const struct http_header *headers, unsigned count, const char *prefix,
                         const char *rest) {
  struct slice begin = slice_str(prefix), end = slice_str(rest);
  for (unsigned i = 0; i < count; i++) {
    struct slice name = headers[i].name;
    if (name.len != begin.len + end.len || !slice_starts_with(name, begin)) continue;
    if (slice_eq(slice_of(name.data + begin.len, end.len), end)) return headers[i].value;
  }
  return (struct slice){nullptr, 0};
}

static enum s3_error refuse(enum s3_error e, const char *words, const char **ret_words) {
  *ret_words = words;
  return e;
}

/* ---- keys of clients ---- */

static bool client_md5(const uint8_t key[CIPHER_KEY_LEN], char out[S3_SSE_KEY_MD5_BYTES]) {
  struct digest d;
  uint8_t md5[MD5_LEN];
  if (digest_begin(&d, DIGEST_MD5) < 0) return false;
  digest_update(&d, key, CIPHER_KEY_LEN);
  digest_end(&d, md5);
  base64_encode(md5, sizeof md5, out);
  return true;
}

enum s3_error s3_sse_client_read(const struct http_header *headers, unsigned count,
                                 const char *prefix, struct s3_sse *ret, const char **ret_words) {
  struct slice algorithm = find(headers, count, prefix, "algorithm");
  struct slice key = find(headers, count, prefix, "key");
  struct slice md5 = find(headers, count, prefix, "key-md5");
  *ret = (struct s3_sse){S3_SSE_NONE};
  if (!algorithm.data && !key.data && !md5.data) return S3E_NONE;
  if (!algorithm.data)
    return refuse(S3E_INVALID_ARGUMENT,
                  "Requests specifying Server Side Encryption with Customer provided keys must "
                  "provide a valid encryption algorithm.",
                  ret_words);
  if (!slice_eq(algorithm, SLICE_LIT("AES256")))
    return refuse(S3E_INVALID_ENCRYPTION,
                  "The encryption request you specified is not valid. Supported value: AES256.",
                  ret_words);
  if (!key.data)
    return refuse(S3E_INVALID_ARGUMENT,
                  "Requests specifying Server Side Encryption with Customer provided keys must "
                  "provide an appropriate secret key.",
                  ret_words);
  if (!md5.data)
    return refuse(S3E_INVALID_ARGUMENT,
                  "Requests specifying Server Side Encryption with Customer provided keys must "
                  "provide the client calculated MD5 of the secret key.",
                  ret_words);
  if (base64_decode(key, ret->key, sizeof ret->key) != CIPHER_KEY_LEN)
    return refuse(S3E_INVALID_ARGUMENT, "The secret key was invalid for the specified algorithm.",
                  ret_words);
  if (!client_md5(ret->key, ret->md5)) return S3E_SLOW_DOWN;
  if (!slice_eq(md5, slice_str(ret->md5)))
    return refuse(S3E_INVALID_ARGUMENT,
                  "The calculated MD5 hash of the key did not match the hash that was provided.",
                  ret_words);
  ret->kind = S3_SSE_CLIENT;
  return S3E_NONE;
}

/* ---- keys of the server ---- */

struct slice s3_sse_key_name(struct slice id) {
  const struct slice arn = SLICE_LIT("arn:aws:kms:");
  if (!id.data || id.len <= arn.len || !slice_starts_with(id, arn)) return id;
  return slice_of(id.data + arn.len, id.len - arn.len);
}

const struct config_cipher_key *s3_sse_key_find(const struct config *s, struct slice id) {
  const struct slice name = s3_sse_key_name(id);
  if (s->encryption.key_count == 0) return nullptr;
  const struct config_cipher_key *current = &s->encryption.keys[s->encryption.default_key];
  if (name.len == 0) return current;
  for (unsigned i = 0; i < s->encryption.key_count; i++)
    if (slice_eq(name, slice_str(s->encryption.keys[i].name))) return &s->encryption.keys[i];
  return cipher_key_name_is_moved(name) ? current : nullptr;
}

static void server_use(const struct config_cipher_key *key, enum s3_sse_kind kind,
                       struct s3_sse *ret) {
  ret->kind = kind;
  snprintf(ret->name, sizeof ret->name, "%s", key->name);
  memcpy(ret->key, key->key, sizeof ret->key);
}

/* Its name may have been given to another key since: the hash tells. */
static bool server_is(const struct config_cipher_key *key, struct slice hash) {
  const struct key_fingerprint is = key_fingerprint_of(key->key);
  return slice_eq(hash, slice_str(is.hex));
}

static const struct config_cipher_key *server_key_of(const struct config *s, struct slice name,
                                                     struct slice hash) {
  const struct config_cipher_key *named = s3_sse_key_find(s, name);
  if (named && server_is(named, hash)) return named;
  for (unsigned i = 0; i < s->encryption.key_count; i++)
    if (server_is(&s->encryption.keys[i], hash)) return &s->encryption.keys[i];
  return cipher_key_moved(hash);
}

/* ---- what a new object gets ---- */

/* The key of MINIO_KMS_SECRET_KEY has no file. As in MinIO, it encrypts nothing by itself. */
enum s3_sse_kind s3_sse_default_kind(const struct config *s) {
  if (s->encryption.automatic) return S3_SSE_KMS;
  return s->encryption.key_count > 0 && s->encryption.keys[0].file ? S3_SSE_SERVER : S3_SSE_NONE;
}

/* The default waits for the last host to get a key, because that host could not read the object. */
void s3_sse_default_apply(const struct config *s, struct s3_sse *sse) {
  if (sse->kind != S3_SSE_NONE || s3_sse_default_kind(s) != S3_SSE_SERVER ||
      cipher_keys_are_pending())
    return;
  server_use(s3_sse_key_find(s, SLICE_LIT("")), S3_SSE_SERVER, sse);
  sse->by_default = true;
}

static enum s3_error read_rule(const struct config *s, const struct s3_sse_rule *rule,
                               struct s3_sse *ret) {
  if (rule->kind == S3_SSE_NONE || (rule->implied && s->encryption.key_count == 0)) return S3E_NONE;
  const struct config_cipher_key *key = s3_sse_key_find(s, slice_str(rule->name));
  if (key) {
    server_use(key, rule->kind, ret);
    return S3E_NONE;
  }
  /* Another host may have it, and nothing may be stored in clear here. */
  snprintf(ret->name, sizeof ret->name, "%s", rule->name);
  return S3E_UNAVAILABLE;
}

static enum s3_error read_server(const struct config *s, struct slice kind, struct slice id,
                                 struct s3_sse *ret, const char **ret_words) {
  bool kms = slice_eq(kind, slice_str(kinds[S3_SSE_KMS]));
  if (slice_eq(kind, SLICE_LIT("aws:kms:dsse")))
    return refuse(S3E_NOT_IMPLEMENTED, "aws:kms:dsse is not offered by this server.", ret_words);
  if (!kms && !slice_eq(kind, slice_str(kinds[S3_SSE_SERVER])))
    return refuse(S3E_INVALID_ARGUMENT, "The encryption method specified is not supported.",
                  ret_words);
  if (!kms && id.data)
    return refuse(S3E_INVALID_ARGUMENT,
                  "Server Side Encryption with AWS KMS managed key requires HTTP header "
                  "x-amz-server-side-encryption : aws:kms",
                  ret_words);
  if (s->encryption.key_count == 0) return refuse(S3E_NOT_IMPLEMENTED, S3_SSE_NO_KEYS, ret_words);
  const struct config_cipher_key *key = s3_sse_key_find(s, id);
  if (!key) return S3E_KMS_NOT_FOUND;
  server_use(key, kms ? S3_SSE_KMS : S3_SSE_SERVER, ret);
  return S3E_NONE;
}

enum s3_error s3_sse_read(const struct config *s, const struct http_header *headers, unsigned count,
                          const struct s3_sse_rule *rule, struct s3_sse *ret,
                          const char **ret_words) {
  struct slice kind = find(headers, count, S3_SSE, ""),
               id = find(headers, count, S3_SSE_KMS_KEY, "");
  enum s3_error refused = s3_sse_client_read(headers, count, S3_SSE_CUSTOMER, ret, ret_words);
  if (refused) return refused;
  if (ret->kind == S3_SSE_CLIENT && (kind.data || id.data))
    return refuse(S3E_INVALID_ARGUMENT,
                  "Server Side Encryption with Customer provided key is incompatible with the "
                  "encryption method specified",
                  ret_words);
  if (ret->kind == S3_SSE_CLIENT) return S3E_NONE;
  if (kind.data || id.data) return read_server(s, kind, id, ret, ret_words);
  refused = read_rule(s, rule, ret);
  if (!refused) s3_sse_default_apply(s, ret);
  return refused;
}

/* ---- as stored: "AES256 HASH NAME[ default]", "aws:kms HASH NAME", "client SALT HASH" ---- */

static void client_hash(const struct s3_sse *sse, const uint8_t salt[S3_SSE_SALT_LEN],
                        uint8_t out[SHA256_LEN]) {
  uint8_t text[sizeof CLIENT_KEY_LABEL + S3_SSE_SALT_LEN] = CLIENT_KEY_LABEL;
  memcpy(text + sizeof CLIENT_KEY_LABEL, salt, S3_SSE_SALT_LEN);
  hmac_sha256(slice_of(sse->key, sizeof sse->key), slice_of(text, sizeof text), out);
}

struct slice s3_sse_encode(const struct s3_sse *sse, const uint8_t salt[S3_SSE_SALT_LEN],
                           char out[S3_SSE_TEXT_BYTES]) {
  char first[2 * KEY_FINGERPRINT_LEN + 1], second[2 * CLIENT_KEY_HASH_LEN + 1];
  uint8_t hash[SHA256_LEN];
  const char *last = sse->name;
  static_assert(S3_SSE_SALT_LEN <= KEY_FINGERPRINT_LEN, "room for the salt");
  if (sse->kind == S3_SSE_CLIENT) {
    client_hash(sse, salt, hash);
    hex_encode(salt, S3_SSE_SALT_LEN, first);
    hex_encode(hash, CLIENT_KEY_HASH_LEN, second);
    last = second;
  } else {
    memcpy(first, key_fingerprint_of(sse->key).hex, sizeof first);
  }
  int len = snprintf(out, S3_SSE_TEXT_BYTES, "%s %s %s%s", kinds[sse->kind], first, last,
                     sse->by_default ? BY_DEFAULT : "");
  return slice_of(out, (size_t)len);
}

bool s3_sse_is_sealed(struct slice text) {
  return text.len > S3_SSE_SEAL_LEN && text.len < S3_SSE_TEXT_BYTES &&
         slice_starts_with(text, SLICE_LIT(S3_SSE_SEALED));
}

static struct slice behind_seal(struct slice text) {
  if (!s3_sse_is_sealed(text)) return text;
  return slice_of(text.data + S3_SSE_SEAL_LEN, text.len - S3_SSE_SEAL_LEN);
}

bool s3_sse_is_by_default(struct slice text) {
  text = behind_seal(text);
  for (unsigned i = 0; i < 3; i++) http_cut(&text, ' ');
  return text.len > 0;
}

bool s3_sse_hides_digests(struct slice text) {
  return s3_sse_is_client(text) ||
         slice_starts_with(behind_seal(text), slice_str(kinds[S3_SSE_KMS]));
}

bool s3_sse_is_client(struct slice text) {
  text = behind_seal(text);
  return slice_eq(http_cut(&text, ' '), slice_str(kinds[S3_SSE_CLIENT]));
}

bool s3_sse_names_key(struct slice text, struct slice *ret_fingerprint, struct slice *ret_name) {
  if (text.len == 0 || s3_sse_is_client(text)) return false;
  text = behind_seal(text);
  http_cut(&text, ' ');
  *ret_fingerprint = http_cut(&text, ' ');
  *ret_name = http_cut(&text, ' ');
  return true;
}

static enum s3_error open_client(const struct s3_sse *client, struct slice salt_text,
                                 struct slice hash_text, struct s3_sse *ret,
                                 const char **ret_words) {
  uint8_t salt[S3_SSE_SALT_LEN], want[CLIENT_KEY_HASH_LEN], is[SHA256_LEN];
  if (hex_decode(salt_text, salt, sizeof salt) < 0 || hex_decode(hash_text, want, sizeof want) < 0)
    return S3E_INTERNAL;
  if (client->kind != S3_SSE_CLIENT)
    return refuse(S3E_INVALID_REQUEST,
                  "The object was stored using a form of Server Side Encryption. The correct "
                  "parameters must be provided to retrieve the object.",
                  ret_words);
  client_hash(client, salt, is);
  if (!digest_equal(is, want, sizeof want))
    return refuse(S3E_INVALID_REQUEST,
                  "The provided encryption parameters did not match the ones used originally.",
                  ret_words);
  *ret = *client;
  return S3E_NONE;
}

enum s3_error s3_sse_open(const struct config *s, struct slice text, const struct s3_sse *client,
                          struct s3_sse *ret, const char **ret_words) {
  text = behind_seal(text);
  struct slice kind = http_cut(&text, ' '), first = http_cut(&text, ' ');
  *ret = (struct s3_sse){S3_SSE_NONE};
  if (slice_eq(kind, slice_str(kinds[S3_SSE_CLIENT])))
    return open_client(client, first, text, ret, ret_words);
  if (client->kind == S3_SSE_CLIENT)
    return refuse(S3E_INVALID_REQUEST,
                  "The encryption parameters are not applicable to this object.", ret_words);
  if (kind.len == 0) return S3E_NONE;
  bool kms = slice_eq(kind, slice_str(kinds[S3_SSE_KMS]));
  if (!kms && !slice_eq(kind, slice_str(kinds[S3_SSE_SERVER]))) return S3E_INTERNAL;
  const struct slice name = http_cut(&text, ' ');
  const struct config_cipher_key *key = server_key_of(s, name, first);
  ret->by_default = text.len > 0;
  if (key) server_use(key, kms ? S3_SSE_KMS : S3_SSE_SERVER, ret);
  /* Answers name the key as it was called at the write, even if it has been renamed. */
  snprintf(ret->name, sizeof ret->name, "%.*s", (int)name.len, (const char *)name.data);
  return key ? S3E_NONE : S3E_UNAVAILABLE;
}

/* ---- a bucket's rule ---- */

/* The oldest release cannot load a rule with BlockedEncryptionTypes, and would close the bucket. An
 * element that blocks nothing is therefore stored inside a comment. */
#define HIDDEN_BEGIN "<!--"
#define HIDDEN_END "-->"

static void blocked_write(const struct xml_node *blocked, bool client, struct byte_writer *w) {
  if (!client) put_bytes(w, SLICE_LIT(HIDDEN_BEGIN));
  xml_open(w, "BlockedEncryptionTypes", nullptr);
  if (blocked->child) xml_text(w, "EncryptionType", slice_str(client ? "SSE-C" : "NONE"));
  xml_close(w, "BlockedEncryptionTypes");
  if (!client) put_bytes(w, SLICE_LIT(HIDDEN_END));
}

/* Returns false if the element names an unknown type. */
static bool blocked_read(const struct xml_node *blocked, struct s3_sse_rule *rule) {
  for (const struct xml_node *n = blocked ? blocked->child : nullptr; n; n = n->next) {
    if (slice_eq(xml_trimmed(n), SLICE_LIT("SSE-C")))
      rule->blocks_client = true;
    else if (!slice_eq(xml_trimmed(n), SLICE_LIT("NONE")))
      return false;
  }
  return true;
}

static void rule_write(const struct xml_node *node, const struct s3_sse_rule *rule, struct slice id,
                       struct byte_writer *w) {
  const struct xml_node *blocked = xml_child(node, "BlockedEncryptionTypes");
  struct slice bucket_key = xml_child_text(node, "BucketKeyEnabled");
  xml_begin(w, "ServerSideEncryptionConfiguration");
  xml_open(w, "Rule", nullptr);
  /* A rule that only blocks SSE-C stays so, because it must also work without keys. */
  if (!rule->implied || !rule->blocks_client) {
    xml_open(w, "ApplyServerSideEncryptionByDefault", nullptr);
    xml_text(w, "SSEAlgorithm", slice_str(kinds[rule->kind]));
    if (id.data) xml_text(w, "KMSMasterKeyID", id);
    xml_close(w, "ApplyServerSideEncryptionByDefault");
  }
  if (bucket_key.data) xml_text(w, "BucketKeyEnabled", bucket_key);
  if (blocked) blocked_write(blocked, rule->blocks_client, w);
  xml_close(w, "Rule");
  xml_close(w, "ServerSideEncryptionConfiguration");
}

void s3_sse_rule_show(struct slice stored, struct byte_writer *w) {
  static const char *const marks[] = {HIDDEN_BEGIN, HIDDEN_END};
  for (size_t i = 0; i < ARRAY_LEN(marks); i++) {
    const uint8_t *at = memmem(stored.data, stored.len, marks[i], strlen(marks[i]));
    if (!at) break;
    size_t before = (size_t)(at - stored.data), used = before + strlen(marks[i]);
    put_bytes(w, slice_of(stored.data, before));
    stored = slice_of(stored.data + used, stored.len - used);
  }
  put_bytes(w, stored);
}

enum s3_error s3_sse_rule_read(struct slice xml, struct s3_sse_rule *ret, struct byte_writer *w,
                               const char **ret_words) {
  _cleanup_(xml_doc_free) struct xml_doc doc = {nullptr};
  int err = xml_read(xml, RULE_ELEMENTS_MAX, &doc);
  if (err < 0) return err == ERR_INVALID ? S3E_MALFORMED_XML : S3E_SLOW_DOWN;
  const struct xml_node *rule = xml_child(doc.root, "Rule");
  if (!xml_is(doc.root, "ServerSideEncryptionConfiguration") || !rule || xml_next(rule, nullptr))
    return S3E_MALFORMED_XML;
  const struct xml_node *blocked = xml_child(rule, "BlockedEncryptionTypes");
  const struct xml_node *node = xml_child(rule, "ApplyServerSideEncryptionByDefault");
  if (!node && !blocked) return S3E_MALFORMED_XML;
  struct slice kind = node ? xml_child_text(node, "SSEAlgorithm") : slice_str(kinds[S3_SSE_SERVER]);
  struct slice id = node ? xml_child_text(node, "KMSMasterKeyID") : (struct slice){nullptr, 0};
  bool kms = slice_eq(kind, slice_str(kinds[S3_SSE_KMS]));
  *ret = (struct s3_sse_rule){.kind = kms ? S3_SSE_KMS : S3_SSE_SERVER, .implied = !node};
  if (!blocked_read(blocked, ret)) return S3E_MALFORMED_XML;
  if (slice_eq(kind, SLICE_LIT("aws:kms:dsse")))
    return refuse(S3E_NOT_IMPLEMENTED, "aws:kms:dsse is not offered by this server.", ret_words);
  if (ret->kind == S3_SSE_SERVER && !slice_eq(kind, slice_str(kinds[S3_SSE_SERVER])))
    return S3E_MALFORMED_XML;
  if (ret->kind == S3_SSE_SERVER && id.data)
    return refuse(S3E_INVALID_ARGUMENT,
                  "a KMSMasterKeyID is not applicable if the default sse algorithm is not aws:kms",
                  ret_words);
  id = s3_sse_key_name(id);
  if (id.data && memchr(id.data, ':', id.len)) return S3E_KMS_NOT_FOUND;
  if (id.len >= sizeof ret->name) return S3E_KMS_NOT_FOUND;
  if (id.data) memcpy(ret->name, id.data, id.len);
  if (w) rule_write(rule, ret, id, w);
  return S3E_NONE;
}
