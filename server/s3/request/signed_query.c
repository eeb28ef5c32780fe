/* signed_query.c: see signed_query.h. */
#include "server/s3/request/signed_query.h"

bool s3_header_is_signed(struct slice names, struct slice name) {
  for (size_t at = 0, end; at < names.len; at = end + 1) {
    for (end = at; end < names.len && names.data[end] != ';';) end++;
    if (slice_eq(slice_of(names.data + at, end - at), name)) return true;
  }
  return false;
}

bool s3_header_from_query(struct s3_op *op, struct http_header header) {
  struct http_request *req = op->req;
  const bool replaces = op->auth.scheme == S3_SCHEME_V4 && !sigv4_must_sign(header.name) &&
                        !s3_header_is_signed(op->auth.v4.signed_headers, header.name);
  unsigned kept = 0;
  for (unsigned i = 0; i < req->header_count; i++) {
    if (!slice_eq(req->headers[i].name, header.name))
      req->headers[kept++] = req->headers[i];
    else if (!replaces)
      return true;
  }
  if (kept == HTTP_HEADERS_MAX) return false;
  req->headers[kept] = header;
  req->header_count = kept + 1;
  return true;
}
