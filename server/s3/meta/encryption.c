/* encryption.c: see encryption.h. */
#include "server/s3/meta/encryption.h"

#include <stdlib.h>

#include "config/base/log.h"
#include "config/config.h"
#include "server/identity/cipher_keys.h"
#include "server/identity/secret.h"
#include "server/s3/format/sse_seal.h"
#include "server/s3/meta/stored_headers.h"
#include "storage/object/digests.h"
#include "storage/object/get/manifest.h"

#define LACKS_EVERY_MS 60000 /* one line in the log for many requests */

/* Other hosts may have the key: the client may try again, and a person has to look. */
static void sse_lacks(struct s3_op *op, const char *name) {
  uint64_t now = env_now_ms(op->s3->objects->env);
  op->refusal = "This host lacks the key that the data is encrypted with.";
  if (op->s3->key_lacked_ms && now - op->s3->key_lacked_ms < LACKS_EVERY_MS) return;
  op->s3->key_lacked_ms = now;
  cipher_keys_report_lack();
  log_error("encryption", "key=\"%s\" bucket=%s: not among this host's encryption.keys", name,
            op->bucket_name);
}

static enum s3_error sse_broken(struct s3_op *op, const struct bucket_info *bucket) {
  uint64_t now = env_now_ms(op->s3->objects->env);
  op->refusal = "The stored attributes of this encrypted object fail authentication.";
  if (!op->s3->seal_broken_ms || now - op->s3->seal_broken_ms >= LACKS_EVERY_MS) {
    op->s3->seal_broken_ms = now;
    log_error("encryption", "bucket=%s request=%s: an object's metadata was changed on a drive",
              bucket->name, op->req->id);
  }
  return S3E_INTERNAL;
}

/* Refuses a client's key that has crossed a network in clear, unless that is allowed. */
static enum s3_error sse_check_origin(const struct s3_op *op, const struct s3_sse *sse,
                                      const char **ret_words) {
  enum config_switch plain = op->s3->config->server.allow_plain_sse_c;
  if (sse->kind != S3_SSE_CLIENT || op->req->origin.secure || plain == CONFIG_ON) return S3E_NONE;
  if (plain == CONFIG_AUTO && op->req->origin.local) return S3E_NONE;
  *ret_words =
      "A customer-provided key needs a secure connection. Use HTTPS, or have "
      "server.allow_plain_sse_c set.";
  return S3E_INVALID_ARGUMENT;
}

static enum s3_error sse_check_blocked(struct s3_op *op) {
  if (op->sse.kind != S3_SSE_CLIENT || !op->settings->sse.blocks_client) return S3E_NONE;
  op->refusal =
      "The bucket's encryption configuration blocks writes with a customer-provided key (SSE-C).";
  return S3E_ACCESS_DENIED;
}

/* Lists must show the ETag of an upload or import without the client's key. Others are random. */
static bool etag_is_digest(const struct s3_op *op) {
  return op->import.etag.data || s3_param(op, "uploads").data;
}

static enum s3_error sse_check_accepted(struct s3_op *op) {
  const uint8_t *key = op->sse.key;
  if (op->sse.kind == S3_SSE_NONE) return S3E_NONE;
  if (op->sse.kind == S3_SSE_CLIENT) {
    const struct config_cipher_key *of_digests = secret_key_in_force(op->s3->config);
    if (!of_digests || !etag_is_digest(op)) return S3E_NONE;
    key = of_digests->key;
  }
  const enum key_verdict verdict = cipher_key_verdict(key);
  if (verdict == KEY_ACCEPTED && key_write_begin(&op->write.key_write, key)) return S3E_NONE;
  static const char *const refusals[] = {
      [KEY_UNCHECKED] = "This host has not yet compared its encryption key with the cluster's.",
      [KEY_ACCEPTED] = "This host is removing the encryption key.",
      [KEY_CHANGED] = "This host's encryption key differs from the cluster's key of that name.",
      [KEY_SURPLUS] = "This encryption key exceeds the cluster's limit of keys."};
  op->refusal = refusals[verdict];
  return S3E_UNAVAILABLE;
}

/* Writes the attribute of a new object or upload. */
static struct slice sse_attr(struct s3_op *op) {
  uint8_t salt[S3_SSE_SALT_LEN];
  struct id128 seal_salt;
  env_random(op->s3->objects->env, salt, sizeof salt);
  s3_sse_encode(&op->sse, salt, op->sse.text);
  env_random(op->s3->objects->env, &seal_salt, sizeof seal_salt);
  return s3_seal_begin(&op->sse, &op->bucket.uuid, op->key, &seal_salt, op->sse.text);
}

/* A repair puts back a version that is older than the bucket's default. */
static bool stays_plain(const struct s3_op *op) {
  return op->import.version.repair && op->identity && op->identity->principal->is_root &&
         !op->s3->config->encryption.automatic &&
         http_header_find(op->req, "x-kofn-import-plain").data;
}

enum s3_error s3_sse_collect(struct s3_op *op, const struct http_header *headers, unsigned count) {
  const char *words = nullptr;
  struct s3_sse_rule rule = stays_plain(op) ? (struct s3_sse_rule){0} : op->settings->sse;
  if (rule.kind == S3_SSE_NONE && op->s3->config->encryption.automatic) rule.kind = S3_SSE_KMS;
  if (rule.kind == S3_SSE_NONE && op->write.sse_least && op->s3->config->encryption.key_count > 0)
    rule.kind = S3_SSE_SERVER;
  enum s3_error refused = s3_sse_read(op->s3->config, headers, count, &rule, &op->sse, &words);
  if (!refused) refused = sse_check_origin(op, &op->sse, &words);
  op->refusal = words;
  if (!refused) refused = sse_check_blocked(op);
  if (refused == S3E_UNAVAILABLE) sse_lacks(op, op->sse.name);
  if (!refused) refused = sse_check_accepted(op);
  if (refused || op->sse.kind == S3_SSE_NONE) return refused;
  struct slice text = sse_attr(op);
  s3_seal_key(&op->sse, &op->bucket.uuid, op->key, text, &op->sse.object);
  s3_digest_key_choose(op->s3->objects, &op->sse, &op->sse.object.digests);
  return s3_attrs_add(op, SLICE_LIT(S3_SSE_ATTR), text);
}

const struct object_key *s3_sse_key(const struct s3_op *op) {
  return op->sse.kind == S3_SSE_NONE ? nullptr : &op->sse.object;
}

void s3_sse_put(struct s3_op *op, struct object_put_args *args) {
  struct id128 random;
  args->cipher_key = s3_sse_key(op);
  if (op->sse.object.sealed) args->proof = s3_seal_proof_of(op->sse.text);
  if (op->sse.kind != S3_SSE_KMS && op->sse.kind != S3_SSE_CLIENT) return;
  env_random(op->s3->objects->env, &random, sizeof random);
  id128_hex(&random, op->write.sse_etag);
  args->etag = slice_str(op->write.sse_etag);
  op->sse.object.digests.keeps_etag = !op->import.on; /* An import may replace it. */
  if (etag_is_digest(op) && op->sse.object.digests.id[0]) return;
  if (op->sse.kind == S3_SSE_CLIENT) digest_key_of_client(&op->sse.object, &op->sse.object.digests);
}

/* Finds the server's key for an attribute, or the client's in the headers with that prefix. */
static enum s3_error sse_look(struct s3_op *op, struct slice attr, const char *prefix,
                              struct s3_sse *ret) {
  const char *words = nullptr;
  struct s3_sse client;
  enum s3_error refused =
      s3_sse_client_read(op->req->headers, op->req->header_count, prefix, &client, &words);
  if (!refused) refused = sse_check_origin(op, &client, &words);
  if (!refused) refused = s3_sse_open(op->s3->config, attr, &client, ret, &words);
  explicit_bzero(&client, sizeof client);
  op->refusal = words;
  if (refused == S3E_UNAVAILABLE) sse_lacks(op, ret->name);
  return refused;
}

enum s3_error s3_sse_upload(struct s3_op *op, struct slice attr) {
  enum s3_error refused = sse_look(op, attr, S3_SSE_CUSTOMER, &op->sse);
  /* An upload that began before the block takes no more parts, but can be completed. */
  if (!refused && op->req->method == HTTP_M_PUT) refused = sse_check_blocked(op);
  if (!refused) s3_seal_key(&op->sse, &op->bucket.uuid, op->key, attr, &op->sse.object);
  return refused;
}

static enum s3_error sse_unlock(struct s3_op *op, const struct s3_sse *sse,
                                const struct bucket_info *bucket, struct slice name,
                                struct object_get *get, const struct row *row) {
  struct object_key key;
  if (sse->kind == S3_SSE_NONE && !row->sealed) return S3E_NONE;
  if (s3_seal_open(sse, &bucket->uuid, name, row, &key) < 0) return sse_broken(op, bucket);
  object_get_cipher(get, &key);
  explicit_bzero(&key, sizeof key);
  return S3E_NONE;
}

enum s3_error s3_sse_object(struct s3_op *op, struct object_get *get, const struct row *row) {
  enum s3_error refused = sse_look(op, row_attr_find(row, S3_SSE_ATTR), S3_SSE_CUSTOMER, &op->sse);
  return refused ? refused : sse_unlock(op, &op->sse, &op->bucket, op->key, get, row);
}

enum s3_error s3_sse_source(struct s3_op *op, const struct bucket_info *bucket, struct slice name,
                            struct object_get *get, const struct row *row) {
  struct s3_sse sse;
  enum s3_error refused = sse_look(op, row_attr_find(row, S3_SSE_ATTR), S3_SSE_COPY_CUSTOMER, &sse);
  if (!refused) refused = sse_unlock(op, &sse, bucket, name, get, row);
  explicit_bzero(&sse, sizeof sse);
  return refused;
}

int s3_sse_complete(struct s3_op *op, struct slice attr, const struct upload_part *parts,
                    struct upload_choice *choice) {
  uint8_t *manifest;
  size_t len;
  uint64_t size = 0;
  if (!s3_sse_is_sealed(attr)) return 0;
  int err = manifest_encode(parts, choice->chosen, choice->count, &manifest, &len);
  if (err < 0) return err;
  struct id128 digest = manifest_digest(slice_of(manifest, len));
  free(manifest);
  for (unsigned i = 0; i < choice->count; i++) size += parts[choice->chosen[i]].size;
  char *text = op->sse.text;
  memcpy(text, attr.data, attr.len);
  text[attr.len] = 0;
  s3_seal_complete(text, &op->sse.object, size, &digest);
  choice->attrs[choice->attr_count++] = (struct attr){SLICE_LIT(S3_SSE_ATTR), slice_str(text)};
  return 0;
}

void s3_sse_answer(struct s3_op *op) {
  const struct s3_sse *sse = &op->sse;
  switch (sse->kind) {
    case S3_SSE_NONE:
      return;
    case S3_SSE_SERVER:
      http_header_add(op->req, S3_SSE, "AES256");
      if (sse->by_default) http_header_add(op->req, S3_SSE_BY_DEFAULT, "true");
      return;
    case S3_SSE_KMS:
      http_header_add(op->req, S3_SSE, "aws:kms");
      http_header_add(op->req, S3_SSE_KMS_KEY, sse->name);
      return;
    case S3_SSE_CLIENT:
      http_header_add(op->req, S3_SSE_CUSTOMER "algorithm", "AES256");
      http_header_add(op->req, S3_SSE_CUSTOMER "key-MD5", sse->md5);
      return;
  }
}

enum s3_error s3_sse_take_rule(struct s3_op *op, struct slice body, struct byte_writer *w) {
  const char *words = nullptr;
  struct s3_sse_rule rule;
  enum s3_error refused = s3_sse_rule_read(body, &rule, w, &words);
  op->refusal = words;
  if (refused) return refused;
  if (s3_sse_key_find(op->s3->config, slice_str(rule.name))) return S3E_NONE;
  if (op->s3->config->encryption.key_count > 0) return S3E_KMS_NOT_FOUND;
  if (rule.implied) { /* The client has asked for no encryption, and there is none. */
    if (!rule.blocks_client) w->len = 0;
    return S3E_NONE;
  }
  op->refusal = S3_SSE_NO_KEYS;
  return S3E_NOT_IMPLEMENTED;
}
