/* lenient.c: see lenient.h. Source: the answers of MinIO 2025-01-20. */
#include "server/s3/lenient.h"

#include <stdlib.h>

#include "config/util/decimal.h"
#include "server/http/query.h"
#include "server/http/token.h"
#include "server/identity/policy/policy_keys.h"
#include "server/s3/authorize/may.h"
#include "server/s3/request/answer.h"
#include "server/s3/routes.h"

/* In these lists, a name that ends in a hyphen is a prefix. */
#define NAMES(...) ((const char *const[]){__VA_ARGS__, nullptr})

/* An ACL that is not signed gets this name, which no client can send and no handler reads. */
#define UNSIGNED_ACL ":unsigned-acl"
#define KEY_NAME(name, ...) name,

static const char *const *const acl_headers = NAMES("x-amz-acl", "x-amz-grant-");
static const char *const *const without_effect =
    NAMES("x-amz-user-agent", "x-amz-sdk-checksum-algorithm", "x-amz-request-payer");
static const char *const *const absent_if_empty =
    NAMES("if-match", "if-none-match", "x-amz-copy-source-if-", "x-amz-copy-source-range");
static const char *const *const headers_in_query =
    NAMES("content-type", "content-encoding", "content-disposition", "content-language",
          "cache-control", "expires", "x-amz-meta-", "x-amz-storage-class", "x-amz-tagging");

/* Proxies remove these although they are signed. */
static const struct http_header removable[] = {{SLICE_LIT("expect"), SLICE_LIT("100-continue")},
                                               {SLICE_LIT("content-length"), SLICE_LIT("0")}};

static bool is_among(struct slice name, const char *const *names) {
  for (; *names; names++)
    if ((*names)[strlen(*names) - 1] == '-' ? http_slice_starts(name, *names)
                                            : http_slice_is(name, *names))
      return true;
  return false;
}

static bool is_upload(const struct http_request *req) {
  return req->method == HTTP_M_PUT || req->method == HTTP_M_POST;
}

static bool has_header(const struct http_request *req, struct slice name) {
  for (unsigned i = 0; i < req->header_count; i++)
    if (slice_eq(req->headers[i].name, name)) return true;
  return false;
}

static bool header_add(struct http_request *req, struct http_header header) {
  if (req->header_count == HTTP_HEADERS_MAX) return false;
  req->headers[req->header_count++] = header;
  return true;
}

static void header_remove(struct http_request *req, unsigned i) {
  memmove(&req->headers[i], &req->headers[i + 1], (--req->header_count - i) * sizeof *req->headers);
}

/* ---- before authentication ---- */

/* Returns the names that a signature of version 4 claims to cover, or data == NULL. Nothing trusts
 * this list: the authenticator judges the rewritten request in full. */
static struct slice signed_names(const struct http_request *req,
                                 uint8_t buf[SIGV4_TEXT_BYTES_MAX]) {
  static const char field[] = "SignedHeaders=";
  const struct slice value = http_header_find(req, "authorization");
  size_t used = 0;
  if (!http_slice_starts(value, "aws4"))
    return http_query_sole(req->query, "X-Amz-SignedHeaders", buf, SIGV4_TEXT_BYTES_MAX, &used);
  const uint8_t *at = memmem(value.data, value.len, field, strlen(field));
  if (!at) return (struct slice){nullptr, 0};
  at += strlen(field);
  while (at + used < value.data + value.len && at[used] != ',') used++;
  return http_trim(slice_of(at, used));
}

static bool query_repeats(const struct http_request *req, const struct http_header *h) {
  uint8_t buf[S3_PARAM_BYTES_MAX];
  for (struct slice left = req->query, name, value; http_query_next(&left, &name, &value);) {
    bool same = name.len == h->name.len;
    for (size_t i = 0; same && i < name.len; i++)
      same = http_lower(name.data[i]) == h->name.data[i];
    const int len = same ? http_query_decode(value, buf, sizeof buf) : -1;
    if (same) return len >= 0 && slice_eq(slice_of(buf, (size_t)len), h->value);
  }
  return false;
}

enum treatment { KEEP, DISCARD, SET_ASIDE, HIDE_ACL };

static enum treatment treatment_of(const struct http_request *req, struct slice names,
                                   const struct http_header *h) {
  if (slice_eq(h->name, SLICE_LIT("authorization")))
    return http_slice_starts(h->value, "aws") || http_slice_starts(h->value, "basic ") ||
                   sigv4_is_signed(names, h->name)
               ? KEEP
               : DISCARD;
  if (!names.data || !http_slice_starts(h->name, "x-amz-") || sigv4_is_signed(names, h->name))
    return KEEP;
  if (is_among(h->name, without_effect)) return DISCARD;
  for (enum checksum_kind kind = 0; kind < CHECKSUM_KINDS; kind++)
    if (http_slice_is(h->name, checksum_header(kind))) return SET_ASIDE;
  /* The authenticator turns a presigned URL's own value into the header again. */
  const bool presigned = !http_slice_starts(http_header_find(req, "authorization"), "aws");
  if (presigned && !http_slice_is(h->name, "x-amz-content-sha256") && query_repeats(req, h))
    return DISCARD;
  return is_among(h->name, acl_headers) ? HIDE_ACL : KEEP;
}

static bool was_removed(const struct http_request *req, struct slice names, struct slice name) {
  if (req->has_body && slice_eq(name, SLICE_LIT("content-length"))) return false;
  return !has_header(req, name) && sigv4_is_signed(names, name);
}

void s3_lenient_begin(struct s3_op *op) {
  struct http_request *req = op->req;
  uint8_t buf[SIGV4_TEXT_BYTES_MAX];
  const struct slice names = signed_names(req, buf);
  for (unsigned i = req->header_count; i-- > 0;) {
    const enum treatment treatment = treatment_of(req, names, &req->headers[i]);
    if (treatment == HIDE_ACL) req->headers[i].name = SLICE_LIT(UNSIGNED_ACL);
    if (treatment == KEEP || treatment == HIDE_ACL) continue;
    if (treatment == SET_ASIDE) {
      if (op->state || !(op->state = malloc(sizeof *req->headers))) continue;
      memcpy(op->state, &req->headers[i], sizeof *req->headers);
    }
    header_remove(req, i);
  }
  for (size_t i = 0; i < ARRAY_LEN(removable); i++)
    if (was_removed(req, names, removable[i].name)) (void)header_add(req, removable[i]);
}

/* ---- after authentication ---- */

static bool header_says_nothing(const struct http_header *h) {
  if (h->value.len == 0) return is_among(h->name, absent_if_empty);
  /* The contexts are "{}" and "null" in base64. */
  return slice_eq(h->name, SLICE_LIT(S3_SSE "-context")) &&
         (slice_eq(h->value, SLICE_LIT("e30=")) || slice_eq(h->value, SLICE_LIT("bnVsbA==")));
}

static bool param_says_nothing(const struct s3_op *op, struct s3_param p) {
  const bool reads = op->req->method == HTTP_M_GET || op->req->method == HTTP_M_HEAD;
  if (slice_eq(p.name, SLICE_LIT("list-type")))
    return reads && (p.value.len == 0 || http_slice_is(p.value, "1"));
  if (slice_eq(p.name, SLICE_LIT("partNumber")))
    return reads && (p.value.len == 0 || http_slice_is(p.value, "0"));
  if (p.value.len > 0) return false;
  if (slice_eq(p.name, SLICE_LIT("versionId"))) return reads || op->key.len > 0;
  /* Any other empty parameter may be a sub-resource, which Go writes as "name=". */
  return is_upload(op->req) && op->key.len > 0 && is_among(p.name, headers_in_query);
}

static bool param_is_huge(struct s3_param p) {
  uint64_t number;
  return is_among(p.name, NAMES("max-keys", "max-parts", "max-uploads")) &&
         parse_decimal(p.value, &number) && number > INT32_MAX;
}

static bool param_is_header(const struct s3_op *op, struct s3_param p) {
  return is_upload(op->req) && p.value.len > 0 && is_among(p.name, headers_in_query);
}

/* Returns the number of bytes that it has used at `at`, or an error. */
static int param_add(struct s3_op *op, struct s3_param raw, uint8_t *at) {
  struct s3_params *params = &op->params;
  const size_t room = (size_t)(params->bytes + sizeof params->bytes - at);
  const int len = http_query_decode(raw.name, at, room);
  if (len < 0) return len;
  struct s3_param p = {.name = slice_of(at, (size_t)len)};
  const int value_len = http_query_decode(raw.value, at + len, room - p.name.len);
  if (value_len == ERR_INVALID && op->key.len > 0 && !s3_route_param_like(p.name) &&
      (op->req->method == HTTP_M_GET || op->req->method == HTTP_M_HEAD))
    return 0; /* a page's "width=100%" */
  if (value_len < 0) return value_len;
  p.value = slice_of(at + len, (size_t)value_len);
  if (param_says_nothing(op, p)) return 0;
  if (param_is_huge(p)) p.value = SLICE_LIT("2147483647");
  /* Version 2 signs only the parameters that S3 knows, in S3's spelling. */
  if (op->auth.scheme != S3_SCHEME_V2 &&
      (param_is_header(op, p) || http_slice_starts(p.name, "response-"))) {
    for (int i = 0; i < len; i++) at[i] = http_lower(at[i]);
    const int err =
        param_is_header(op, p) && op->key.len > 0 ? s3_header_from_query(op, p.name, p.value) : 0;
    if (err < 0) return err;
  }
  if (params->count == S3_PARAMS_MAX) return ERR_TOO_LARGE;
  params->items[params->count++] = p;
  return len + value_len;
}

/* "POST /bucket//?delete" */
static bool path_means_bucket(const struct s3_op *op) {
  unsigned count = 0;
  if (op->req->method == HTTP_M_POST && slice_eq(op->key, SLICE_LIT("/")))
    (void)http_query_find(op->req->query, "delete", &count);
  return count > 0;
}

int s3_lenient_finish(struct s3_op *op) {
  struct http_request *req = op->req;
  _cleanup_free_ struct http_header *checksum = TAKE(op->state);
  if (checksum && !header_add(req, *checksum)) return ERR_TOO_LARGE;
  for (unsigned i = req->header_count; i-- > 0;)
    if (header_says_nothing(&req->headers[i])) header_remove(req, i);
  if (path_means_bucket(op)) op->key.len = 0;
  uint8_t *at = op->params.bytes;
  struct s3_param raw;
  for (struct slice left = req->query; http_query_next(&left, &raw.name, &raw.value);) {
    const int used = param_add(op, raw, at);
    if (used < 0) return used;
    at += used;
  }
  return 0;
}

enum s3_error s3_lenient_check(struct s3_op *op) {
  static const char *const keys[] = {POLICY_KEYS(KEY_NAME)};
  if (!has_header(op->req, SLICE_LIT(UNSIGNED_ACL))) return S3E_NONE;
  const uint64_t used = may_keys_used(op, op->settings);
  bool matters = !s3_acl_is_ignored(op);
  for (size_t i = 0; i < ARRAY_LEN(keys); i++)
    matters |= (used >> i & 1) && is_among(slice_str(keys[i] + strlen("s3:")), acl_headers);
  return matters ? s3_refuse(op, S3E_ACCESS_DENIED, "The ACL of this request must be signed.")
                 : S3E_NONE;
}

/* Judges the decoded parameter, because all its spellings have the same signature. */
static bool param_matters(const struct s3_op *op, struct s3_param raw) {
  uint8_t buf[S3_PARAM_BYTES_MAX];
  const int len = http_query_decode(raw.name, buf, sizeof buf);
  if (len < 0) return false; /* Every dialect refuses it. */
  const int value_len = http_query_decode(raw.value, buf + len, sizeof buf - (size_t)len);
  if (value_len < 0) return value_len == ERR_INVALID;
  const struct s3_param p = {slice_of(buf, (size_t)len), slice_of(buf + len, (size_t)value_len)};
  return param_says_nothing(op, p) || param_is_huge(p) || param_is_header(op, p) ||
         http_slice_starts(p.name, "response-");
}

bool s3_lenient_matters(const struct s3_op *op) {
  const struct http_request *req = op->req;
  uint8_t buf[SIGV4_TEXT_BYTES_MAX];
  const struct slice names = signed_names(req, buf);
  for (const struct http_header *h = req->headers; h < req->headers + req->header_count; h++)
    if (header_says_nothing(h) || treatment_of(req, names, h) != KEEP) return true;
  for (size_t i = 0; i < ARRAY_LEN(removable); i++)
    if (was_removed(req, names, removable[i].name)) return true;
  struct s3_param p;
  for (struct slice left = req->query; http_query_next(&left, &p.name, &p.value);)
    if (param_matters(op, p)) return true;
  return path_means_bucket(op);
}
