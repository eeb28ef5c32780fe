/* fuzz_sigv4.c: credentials of both signature versions, in the header and in the query, and those
 * of a POST form.
 *
 * The input is a request line and header lines. Whatever is claimed lies in the request or in the
 * struct's own text and is within its limits; a request whose claim is understood can be signed,
 * the signature is taken, and one bit of it changed is not; what is explained is what was signed.
 */
#include "config/base/err.h"
#include "server/access/sigv2.h"
#include "server/access/sigv4.h"
#include "server/http/token.h"
#include "server/s3/routes.h"
#include "tests/fuzz/fuzz.h"

#define SECRET "a secret"
#define LINES_MAX 40

struct input {
  struct http_header headers[LINES_MAX];
  struct sigv4_request r;
  struct slice authorization;
};

static bool read_request(uint8_t *text, size_t len, struct input *q) {
  struct slice in = slice_of(text, len), line = fuzz_until(&in, '\n');
  q->r.headers = q->headers;
  q->r.method = fuzz_until(&line, ' ');
  q->r.path = fuzz_until(&line, '?');
  q->r.query = line.len ? line : (struct slice){nullptr, 0};
  if (q->r.path.len + q->r.query.len > HTTP_TARGET_BYTES_MAX) return false;
  while (in.len > 0 && q->r.header_count < LINES_MAX) {
    line = fuzz_until(&in, '\n');
    struct slice name = fuzz_until(&line, ':'), value = http_trim(line);
    for (size_t i = 0; i < name.len; i++) {
      uint8_t *at = text + (name.data - text) + i;
      if (!http_is_token(*at)) return false;
      *at = http_lower(*at);
    }
    if (name.len == 0) return false;
    if (slice_eq(name, SLICE_LIT("authorization"))) q->authorization = value;
    q->headers[q->r.header_count++] = (struct http_header){name, value};
  }
  return true;
}

static bool within(struct slice s, struct slice a, struct slice b) {
  bool in_a = a.data && s.data >= a.data && s.data + s.len <= a.data + a.len;
  return in_a || (s.data >= b.data && s.data + s.len <= b.data + b.len);
}

static void sign_again(const struct sigv4_request *r, struct sigv4 *a) {
  struct byte_writer canonical = {.max = SIGV4_CANONICAL_BYTES_MAX};
  struct byte_writer to_sign = {.max = SIGV4_CANONICAL_BYTES_MAX};
  struct slice payload = a->payload.data ? a->payload : slice_str(SIGV4_EMPTY_SHA256);
  uint8_t key[SHA256_LEN];
  sigv4_signing_key(SLICE_LIT(SECRET), a->date, a->region, key);
  FUZZ_CHECK(!sigv4_verify(r, a, payload, key));
  sigv4_explain(r, a, payload, &canonical, &to_sign);
  if (!canonical.failed && !to_sign.failed) {
    bool explained =
        canonical.len > payload.len &&
        slice_eq(slice_of(canonical.data + canonical.len - payload.len, payload.len), payload);
    hmac_sha256(slice_of(key, sizeof key), slice_of(to_sign.data, to_sign.len), a->signature);
    if (explained && sigv4_verify(r, a, payload, key)) {
      a->signature[payload.len % SHA256_LEN] ^= 1;
      FUZZ_CHECK(!sigv4_verify(r, a, payload, key));
    } else {
      /* Only where neither spelling can be made: a bad escape, or too many pairs. */
      FUZZ_CHECK(a->presigned || r->query.len > 0 || memchr(r->path.data, '%', r->path.len));
    }
  }
  byte_writer_free(&canonical);
  byte_writer_free(&to_sign);
}

static void version4(const struct input *q, struct slice text) {
  struct sigv4 *a = calloc(1, sizeof *a);
  FUZZ_CHECK(a);
  enum sigv4_fault f = q->authorization.data ? sigv4_parse_header(&q->r, q->authorization, a)
                                             : sigv4_parse_query(&q->r, a);
  FUZZ_CHECK(f == SIGV4_OK || a->words);
  if (f == SIGV4_OK) {
    struct slice own = slice_of(a->text, sizeof a->text);
    FUZZ_CHECK(a->access_key.len > 0 && within(a->access_key, text, own));
    FUZZ_CHECK(a->date.len == 8 && within(a->date, text, own) && within(a->region, text, own));
    FUZZ_CHECK(within(a->scope, text, own) && within(a->signed_headers, text, own));
    FUZZ_CHECK(strlen(a->timestamp) == SIGV4_TIMESTAMP_LEN);
    uint64_t ms;
    FUZZ_CHECK(sigv4_timestamp_parse(slice_str(a->timestamp), &ms) == 0 &&
               ms / 1000 == a->wall_ms / 1000);
    if (sigv4_time(a, a->wall_ms) == SIGV4_OK) {
      FUZZ_CHECK(!a->presigned || (a->expires_s >= 1 && a->expires_s <= SIGV4_EXPIRES_MAX_S));
      FUZZ_CHECK(sigv4_time(a, a->wall_ms + 8 * 86400000ull) != SIGV4_OK);
    }
    sign_again(&q->r, a);
  }
  free(a);
}

static void version2(const struct input *q) {
  struct sigv2 *a = calloc(1, sizeof *a);
  struct byte_writer w = {.max = SIGV4_CANONICAL_BYTES_MAX};
  FUZZ_CHECK(a);
  struct slice bucket = q->r.header_count % 2 ? SLICE_LIT("bucket") : (struct slice){nullptr, 0};
  enum sigv4_fault f = q->authorization.data
                           ? sigv2_parse_header(&q->r, q->authorization, s3_route_sub_resource, a)
                           : sigv2_parse_query(&q->r, s3_route_sub_resource, a);
  FUZZ_CHECK(f == SIGV4_OK || a->words);
  if (f == SIGV4_OK) {
    FUZZ_CHECK(!sigv2_verify(&q->r, a, bucket, SLICE_LIT(SECRET)));
    if (sigv2_string_to_sign(&q->r, a, bucket, &w)) {
      hmac_sha1(SLICE_LIT(SECRET), slice_of(w.data, w.len), a->signature);
      FUZZ_CHECK(sigv2_verify(&q->r, a, bucket, SLICE_LIT(SECRET)));
      a->signature[0] ^= 1;
      FUZZ_CHECK(!sigv2_verify(&q->r, a, bucket, SLICE_LIT(SECRET)));
    }
  }
  byte_writer_free(&w);
  free(a);
}

/* The first headers are the fields of a form. */
static void policy(const struct input *q) {
  struct slice v[7] = {{nullptr, 0}}, key;
  for (unsigned i = 0; i < q->r.header_count && i < ARRAY_LEN(v); i++)
    if (q->headers[i].value.len) v[i] = q->headers[i].value;
  struct sigv4_policy p = {.policy = v[0],
                           .algorithm = v[1],
                           .credential = v[2],
                           .date = v[3],
                           .signature = v[4],
                           .access_key_id = v[5],
                           .signature_v2 = v[6]};
  enum sigv4_fault f = sigv4_policy_key(&p, &key);
  enum sigv4_fault g = sigv4_policy_check(&p, SLICE_LIT(SECRET));
  FUZZ_CHECK((f == SIGV4_OK) == (g != SIGV4_MALFORMED));
  FUZZ_CHECK(g != SIGV4_OK);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
  struct input *q = calloc(1, sizeof *q);
  uint8_t *text = fuzz_copy(slice_of(data, len));
  FUZZ_CHECK(q);
  if (read_request(text, len, q)) {
    version4(q, slice_of(text, len));
    version2(q);
    policy(q);
  }
  free(text);
  free(q);
  return 0;
}
