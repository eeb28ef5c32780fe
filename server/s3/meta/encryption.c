/* encryption.c: see encryption.h. */
#include "server/s3/meta/encryption.h"

#include "server/s3/meta/stored_headers.h"

#define LACKS_EVERY_MS 60000 /* one line in the log for many requests */

/* Other hosts may have the key: the client may try again, and a person has to look. */
static void sse_lacks(struct s3_op *op, const char *name) {
  uint64_t now = env_now_ms(op->s3->objects->env);
  op->refusal = "This host lacks the key that the data is encrypted with.";
  if (op->s3->key_lacked_ms && now - op->s3->key_lacked_ms < LACKS_EVERY_MS) return;
  op->s3->key_lacked_ms = now;
  log_error("encryption", "key=\"%s\" bucket=%s: not among this host's encryption.keys", name,
            op->bucket_name);
}

enum s3_error s3_sse_collect(struct s3_op *op, const struct http_header *headers, unsigned count) {
  const char *words = NULL;
  uint8_t salt[S3_SSE_SALT_LEN];
  char text[S3_SSE_TEXT_BYTES];
  struct s3_sse_rule rule = op->settings->sse;
  if (rule.kind == S3_SSE_NONE && op->write.sse_least && op->s3->config->encryption.key_count > 0)
    rule.kind = S3_SSE_SERVER;
  enum s3_error refused = s3_sse_read(op->s3->config, headers, count, &rule, &op->sse, &words);
  op->refusal = words;
  if (refused == S3E_UNAVAILABLE) sse_lacks(op, op->sse.name);
  if (refused || op->sse.kind == S3_SSE_NONE) return refused;
  env_random(op->s3->objects->env, salt, sizeof salt);
  struct slice kept = s3_attrs_keep(op, s3_sse_encode(&op->sse, salt, text));
  if (!kept.data || op->write.attr_count == ATTR_COUNT_MAX) return S3E_METADATA_TOO_LARGE;
  op->write.attrs[op->write.attr_count++] = (struct attr){SLICE_LIT(S3_SSE_ATTR), kept};
  return S3E_NONE;
}

const uint8_t *s3_sse_key(const struct s3_sse *sse) {
  return sse->kind == S3_SSE_NONE ? NULL : sse->key;
}

void s3_sse_put(struct s3_op *op, struct object_put_args *args) {
  struct id128 random;
  args->cipher_key = s3_sse_key(&op->sse);
  if (op->sse.kind != S3_SSE_KMS && op->sse.kind != S3_SSE_CLIENT) return;
  env_random(op->s3->objects->env, &random, sizeof random);
  id128_hex(&random, op->write.sse_etag);
  args->etag = slice_str(op->write.sse_etag);
}

enum s3_error s3_sse_look(struct s3_op *op, struct slice attr, const char *prefix,
                          struct s3_sse *ret) {
  const char *words = NULL;
  struct s3_sse client;
  enum s3_error refused =
      s3_sse_client_read(op->req->headers, op->req->header_count, prefix, &client, &words);
  if (!refused) refused = s3_sse_open(op->s3->config, attr, &client, ret, &words);
  explicit_bzero(&client, sizeof client);
  op->refusal = words;
  if (refused == S3E_UNAVAILABLE) sse_lacks(op, ret->name);
  return refused;
}

void s3_sse_answer(struct s3_op *op) {
  const struct s3_sse *sse = &op->sse;
  switch (sse->kind) {
    case S3_SSE_NONE:
      return;
    case S3_SSE_SERVER:
      http_header_add(op->req, S3_SSE, "AES256");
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
  const char *words = NULL;
  struct s3_sse_rule rule;
  enum s3_error refused = s3_sse_rule_read(body, &rule, w, &words);
  op->refusal = words;
  if (refused) return refused;
  if (s3_sse_key_find(op->s3->config, slice_str(rule.name))) return S3E_NONE;
  if (op->s3->config->encryption.key_count > 0) return S3E_KMS_NOT_FOUND;
  op->refusal = S3_SSE_NO_KEYS;
  return S3E_NOT_IMPLEMENTED;
}
