/* sign.c: see sign.h. */
#include "server/copy/remote/sign.h"

#include <stdio.h>
#include <stdlib.h>

#include "server/access/sigv4_canonical.h"
#include "server/copy/remote/transport.h"

#define SIGNED_MAX 512

static int name_cmp(const void *a, const void *b) {
  return slice_cmp(*(const struct slice *)a, *(const struct slice *)b);
}

static void put_names(struct byte_writer *w, const struct sigv4_request *r) {
  struct slice names[SIGNED_MAX];
  for (unsigned i = 0; i < r->header_count; i++) names[i] = r->headers[i].name;
  qsort(names, r->header_count, sizeof *names, name_cmp);
  for (unsigned i = 0; i < r->header_count; i++) {
    if (i > 0 && slice_eq(names[i], names[i - 1])) continue;
    if (i > 0) put_u8(w, ';');
    put_bytes(w, names[i]);
  }
}

static bool signature_of(struct signer *signer, const struct sigv4_request *r,
                         const struct sigv4 *a, struct slice payload, char *ret_hex) {
  _cleanup_(byte_writer_free) struct byte_writer canonical = {.max = SIGV4_CANONICAL_BYTES_MAX};
  _cleanup_(byte_writer_free) struct byte_writer text = {.max = 1024};
  uint8_t key[SHA256_LEN], signature[SHA256_LEN];
  const bool made = sigv4_canonical(r, a, payload, 0, &canonical) && !canonical.failed;
  sigv4_string_to_sign(a, slice_of(canonical.data, canonical.len), &text);
  sigv4_keys_get(&signer->keys, slice_str(signer->secret_key), slice_of(a->timestamp, 8),
                 slice_str(signer->region), key);
  hmac_sha256(slice_of(key, sizeof key), slice_of(text.data, text.len), signature);
  hex_encode(signature, sizeof signature, ret_hex);
  return made;
}

bool sign_request(struct signer *signer, const char *method, struct slice target, uint64_t wall_ms,
                  struct byte_writer *lines) {
  struct http_header headers[SIGNED_MAX];
  struct sigv4 a = {.presigned = false};
  char scope[128], hex[2 * SHA256_LEN + 1], *authorization = nullptr;
  sigv4_timestamp_format(wall_ms, a.timestamp);
  snprintf(scope, sizeof scope, "%.8s/%s/s3/aws4_request", a.timestamp, signer->region);
  a.scope = slice_str(scope);
  remote_headers_add(lines, SLICE_LIT("x-amz-date"), slice_str(a.timestamp));
  if (signer->session_token)
    remote_headers_add(lines, SLICE_LIT("x-amz-security-token"), slice_str(signer->session_token));

  struct sigv4_request r = {.method = slice_str(method), .path = target, .headers = headers};
  const uint8_t *mark = memchr(target.data, '?', target.len);
  if (mark) {
    r.path.len = (size_t)(mark - target.data);
    r.query = slice_of(mark + 1, target.len - r.path.len - 1);
  }
  struct slice left = slice_of(lines->data, lines->len);
  const struct slice payload = remote_headers_find(left, "x-amz-content-sha256");
  for (struct http_header h; remote_headers_next(&left, &h.name, &h.value);) {
    if (r.header_count == SIGNED_MAX) return false;
    headers[r.header_count++] = h;
  }
  _cleanup_(byte_writer_free) struct byte_writer names = {.max = SIGV4_CANONICAL_BYTES_MAX};
  put_names(&names, &r);
  a.signed_headers = slice_of(names.data, names.len);
  const bool made = !names.failed && signature_of(signer, &r, &a, payload, hex) &&
                    asprintf(&authorization,
                             "AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=%.*s, Signature=%s",
                             signer->access_key, scope, (int)names.len, names.data, hex) > 0;
  if (!made) return false;
  remote_headers_add(lines, SLICE_LIT("authorization"), slice_str(authorization));
  free(authorization);
  return !lines->failed;
}
