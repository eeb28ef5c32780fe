/* params.c: what a request's query says, and which names a bucket may have. */
#include "server/s3/request/params.h"

#include "config/base/text.h"
#include "server/http/query.h"
#include "server/http/token.h"
#include "server/s3/request/op.h"

struct slice s3_param(const struct s3_op *op, const char *name) {
  for (unsigned i = 0; i < op->params.count; i++)
    if (slice_eq(op->params.items[i].name, slice_str(name))) return op->params.items[i].value;
  return (struct slice){nullptr, 0};
}

/* Decodes one name or value of the query ('+' is a space there) into op->params.bytes. */
static int params_decode(struct s3_op *op, struct slice raw, size_t *used, struct slice *ret) {
  uint8_t *out = op->params.bytes + *used;
  int len = http_query_decode(raw, out, sizeof op->params.bytes - *used);
  if (len < 0) return len;
  *used += (size_t)len;
  *ret = slice_of(out, (size_t)len);
  return 0;
}

int s3_params_parse(struct s3_op *op) {
  struct slice left = op->req->query, name, value;
  size_t used = 0;
  while (http_query_next(&left, &name, &value)) {
    if (op->params.count == S3_PARAMS_MAX) return ERR_TOO_LARGE;
    struct s3_param *p = &op->params.items[op->params.count++];
    int err = params_decode(op, name, &used, &p->name);
    if (err == 0) err = params_decode(op, value, &used, &p->value);
    if (err < 0) return err;
  }
  return 0;
}

int s3_header_from_query(struct s3_op *op, struct slice name, struct slice value) {
  struct http_request *req = op->req;
  for (size_t i = 0; i < name.len; i++)
    if (!http_is_token(name.data[i])) return ERR_INVALID;
  for (size_t i = 0; i < value.len; i++)
    if (!http_is_value(value.data[i])) return ERR_INVALID;
  const bool replaces = op->auth.scheme == S3_SCHEME_V4 && !sigv4_must_sign(name) &&
                        !sigv4_is_signed(op->auth.v4.signed_headers, name);
  unsigned kept = 0;
  for (unsigned i = 0; i < req->header_count; i++) {
    if (!slice_eq(req->headers[i].name, name))
      req->headers[kept++] = req->headers[i];
    else if (!replaces)
      return 0;
  }
  if (kept == HTTP_HEADERS_MAX) return ERR_TOO_LARGE;
  req->headers[kept] = (struct http_header){name, http_trim(value)};
  req->header_count = kept + 1;
  return 0;
}

/* S3's rules for general purpose buckets. */
bool s3_bucket_name_valid(struct slice name) {
  if (name.len < 3 || name.len > S3_BUCKET_NAME_MAX) return false;
  unsigned dots = 0, letters = 0;
  for (size_t i = 0; i < name.len; i++) {
    uint8_t c = name.data[i], before = i ? name.data[i - 1] : '.';
    bool letter = c >= 'a' && c <= 'z', digit = c >= '0' && c <= '9';
    bool edge = i == 0 || i == name.len - 1;
    if (!letter && !digit && (edge || (c != '.' && c != '-'))) return false;
    if (c == '.' && i > 0 && (before == '.' || before == '-')) return false;
    if (c == '-' && before == '.') return false;
    dots += c == '.';
    letters += letter || c == '-';
  }
  if (dots == 3 && letters == 0) return false; /* looks like an IPv4 address */
  return !slice_starts_with(name, SLICE_LIT("xn--")) &&
         !slice_ends_with(name, SLICE_LIT("-s3alias"));
}
