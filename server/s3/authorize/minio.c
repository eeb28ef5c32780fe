/* minio.c: see minio.h. */
#include "server/s3/authorize/minio.h"

#include <errno.h>
#include <stdlib.h>

#include "server/http/token.h"
#include "server/identity/policy/minio.h"
#include "server/identity/policy/policy_keys.h"
#include "server/s3/dialect/behaviour.h"
#include "server/s3/format/tags.h"

static bool is(const char *text, const char *other) {
  return text && other && strcmp(text, other) == 0;
}

/* An explanation has no operation. */
static bool operation_is(const struct s3_op *op, const char *name) {
  return op->route && s3_operation_is(op, name);
}

static bool operation_needs(const struct s3_op *op, const char *action) {
  return op->route && is(op->route->action, action);
}

/* ---- actions ---- */

/* AWS checks `action` in addition to an operation's own. MinIO does not, so the check of
 * `implied_by` is repeated in its place. */
static const struct {
  const char *own, *action, *implied_by;
} implied[] = {
    {"s3:PutObject", "s3:PutObjectTagging", "s3:PutObject"},
    {"s3:PutObject", "s3:PutObjectLegalHold", "s3:PutObject"},
    {"s3:PutObject", "s3:GetObjectTagging", "s3:GetObject"},
    {"s3:GetObject", "s3:GetObjectTagging", "s3:GetObject"},
};

static struct s3_minio_check attributes_check(const struct s3_op *op) {
  if (s3_param(op, "versionId").len > 0)
    return (struct s3_minio_check){"s3:GetObjectVersionAttributes",
                                   .and_also = "s3:GetObjectVersion"};
  return (struct s3_minio_check){"s3:GetObjectAttributes", .and_also = "s3:GetObject"};
}

/* Returns the further action that a header of the request needs, or NULL. */
static const char *action_of_header(const struct s3_op *op, const char *action) {
  static const struct {
    const char *operation, *header, *value, *action;
  } rows[] = {{"PutObject", "x-amz-replication-status", "replica", "s3:ReplicateObject"},
              {"DeleteObject", "x-amz-replication-status", "replica", "s3:ReplicateDelete"},
              {"DeleteBucket", "x-minio-force-delete", "true", "s3:ForceDeleteBucket"}};
  for (size_t i = 0; operation_needs(op, action) && i < ARRAY_LEN(rows); i++)
    if (operation_is(op, rows[i].operation) &&
        http_slice_is(http_header_find(op->req, rows[i].header), rows[i].value))
      return rows[i].action;
  return nullptr;
}

struct s3_minio_check s3_minio_check_for(const struct s3_op *op, const char *action) {
  if (is(action, "s3:ListBucket")) return (struct s3_minio_check){action};
  if (operation_is(op, "GetObjectAttributes")) return attributes_check(op);
  if (is(action, "s3:GetObject")) return (struct s3_minio_check){action};
  if (operation_is(op, "DeleteBucketCors")) return (struct s3_minio_check){"s3:DeleteBucketCors"};
  const char *instead =
      is(action, "s3:PutObject") ? nullptr : minio_action_instead(slice_str(action));
  struct s3_minio_check c = {instead ? instead : action};
  c.and_also = action_of_header(op, c.action);
  c.on_bucket = is(instead, "s3:GetBucketPolicy") || is(instead, "s3:PutBucketPolicy");
  if (is(action, "s3:ListBucketVersions")) c.or_else = "s3:ListBucket";
  if (is(action, "s3:DeleteObjectVersion")) c.undenied = action;
  for (size_t i = 0; i < ARRAY_LEN(implied); i++)
    if (operation_needs(op, implied[i].own) && is(c.action, implied[i].action))
      c.action = implied[i].implied_by;
  return c;
}

bool s3_minio_needs_signature(const struct s3_op *op) {
  return operation_is(op, "PostObject") || operation_is(op, "PutObjectRetention") ||
         operation_is(op, "PutBucketLogging") || operation_is(op, "PutBucketCors");
}

bool s3_minio_refuses_key(const struct s3_op *op) {
  static const char *const odd[] = {"*//*", ".",    "..",    "./*",   "../*",
                                    "*/.",  "*/..", "*/./*", "*/../*"};
  const struct s3_identity *i = op->identity;
  if (!s3_behaviour(op->bucket.dialect)->refuses_odd_segments ||
      !operation_needs(op, "s3:PutObject"))
    return false;
  if (i && i->principal->is_root && !s3_identity_is_limited(i)) return false;
  for (size_t n = 0; n < ARRAY_LEN(odd); n++)
    if (policy_like(slice_str(odd[n]), op->key)) return true;
  return false;
}

/* ---- the values of condition keys ---- */

static void give(struct s3_values *v, const char *key, struct slice value) {
  if (value.data) s3_values_append(v, SLICE_LIT(POLICY_MINIO_VIEW), slice_str(key), value);
}

/* Returns whether MinIO gives this key of S3 the value that AWS gives it. */
static bool has_same_value(const struct s3_op *op, struct slice key) {
  if (slice_eq(key, SLICE_LIT("s3:authtype")) || slice_eq(key, SLICE_LIT("s3:signatureversion")))
    return !policy_like(SLICE_LIT("STREAMING-*-TRAILER"),
                        http_header_find(op->req, "x-amz-content-sha256"));
  if (op->authorize.fields) return false; /* Conditions do not see the fields of a form. */
  if (slice_eq(key, SLICE_LIT("s3:signatureage")))
    return op->auth.scheme == S3_SCHEME_V4 && !operation_is(op, "PutObject") &&
           !operation_is(op, "UploadPart");
  if (slice_eq(key, SLICE_LIT("s3:object-lock-remaining-retention-days")))
    return operation_is(op, "PutObjectRetention");
  if (slice_eq(key, SLICE_LIT("s3:object-lock-legal-hold")))
    return !operation_is(op, "PutObjectLegalHold");
  return !slice_eq(key, SLICE_LIT("s3:versionid")) && !policy_like(SLICE_LIT("*objecttag*"), key);
}

/* The id is that of the query or of a copy's source, and never that of a key in DeleteObjects. */
static struct slice version_id(const struct s3_op *op) {
  static const char mark[] = "?versionId=";
  const bool copies = op->route->header != nullptr;
  if (!copies) return op->key.len > 0 ? s3_param(op, "versionId") : SLICE_LIT("");
  const struct slice source = http_header_find(op->req, "x-amz-copy-source");
  const uint8_t *at = memmem(source.data, source.len, mark, strlen(mark));
  const size_t skip = at ? (size_t)(at - source.data) + strlen(mark) : source.len;
  return slice_of(source.data + skip, source.len - skip);
}

static void give_request(struct s3_values *v, const struct s3_subject *s) {
  if (s->any_listing) {
    give(v, "s3:prefix", SLICE_LIT(""));
    give(v, "s3:delimiter", SLICE_LIT("/"));
  }
  for (unsigned i = 0, count = v->count; i < count; i++) {
    struct policy_value aws = v->items[i];
    if (slice_eq(aws.key, SLICE_LIT("s3:" POLICY_KEY_ID_HEADER)))
      aws.value = s3_header_or_field(s->op, POLICY_KEY_ID_HEADER); /* with its ARN */
    if (s->any_listing && slice_eq(aws.key, SLICE_LIT("s3:prefix"))) continue;
    if (slice_starts_with(aws.key, SLICE_LIT("s3:")) && has_same_value(s->op, aws.key))
      s3_values_append(v, SLICE_LIT(POLICY_MINIO_VIEW), aws.key, aws.value);
  }
  give(v, "s3:versionid", version_id(s->op));
}

static void give_each_tag(struct s3_values *v, const char *key, const struct s3_tags *tags) {
  for (unsigned i = 0; i < tags->count; i++)
    s3_values_append(v, slice_str(key), tags->tags[i].key, tags->tags[i].value);
}

/* kofn turns such a parameter of a presigned URL into a header, and MinIO does not. */
static bool has_tags_in_query(const struct s3_op *op) {
  const uintptr_t at = (uintptr_t)http_header_find(op->req, "x-amz-tagging").data;
  return op->auth.hoisted && at - (uintptr_t)op->auth.hoisted < op->req->query.len;
}

/* MinIO has one set of tags for a request, which serves as the existing and as the requested ones.
 * A few operations take it from the object, and all others from what the client sends. */
static int give_tags(struct s3_values *v, const struct s3_subject *s, struct s3_tags *stored,
                     struct s3_tags *sent) {
  const struct s3_op *op = s->op;
  const bool in_body = operation_is(op, "PutObjectTagging");
  const bool reads_tags = !op->route || operation_is(op, "GetObject") ||
                          operation_is(op, "HeadObject") || operation_is(op, "GetObjectTagging") ||
                          operation_is(op, "DeleteObjectTagging");
  struct slice text = in_body ? op->whole_body.verified : SLICE_LIT("");
  if (op->route && !in_body && !op->authorize.fields && !has_tags_in_query(op))
    text = http_header_find(op->req, "x-amz-tagging");
  s3_tags_init(stored, S3_OBJECT_TAGS_MAX);
  s3_tags_init(sent, S3_OBJECT_TAGS_MAX);
  if (s->stored_tags.data && s3_tags_decode(stored, s->stored_tags) < 0) return ERR_CORRUPT;
  const int err = text.len == 0 ? 0
                  : in_body     ? s3_tags_from_xml(sent, text)
                                : s3_tags_from_query(sent, text);
  if (err == -ENOMEM) return ERR_SLOW_DOWN;
  if (err < 0) sent->count = 0; /* A handler that needs these tags refuses them. */
  const struct s3_tags *seen = reads_tags && stored->count > 0 ? stored : sent;
  const bool sets_them = in_body || (operation_needs(op, "s3:PutObject") && !s->is_source);
  give_each_tag(v, POLICY_MINIO_VIEW POLICY_KEY_EXISTING_TAG, seen);
  give_each_tag(v, POLICY_VERIFIED_VIEW POLICY_KEY_EXISTING_TAG,
                sent->count > 0 && !sets_them ? stored : seen);
  give_each_tag(v, POLICY_MINIO_VIEW "s3:requestobjecttag/", seen);
  for (unsigned i = 0; i < seen->count; i++) give(v, "s3:requestobjecttagkeys", seen->tags[i].key);
  return 0;
}

void s3_minio_values_add(struct s3_values *v, const struct s3_subject *s, uint64_t keys) {
  if (keys & POLICY_SET_MINIO_REQUEST && s->op->route) give_request(v, s);
  if (!(keys & POLICY_SET_MINIO_TAGS)) return;
  struct s3_tags *tags = malloc(2 * sizeof *tags);
  const int err = tags ? give_tags(v, s, &tags[0], &tags[1]) : ERR_SLOW_DOWN;
  if (err < 0) v->err = err;
  free(tags);
}
