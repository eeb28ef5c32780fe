/* understood.c: see understood.h. Sources: Amazon S3 API reference; RFC 9110, 13.1 and 14.5; the
 * requests of MinIO's and Ceph's clients. */
#include "server/s3/understood.h"

#include <stdio.h>

#include "config/words.h"
#include "server/http/token.h"
#include "server/s3/dialect/behaviour.h"
#include "server/s3/request/answer.h"

#define EXTRACT "x-amz-meta-snowball-auto-extract"
#define NAME_SHOWN(name) (int)MIN((name).len, (size_t)64), (const char *)(name).data

/* These select an operation of another store or service, although they have a value. */
static const struct {
  const char *name;
  bool of_objects, of_writes;
} foreign_params[] = {
    {"events", false, false},   /* MinIO: a stream of events */
    {"Action", false, false},   /* IAM, STS and SNS */
    {"lambdaArn", true, false}, /* MinIO: the object as a function has changed it */
    {"append", true, true},     /* Ceph and others: the body goes behind the object */
};

/* Each of these shows that the client wants a list, whatever else it says. */
static const char *const list_params[] = {
    "list-type",     "prefix",        "delimiter",         "marker",
    "max-keys",      "start-after",   "fetch-owner",       "max-buckets",
    "encoding-type", "bucket-region", "continuation-token"};

/* Signatures of version 2, jQuery's cache buster, the hints of MinIO's and Ceph's clients, and what
 * the redirect after a form's upload adds. */
static const char harmless_params[] =
    "AWSAccessKeyId Expires Signature _ metadata unsorted allow-unordered bucket key etag";

/* An operation that ignored one of these headers would do something else than the client asks. */
static const struct {
  const char *name;
  const char *operation; /* NULL: any */
} foreign_headers[] = {
    {"if-unmodified-since", "PutObject"},
    {"if-unmodified-since", "CopyObject"},
    {"if-unmodified-since", "CompleteMultipartUpload"},
    {"if-unmodified-since", "DeleteObject"},
    {"x-amz-copy-source-range", "CopyObject"},
    {"x-amz-if-match-initiated-time", "AbortMultipartUpload"},
    {"x-amz-rename-source", nullptr},
    {"x-minio-extract", nullptr},
    {"x-minio-force-delete", "DeleteObject"},
    {"x-minio-source-deletemarker", nullptr},
};

/* AWS ignores these headers of a write and parameters of a list, and MinIO acts on them. */
static const char *const extension_headers[] = {"x-minio-source-etag", "x-minio-source-mtime",
                                                "x-minio-source-replication-request",
                                                "x-minio-source-replication-check"};
static const char *const extension_params[] = {"minio-inventory", "ping"};

/* ---- the query ---- */

static bool asks_for_list(const struct s3_op *op) {
  for (size_t i = 0; i < ARRAY_LEN(list_params); i++)
    if (s3_param(op, list_params[i]).data) return true;
  return false;
}

/* Judges a parameter of a request that names no sub-resource. */
static bool param_is_foreign(const struct s3_op *op, const struct s3_route *route,
                             const struct s3_param *p) {
  bool object = route->on == S3_ON_OBJECT;
  bool writes = route->method != HTTP_M_GET && route->method != HTTP_M_HEAD;
  for (size_t i = 0; i < ARRAY_LEN(foreign_params); i++)
    if (foreign_params[i].of_objects == object && (writes || !foreign_params[i].of_writes) &&
        slice_eq(p->name, slice_str(foreign_params[i].name)))
      return true;
  /* Presigned URLs carry headers in their query. */
  if (http_slice_starts(p->name, "x-amz-") || http_slice_starts(p->name, "content-")) return false;
  /* A name without a value may be a new sub-resource. An empty versionId has its own error. */
  if (writes) return p->value.len == 0 && !slice_eq(p->name, SLICE_LIT("versionId"));
  if (object || route->method == HTTP_M_HEAD) return false;
  /* S3 leaves the names that begin with "x-" to its clients. */
  return !http_slice_starts(p->name, "x-") && !asks_for_list(op) &&
         !words_have(harmless_params, p->name);
}

static enum s3_error params_check(struct s3_op *op, const struct s3_route *route) {
  for (unsigned i = 0; i < op->params.count; i++) {
    const struct s3_param *p = &op->params.items[i];
    if (!route->param && param_is_foreign(op, route, p))
      return s3_refuse(op, S3E_NOT_IMPLEMENTED, "The parameter %.*s is not offered by this server.",
                       NAME_SHOWN(p->name));
  }
  return S3E_NONE;
}

/* A list that ignored its start would give the first page again and again. */
static enum s3_error list_start_check(struct s3_op *op) {
  bool v2 = s3_param(op, "list-type").data, by_marker = s3_param(op, "marker").len > 0;
  bool by_v2 = s3_param(op, "continuation-token").len > 0 || s3_param(op, "start-after").len > 0;
  if (by_marker == by_v2 || v2 == by_v2) return S3E_NONE;
  op->refusal = v2 ? "With list-type=2, a list begins at start-after, not at marker."
                   : "continuation-token and start-after need list-type=2.";
  return S3E_INVALID_ARGUMENT;
}

/* ---- the headers ---- */

/* Some uploaders send a Content-Range that covers all of the object. */
static bool range_is_whole(const struct s3_op *op, struct slice range) {
  char whole[64];
  unsigned long long len = op->source->length;
  snprintf(whole, sizeof whole, "bytes 0-%llu/%llu", len - 1, len);
  return http_slice_is(range, whole);
}

static enum s3_error headers_check(struct s3_op *op, const struct s3_route *route) {
  for (size_t i = 0; i < ARRAY_LEN(foreign_headers); i++) {
    const char *name = foreign_headers[i].name, *operation = foreign_headers[i].operation;
    if (operation && strcmp(operation, route->name) != 0) continue;
    struct slice value = http_header_find(op->req, name);
    if (value.data && !http_slice_is(value, "false"))
      return s3_refuse(op, S3E_NOT_IMPLEMENTED, "%s with %s is not offered by this server.",
                       route->name, name);
  }
  if (strcmp(route->name, "PutObject") != 0) return S3E_NONE;
  struct slice range = http_header_find(op->req, "content-range");
  if (range.len == 0 || range_is_whole(op, range)) return S3E_NONE;
  op->refusal =
      "A PUT replaces the whole object, so its Content-Range cannot specify a partial range.";
  return S3E_INVALID_REQUEST;
}

static bool header_is_on(const struct s3_op *op, const char *name) {
  const struct slice value = http_header_find(op->req, name);
  return value.len > 0 && !http_slice_is(value, "false");
}

enum s3_error s3_understood_in_bucket(struct s3_op *op) {
  if (!s3_behaviour(op->bucket.dialect)->refuses_extensions || op->import.on) return S3E_NONE;
  const char *name = nullptr;
  if (strcmp(op->route->name, "PutObject") == 0 && header_is_on(op, EXTRACT)) name = EXTRACT;
  for (size_t i = 0; op->route->write && i < ARRAY_LEN(extension_headers); i++)
    if (header_is_on(op, extension_headers[i])) name = extension_headers[i];
  for (size_t i = 0; op->route->on == S3_ON_BUCKET && i < ARRAY_LEN(extension_params); i++)
    if (s3_param(op, extension_params[i]).data) name = extension_params[i];
  if (!name) return S3E_NONE;
  return s3_refuse(op, S3E_NOT_IMPLEMENTED, "%s with %s is not offered by this server.",
                   op->route->name, name);
}

enum s3_error s3_understood(struct s3_op *op, const struct s3_route *route) {
  enum s3_error refused = params_check(op, route);
  if (!refused && strcmp(route->name, "ListObjects") == 0) refused = list_start_check(op);
  return refused ? refused : headers_check(op, route);
}
