/* revision.c: see revision.h. */
#include "server/http/revision.h"

#include "codec/sum/digest.h"
#include "config/base/hex.h"

struct revision revision_of(struct slice holder, struct slice value) {
  struct revision r = {"none"};
  uint8_t hash[SHA256_LEN];
  if (holder.len + value.len == 0) return r;
  hmac_sha256(holder.len ? holder : SLICE_LIT("-"), value.len ? value : SLICE_LIT(""), hash);
  hex_encode(hash, sizeof r.text / 2, r.text);
  return r;
}

bool revision_is_expected(const struct http_request *req, struct revision current) {
  const struct slice named = req ? http_header_find(req, REVISION_HEADER) : (struct slice){0};
  return !named.data || slice_eq(named, slice_str(current.text));
}

void revision_answer(struct http_request *req, struct revision r) {
  if (http_header_find(req, REVISION_HEADER).data) http_header_add(req, REVISION_HEADER, r.text);
}
