/* actions.c: see actions.h. */
#include "server/s3/authorize/actions.h"

#include <stdio.h>

#include "server/http/token.h"
#include "server/s3/authorize/values.h"
#include "server/s3/meta/acl.h"
#include "server/s3/meta/import.h"

const char *s3_action_for_version(const struct s3_op *op, const char *action) {
  static const struct {
    const char *plain, *version;
  } versions[] = {{"s3:GetObject", "s3:GetObjectVersion"},
                  {"s3:DeleteObject", "s3:DeleteObjectVersion"},
                  {"s3:GetObjectAttributes", "s3:GetObjectVersionAttributes"},
                  {"s3:GetObjectTagging", "s3:GetObjectVersionTagging"},
                  {"s3:PutObjectTagging", "s3:PutObjectVersionTagging"},
                  {"s3:DeleteObjectTagging", "s3:DeleteObjectVersionTagging"},
                  {"s3:GetObjectAcl", "s3:GetObjectVersionAcl"},
                  {"s3:PutObjectAcl", "s3:PutObjectVersionAcl"}};
  if (!action || op->key.len == 0 || !s3_param(op, "versionId").data) return action;
  for (size_t i = 0; i < ARRAY_LEN(versions); i++)
    if (strcmp(action, versions[i].plain) == 0) return versions[i].version;
  return action;
}

/* Returns whether a grant header is the long way to say bucket-owner-full-control. */
static bool grants_owner_alone(const struct s3_op *op, const struct http_header *h) {
  char bare[sizeof op->bucket.owner + 8], quoted[sizeof bare];
  snprintf(bare, sizeof bare, "id=%s", op->bucket.owner);
  snprintf(quoted, sizeof quoted, "id=\"%s\"", op->bucket.owner);
  return slice_eq(h->name, SLICE_LIT("x-amz-grant-full-control")) &&
         (slice_eq(h->value, slice_str(bare)) || slice_eq(h->value, slice_str(quoted)));
}

/* An ACL that admits only the writer and the bucket's owner needs no right. Many clients send
 * one with every write. */
static bool brings_acl(const struct s3_op *op) {
  if (s3_acl_is_ignored(op)) return false;
  for (unsigned i = 0; i < op->req->header_count && !op->authorize.fields; i++) {
    const struct http_header *h = &op->req->headers[i];
    if (slice_starts_with(h->name, SLICE_LIT("x-amz-grant-")) && !grants_owner_alone(op, h))
      return true;
  }
  struct slice canned = s3_header_or_field(op, "x-amz-acl");
  return canned.data && !slice_eq(canned, SLICE_LIT("private")) &&
         !slice_eq(canned, SLICE_LIT("bucket-owner-full-control"));
}

static bool makes_object(const struct s3_op *op) {
  return s3_operation_is(op, "PutObject") || s3_operation_is(op, "CopyObject") ||
         s3_operation_is(op, "PostObject") || s3_operation_is(op, "CreateMultipartUpload");
}

unsigned s3_actions_further(const struct s3_op *op, const char *ret[S3_FURTHER_ACTIONS_MAX]) {
  unsigned n = 0;
  if (makes_object(op)) {
    if (brings_acl(op)) ret[n++] = "s3:PutObjectAcl";
    if (s3_header_or_field(op, "x-amz-tagging").data) ret[n++] = "s3:PutObjectTagging";
    if (s3_header_or_field(op, "x-amz-object-lock-mode").data) ret[n++] = "s3:PutObjectRetention";
    if (s3_header_or_field(op, "x-amz-object-lock-legal-hold").data)
      ret[n++] = "s3:PutObjectLegalHold";
  } else if (s3_operation_is(op, "CreateBucket") &&
             !s3_caller_is_backup(op)) { /* It chooses nothing. */
    if (brings_acl(op)) ret[n++] = "s3:PutBucketAcl";
    if (http_header_find(op->req, "x-amz-object-ownership").data && !s3_acl_is_ignored(op))
      ret[n++] = "s3:PutBucketOwnershipControls";
    if (http_slice_is(http_header_find(op->req, "x-amz-bucket-object-lock-enabled"), "true")) {
      ret[n++] = "s3:PutBucketObjectLockConfiguration";
      ret[n++] = "s3:PutBucketVersioning";
    }
  }
  return n;
}
