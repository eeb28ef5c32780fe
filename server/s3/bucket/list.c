/* list.c: ListObjects, versions 1 and 2.
 *
 * A continuation token is hex(HMAC-SHA256(cluster secret, bucket id, key) cut to 16 bytes, key).
 * Any host can check it, and a client cannot forge one. Source: S3 API reference, ListObjectsV2 and
 * ListObjects. */
#include "server/s3/request/list.h"

#include "config/config.h"
#include "server/s3/bucket/handlers.h"
#include "server/s3/bucket/list_metadata.h"
#include "server/s3/dialect/behaviour.h"
#include "server/s3/request/answer.h"
#include "server/s3/request/owner.h"
#include "storage/protocol/instance.h"

#define TOKEN_MAC_LEN 16
#define TOKEN_BYTES_MAX (TOKEN_MAC_LEN + OBJECT_KEY_BYTES_MAX)

/* The state of one list request. */
struct list_answer {
  struct s3_op *op;
  struct s3_list_query q;
  bool v2, fetch_owner;
  struct slice token;
  uint8_t from[TOKEN_BYTES_MAX];
  size_t from_len;
  struct s3_list_metadata *metadata;
};

static struct slice token_secret(const struct s3_op *op) {
  return slice_of(op->s3->config->cluster.secret, op->s3->config->cluster.secret_len);
}

static void token_mac(const struct s3_op *op, struct slice secret, struct slice key,
                      uint8_t mac[SHA256_LEN]) {
  uint8_t text[sizeof op->bucket.uuid.bytes + OBJECT_KEY_BYTES_MAX];
  const struct id128 identity = bucket_identity(&op->bucket.uuid);
  memcpy(text, identity.bytes, sizeof identity.bytes);
  memcpy(text + sizeof op->bucket.uuid.bytes, key.data, key.len);
  hmac_sha256(secret, slice_of(text, sizeof op->bucket.uuid.bytes + key.len), mac);
}

static void token_write(struct byte_writer *w, const struct s3_op *op, struct slice key) {
  uint8_t mac[SHA256_LEN], plain[TOKEN_BYTES_MAX];
  char hex[2 * TOKEN_BYTES_MAX + 1];
  token_mac(op, token_secret(op), key, mac);
  memcpy(plain, mac, TOKEN_MAC_LEN);
  memcpy(plain + TOKEN_MAC_LEN, key.data, key.len);
  hex_encode(plain, TOKEN_MAC_LEN + key.len, hex);
  xml_text(w, "NextContinuationToken", slice_str(hex));
}

/* Checks a token and copies its key, or returns ERR_INVALID. */
static int token_read(const struct s3_op *op, struct slice token, uint8_t *key, size_t *ret_len) {
  uint8_t plain[TOKEN_BYTES_MAX], mac[SHA256_LEN];
  if (token.len % 2 || token.len <= 2 * TOKEN_MAC_LEN || token.len > 2 * TOKEN_BYTES_MAX)
    return ERR_INVALID;
  size_t len = token.len / 2;
  if (hex_decode(token, plain, len) < 0) return ERR_INVALID;
  struct slice inside = slice_of(plain + TOKEN_MAC_LEN, len - TOKEN_MAC_LEN);
  token_mac(op, token_secret(op), inside, mac);
  const char *second = op->s3->config->cluster.second_secret;
  if (second && !digest_equal(mac, plain, TOKEN_MAC_LEN))
    token_mac(op, slice_str(second), inside, mac);
  if (!digest_equal(mac, plain, TOKEN_MAC_LEN)) return ERR_INVALID;
  memcpy(key, inside.data, inside.len);
  *ret_len = inside.len;
  return 0;
}

/* Parses the query. An error has its message in op->refusal. */
static enum s3_error list_query_parse(struct list_answer *a) {
  struct s3_op *op = a->op;
  const struct slice type = s3_param(op, "list-type");
  if (type.data && !slice_eq(type, SLICE_LIT("2")))
    return s3_refuse(op, S3E_INVALID_ARGUMENT, "list-type is 2, or absent for version 1.");
  a->v2 = type.data != nullptr;
  const enum s3_error refused = s3_list_query_read(op, a->v2 ? S3_LIST_V2 : S3_LIST_V1, &a->q);
  if (refused) return refused;
  a->fetch_owner = slice_eq(s3_param(op, "fetch-owner"), SLICE_LIT("true"));
  if (a->v2) a->token = s3_param(op, "continuation-token");
  if (a->token.len > 0) { /* an empty one is echoed, and begins at the front */
    if (token_read(op, a->token, a->from, &a->from_len) < 0)
      return s3_refuse(op, S3E_INVALID_ARGUMENT,
                       "The continuation token is not valid for this bucket.");
  } else if (a->q.marker.len > 0) {
    struct slice from = s3_list_marker(a->q.marker, a->q.prefix, a->q.delimiter);
    memcpy(a->from, from.data, from.len);
    a->from_len = from.len;
  }
  return S3E_NONE;
}

static void list_items(struct byte_writer *w, const struct list_answer *a,
                       const struct object_list_result *r) {
  for (unsigned i = 0; i < r->count; i++) {
    const struct object_list_item *item = &r->items[i];
    if (item->is_prefix) continue;
    xml_open(w, "Contents", nullptr);
    s3_list_text(w, a->q.url, "Key", item->key);
    xml_time(w, "LastModified", item->mtime_ms);
    xml_etag(w, "ETag", item->etag);
    s3_list_sum(w, item->sum);
    xml_u64(w, "Size", item->size);
    s3_list_class(w, item->class);
    if (!a->v2 || a->fetch_owner) s3_owner_write(w, a->op, "Owner", a->op->bucket.owner);
    s3_list_metadata_mark(a->metadata, w, item->key, nullptr);
    xml_close(w, "Contents");
  }
  for (unsigned i = 0; i < r->count; i++)
    if (r->items[i].is_prefix) s3_list_prefix(w, a->q.url, r->items[i].key);
}

static void list_head_v1(struct byte_writer *w, const struct list_answer *a,
                         const struct object_list_result *r) {
  s3_list_marker_write(w, a->q.url, "Marker", a->q.marker);
  if (!r->truncated || r->count == 0) return;
  /* Without a NextMarker, clients continue from the last key. */
  struct slice last = r->items[r->count - 1].key;
  if (a->q.delimiter.len > 0 || s3_behaviour(a->op->bucket.dialect)->always_next_marker ||
      s3_list_marker_needs_escape(a->q.url, last))
    s3_list_marker_write(w, a->q.url, "NextMarker", last);
}

static void list_head_v2(struct byte_writer *w, const struct list_answer *a,
                         const struct object_list_result *r) {
  xml_u64(w, "KeyCount", r->count);
  if (a->q.marker.data) s3_list_text(w, a->q.url, "StartAfter", a->q.marker);
  if (a->token.data) xml_text(w, "ContinuationToken", a->token);
  if (r->truncated && r->count > 0) token_write(w, a->op, r->items[r->count - 1].key);
}

static void list_write(struct byte_writer *w, const struct list_answer *a,
                       const struct object_list_result *r) {
  xml_begin(w, "ListBucketResult");
  xml_text(w, "Name", slice_str(a->op->bucket_name));
  s3_list_text(w, a->q.url, "Prefix", a->q.prefix);
  s3_list_query_write(w, a->op, &a->q, r->truncated);
  if (a->v2)
    list_head_v2(w, a, r);
  else
    list_head_v1(w, a, r);
  list_items(w, a, r);
  xml_close(w, "ListBucketResult");
}

static void list_done(void *arg, const struct object_list_result *r) {
  struct list_answer *a = arg;
  struct s3_op *op = a->op;
  op->running.list = nullptr;
  if (r->err < 0) {
    s3_answer_unread(op, s3_op_error(op, r->err, true), r->undecided);
    return;
  }
  struct byte_writer w = {.max = S3_ANSWER_BYTES_MAX};
  a->metadata = s3_list_metadata_new(op, r->count);
  list_write(&w, a, r);
  s3_list_metadata_answer(op, a->metadata, &w);
}

void s3_bucket_list(struct s3_op *op) {
  struct list_answer *a = s3_op_state_new(op, sizeof *a);
  if (!a) return;
  a->op = op;
  if (s3_answer_if_refused(op, list_query_parse(a))) return;
  if (a->q.max == 0) {
    list_done(a, &(struct object_list_result){.err = 0});
    return;
  }
  struct object_list_args args = {.bucket = &op->bucket,
                                  .prefix = a->q.prefix,
                                  .delimiter = a->q.delimiter,
                                  .from = slice_of(a->from, a->from_len),
                                  .limit = a->q.max};
  if (object_list_start(op->s3->objects, &args, list_done, a, &op->running.list) < 0)
    s3_answer_error(op, S3E_SLOW_DOWN);
}
