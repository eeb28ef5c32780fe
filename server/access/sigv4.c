/* sigv4.c: what a request claims, and whether its signature is right; see sigv4.h.
 * sigv4_canonical.c makes the text that is signed. */
#include "server/access/sigv4.h"

#include <time.h>

#include "config/base/err.h"
#include "config/util/decimal.h"
#include "config/util/format.h"
#include "server/access/sigv4_canonical.h"
#include "server/http/query.h"
#include "server/http/token.h"

#define ALGORITHM "AWS4-HMAC-SHA256"
#define TERMINATOR "aws4_request"

static enum sigv4_fault fault(struct sigv4 *a, enum sigv4_fault what, const char *words) {
  a->words = words;
  return what;
}

struct sigv4_request sigv4_request_of(const struct http_request *req) {
  return (struct sigv4_request){.method = req->method_name,
                                .path = req->path,
                                .query = req->query,
                                .headers = req->headers,
                                .header_count = req->header_count};
}

static struct slice header_find(const struct sigv4_request *r, const char *name,
                                unsigned *ret_count) {
  struct slice found = {nullptr, 0};
  *ret_count = 0;
  for (unsigned i = 0; i < r->header_count; i++) {
    if (!slice_eq(r->headers[i].name, slice_str(name))) continue;
    if ((*ret_count)++ == 0) found = r->headers[i].value;
  }
  return found;
}

/* ---- time ---- */

static bool digits(struct slice text, size_t at, size_t n, int *ret) {
  uint64_t value;
  if (!parse_decimal(slice_of(text.data + at, n), &value)) return false;
  *ret = (int)value;
  return true;
}

int sigv4_timestamp_parse(struct slice text, uint64_t *ret_wall_ms) {
  struct tm tm = {0};
  int year;
  if (text.len != SIGV4_TIMESTAMP_LEN || text.data[8] != 'T' || text.data[15] != 'Z')
    return ERR_INVALID;
  if (!digits(text, 0, 4, &year) || !digits(text, 4, 2, &tm.tm_mon) ||
      !digits(text, 6, 2, &tm.tm_mday) || !digits(text, 9, 2, &tm.tm_hour) ||
      !digits(text, 11, 2, &tm.tm_min) || !digits(text, 13, 2, &tm.tm_sec))
    return ERR_INVALID;
  if (year < 1970 || tm.tm_mon < 1 || tm.tm_mon > 12 || tm.tm_mday < 1 || tm.tm_mday > 31)
    return ERR_INVALID;
  if (tm.tm_hour > 23 || tm.tm_min > 59 || tm.tm_sec > 60) return ERR_INVALID;
  tm.tm_year = year - 1900;
  tm.tm_mon--;
  *ret_wall_ms = (uint64_t)timegm(&tm) * 1000;
  return 0;
}

void sigv4_timestamp_format(uint64_t wall_ms, char out[SIGV4_TIMESTAMP_LEN + 1]) {
  const uint64_t last = 253402300799u; /* 9999-12-31 23:59:59: four digits of year */
  memcpy(out, time_words(MIN(wall_ms, last * 1000), "%Y%m%dT%H%M%SZ").text,
         SIGV4_TIMESTAMP_LEN + 1);
}

enum sigv4_fault sigv4_time(struct sigv4 *a, uint64_t now) {
  uint64_t ahead = a->wall_ms > now ? a->wall_ms - now : 0;
  uint64_t behind = now > a->wall_ms ? now - a->wall_ms : 0;
  if (!a->presigned) {
    if (ahead > SIGV4_SKEW_MS || behind > SIGV4_SKEW_MS)
      return fault(a, SIGV4_SKEWED,
                   "The difference between the request time and the server's time is too large.");
    return SIGV4_OK;
  }
  if (a->expires_s == 0 || a->expires_s > SIGV4_EXPIRES_MAX_S)
    return fault(a, SIGV4_EXPIRED, "X-Amz-Expires must lie between 1 and 604800 seconds.");
  if (ahead > SIGV4_SKEW_MS) return fault(a, SIGV4_EXPIRED, "The request is not valid yet.");
  if (behind >= a->expires_s * 1000) return fault(a, SIGV4_EXPIRED, "Request has expired");
  return SIGV4_OK;
}

/* ---- what is claimed ---- */

/* "key/20130524/us-east-1/s3/aws4_request"; a key may hold slashes, so it is read from its end. */
static bool parse_credential(struct sigv4 *a, struct slice text, bool for_sts) {
  struct slice parts[4];
  size_t end = text.len;
  for (int i = 3; i >= 0; i--) {
    size_t at = end;
    while (at > 0 && text.data[at - 1] != '/') at--;
    if (at == 0) return false;
    parts[i] = slice_of(text.data + at, end - at);
    end = at - 1;
  }
  a->access_key = slice_of(text.data, end);
  a->date = parts[0];
  a->region = parts[1];
  a->scope = slice_of(a->date.data, text.len - end - 1);
  return end > 0 && slice_eq(parts[2], slice_str(for_sts ? "sts" : "s3")) &&
         slice_eq(parts[3], slice_str(TERMINATOR));
}

static enum sigv4_fault take_date(struct sigv4 *a, struct slice amz_date, struct slice date) {
  if (amz_date.data && sigv4_timestamp_parse(amz_date, &a->wall_ms) < 0 &&
      http_date_parse(amz_date, &a->wall_ms) < 0)
    return fault(a, SIGV4_NO_DATE, "x-amz-date is not a valid date.");
  if (!amz_date.data && (!date.data || (sigv4_timestamp_parse(date, &a->wall_ms) < 0 &&
                                        http_date_parse(date, &a->wall_ms) < 0)))
    return fault(a, SIGV4_NO_DATE, "A valid Date or x-amz-date header is required.");
  sigv4_timestamp_format(a->wall_ms, a->timestamp);
  if (!slice_eq(a->date, slice_of(a->timestamp, 8)))
    return fault(a, SIGV4_MALFORMED,
                 "The date of the credential does not match the date of the request.");
  return SIGV4_OK;
}

bool sigv4_is_signed(struct slice list, struct slice name) {
  while (list.len > 0)
    if (slice_eq(http_cut(&list, ';'), name)) return true;
  return false;
}

/* The list must be what a client makes: lower case, sorted, no name twice, host among them. */
static enum sigv4_fault check_signed_headers(struct sigv4 *a) {
  struct slice list = a->signed_headers, before = {nullptr, 0};
  unsigned count = 0;
  while (list.len > 0) {
    struct slice name = http_cut(&list, ';');
    for (size_t i = 0; i < name.len; i++)
      if (!http_is_token(name.data[i]) || http_lower(name.data[i]) != name.data[i]) name.len = 0;
    if (name.len == 0 || ++count > SIGV4_SIGNED_MAX ||
        (before.data && slice_cmp(before, name) >= 0))
      return fault(a, SIGV4_MALFORMED, "The list of signed headers is malformed.");
    before = name;
  }
  if (!sigv4_is_signed(a->signed_headers, SLICE_LIT("host")))
    return fault(a, SIGV4_HEADER_UNSIGNED, "The host header must be signed.");
  return SIGV4_OK;
}

/* A client with a presigned URL of root could otherwise turn its request into an import. */
bool sigv4_must_sign(struct slice name) {
  return slice_starts_with(name, SLICE_LIT("x-amz-")) ||
         slice_starts_with(name, SLICE_LIT("x-kofn-import-"));
}

static bool lacks_signature(const struct sigv4 *a, struct slice name) {
  if (a->presigned && slice_eq(name, SLICE_LIT("x-amz-content-sha256"))) return false;
  if (slice_eq(name, SLICE_LIT("x-amz-cf-id"))) return false; /* CloudFront adds it on the way. */
  bool needs = sigv4_must_sign(name) || slice_eq(name, SLICE_LIT("host"));
  return needs && !sigv4_is_signed(a->signed_headers, name);
}

void sigv4_unsigned_headers(const struct sigv4_request *r, const struct sigv4 *a,
                            struct byte_writer *w) {
  for (unsigned i = 0; i < r->header_count; i++) {
    if (!lacks_signature(a, r->headers[i].name)) continue;
    if (w->len > 0) put_bytes(w, SLICE_LIT(", "));
    put_bytes(w, r->headers[i].name);
  }
}

static bool token_is_stray(const struct sigv4 *a, struct slice token) {
  return token.len > 0 && !slice_starts_with(a->access_key, SLICE_LIT(SIGV4_TEMPORARY_PREFIX));
}

static enum sigv4_fault check_headers(const struct sigv4_request *r, struct sigv4 *a) {
  static const struct slice hash = SLICE_LIT("x-amz-content-sha256");
  /* Some clients send an unsigned x-amz-content-sha256 with a presigned URL. The signature does
   * not depend on it. */
  bool hash_ignored = a->presigned && !sigv4_is_signed(a->signed_headers, hash);
  unsigned count;
  enum sigv4_fault f = check_signed_headers(a);
  if (f != SIGV4_OK) return f;
  for (unsigned i = 0; i < r->header_count; i++) {
    if (lacks_signature(a, r->headers[i].name))
      return fault(a, SIGV4_HEADER_UNSIGNED,
                   "There were headers present in the request which were not signed");
  }
  (void)header_find(r, "x-amz-date", &count);
  if (count > 1) return fault(a, SIGV4_MALFORMED, "x-amz-date was sent more than once.");
  if (token_is_stray(a, header_find(r, "x-amz-security-token", &count)) || count > 1)
    return fault(a, SIGV4_TOKEN, "The provided token is malformed or otherwise invalid.");
  a->payload = header_find(r, "x-amz-content-sha256", &count);
  if (count > 1)
    return fault(a, SIGV4_BAD_PAYLOAD_HASH, "x-amz-content-sha256 was sent more than once.");
  if (hash_ignored) a->payload = (struct slice){nullptr, 0};
  return SIGV4_OK;
}

/* The value of `Name=` in the list of the Authorization header, once; data == NULL otherwise. */
static struct slice header_field(struct slice list, const char *name) {
  struct slice found = {nullptr, 0};
  while (list.len > 0) {
    struct slice one = http_trim(http_cut(&list, ',')), wanted = slice_str(name);
    if (slice_starts_with(one, wanted)) {
      if (found.data) return (struct slice){nullptr, 0};
      found = slice_of(one.data + wanted.len, one.len - wanted.len);
    }
  }
  return found;
}

enum sigv4_fault sigv4_parse_header(const struct sigv4_request *r, struct slice credentials,
                                    struct sigv4 *a) {
  unsigned dates, amz_dates;
  struct slice amz_date = header_find(r, "x-amz-date", &amz_dates);
  struct slice date = header_find(r, "date", &dates);
  struct slice credential = header_field(credentials, "Credential=");
  struct slice signature = header_field(credentials, "Signature=");
  a->presigned = false;
  a->expires_s = 0;
  a->words = nullptr;
  a->signed_headers = header_field(credentials, "SignedHeaders=");
  if (!credential.data || !parse_credential(a, credential, r->for_sts))
    return fault(a, SIGV4_MALFORMED,
                 r->for_sts
                     ? "The Credential must be of the form KEY/DATE/REGION/sts/aws4_request."
                     : "The Credential must be of the form KEY/DATE/REGION/s3/aws4_request.");
  if (!a->signed_headers.data || hex_decode(signature, a->signature, SHA256_LEN) < 0)
    return fault(a, SIGV4_MALFORMED,
                 "The header must have Credential, SignedHeaders and Signature, once each.");
  enum sigv4_fault f = take_date(a, amz_date, dates == 1 ? date : (struct slice){nullptr, 0});
  return f != SIGV4_OK ? f : check_headers(r, a);
}

static struct slice query_field(const struct sigv4_request *r, struct sigv4 *a, size_t *used,
                                const char *name) {
  return http_query_sole(r->query, name, a->text, sizeof a->text, used);
}

enum sigv4_fault sigv4_parse_query(const struct sigv4_request *r, struct sigv4 *a) {
  size_t used = 0;
  unsigned tokens, hashes;
  a->presigned = true;
  a->words = nullptr;
  struct slice algorithm = query_field(r, a, &used, "X-Amz-Algorithm");
  struct slice credential = query_field(r, a, &used, "X-Amz-Credential");
  struct slice date = query_field(r, a, &used, "X-Amz-Date");
  struct slice expires = query_field(r, a, &used, "X-Amz-Expires");
  struct slice signature = query_field(r, a, &used, "X-Amz-Signature");
  a->signed_headers = query_field(r, a, &used, "X-Amz-SignedHeaders");
  if (!slice_eq(algorithm, slice_str(ALGORITHM)))
    return fault(a, SIGV4_MALFORMED, "X-Amz-Algorithm must be \"AWS4-HMAC-SHA256\".");
  if (!credential.data || !parse_credential(a, credential, r->for_sts))
    return fault(a, SIGV4_MALFORMED,
                 r->for_sts
                     ? "X-Amz-Credential must be of the form KEY/DATE/REGION/sts/aws4_request."
                     : "X-Amz-Credential must be of the form KEY/DATE/REGION/s3/aws4_request.");
  if (!a->signed_headers.data || hex_decode(signature, a->signature, SHA256_LEN) < 0)
    return fault(a, SIGV4_MALFORMED,
                 "The query must have X-Amz-Date, X-Amz-Expires, X-Amz-SignedHeaders and "
                 "X-Amz-Signature, once each.");
  if (expires.len > 18 || !parse_decimal(expires, &a->expires_s))
    return fault(a, SIGV4_EXPIRED, "X-Amz-Expires should be a number of seconds.");
  if (!date.data || sigv4_timestamp_parse(date, &a->wall_ms) < 0)
    return fault(a, SIGV4_MALFORMED, "X-Amz-Date must be in the form yyyyMMddTHHmmssZ.");
  enum sigv4_fault f = take_date(a, date, (struct slice){nullptr, 0});
  if (f == SIGV4_OK) f = check_headers(r, a);
  struct slice token = http_query_find(r->query, "X-Amz-Security-Token", &tokens);
  if (f == SIGV4_OK && (token_is_stray(a, token) || tokens > 1))
    return fault(a, SIGV4_TOKEN, "The provided token is malformed or otherwise invalid.");
  struct slice hash = query_field(r, a, &used, "X-Amz-Content-Sha256");
  (void)http_query_find(r->query, "X-Amz-Content-Sha256", &hashes);
  if (f == SIGV4_OK && hashes > 0 && !hash.data)
    return fault(a, SIGV4_BAD_PAYLOAD_HASH, "X-Amz-Content-Sha256 is malformed.");
  if (hash.data) a->payload = hash;
  if (!a->payload.data) a->payload = slice_str(SIGV4_UNSIGNED_PAYLOAD);
  return f;
}

/* ---- keys and signatures ---- */

static void signing_key(struct slice secret, struct slice date, struct slice region,
                        struct slice service, uint8_t ret_key[SHA256_LEN]) {
  uint8_t first[4 + 1024], key[SHA256_LEN];
  size_t len = MIN(secret.len, sizeof first - 4);
  /* NOLINTNEXTLINE(bugprone-not-null-terminated-result): this is one piece of a text. */
  memcpy(first, "AWS4", 4);
  if (len) memcpy(first + 4, secret.data, len);
  hmac_sha256(slice_of(first, 4 + len), date, key);
  hmac_sha256(slice_of(key, sizeof key), region, key);
  hmac_sha256(slice_of(key, sizeof key), service, key);
  hmac_sha256(slice_of(key, sizeof key), slice_str(TERMINATOR), ret_key);
  explicit_bzero(first, sizeof first);
}

void sigv4_signing_key(struct slice secret, struct slice date, struct slice region,
                       uint8_t ret_key[SHA256_LEN]) {
  signing_key(secret, date, region, SLICE_LIT("s3"), ret_key);
}

void sigv4_signing_key_for_sts(struct slice secret, struct slice date, struct slice region,
                               uint8_t ret_key[SHA256_LEN]) {
  signing_key(secret, date, region, SLICE_LIT("sts"), ret_key);
}

void sigv4_keys_get(struct sigv4_keys *keys, struct slice secret, struct slice date,
                    struct slice region, uint8_t ret_key[SHA256_LEN]) {
  const struct slice parts[] = {secret, date, region};
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = 4096};
  uint8_t of[SHA256_LEN];
  for (size_t i = 0; i < ARRAY_LEN(parts); i++) put_str16(&w, parts[i]);
  if (w.failed) {
    sigv4_signing_key(secret, date, region, ret_key);
    return;
  }
  sha256(w.data, w.len, of);
  explicit_bzero(w.data, w.len);
  uint8_t *slot_of = keys->slots[of[0] % SIGV4_KEYS].of;
  uint8_t *slot_key = keys->slots[of[0] % SIGV4_KEYS].key;
  if (!digest_equal(slot_of, of, SHA256_LEN)) {
    sigv4_signing_key(secret, date, region, slot_key);
    memcpy(slot_of, of, SHA256_LEN);
  }
  memcpy(ret_key, slot_key, SHA256_LEN);
}

bool sigv4_verify(const struct sigv4_request *r, const struct sigv4 *a, struct slice payload,
                  const uint8_t signing_key[SHA256_LEN]) {
  bool same = false;
  _cleanup_(byte_writer_free) struct byte_writer canonical = {.max = SIGV4_CANONICAL_BYTES_MAX};
  _cleanup_(byte_writer_free) struct byte_writer to_sign = {.max = SIGV4_CANONICAL_BYTES_MAX};
  for (unsigned spelling = 0; spelling < SIGV4_SPELLINGS && !same; spelling++) {
    uint8_t made[SHA256_LEN];
    canonical.len = to_sign.len = 0;
    if (!sigv4_canonical(r, a, payload, spelling, &canonical)) continue;
    sigv4_string_to_sign(a, slice_of(canonical.data, canonical.len), &to_sign);
    if (canonical.failed || to_sign.failed) break;
    hmac_sha256(slice_of(signing_key, SHA256_LEN), slice_of(to_sign.data, to_sign.len), made);
    same = digest_equal(made, a->signature, SHA256_LEN);
  }
  return same;
}

void sigv4_explain(const struct sigv4_request *r, const struct sigv4 *a, struct slice payload,
                   struct byte_writer *canonical, struct byte_writer *to_sign) {
  if (!sigv4_canonical(r, a, payload, 0, canonical))
    (void)sigv4_canonical(r, a, payload, SIGV4_RAW_PATH | SIGV4_RAW_QUERY, canonical);
  sigv4_string_to_sign(a, slice_of(canonical->data, canonical->len), to_sign);
}

/* ---- POST forms ---- */

enum sigv4_fault sigv4_policy_key(const struct sigv4_policy *p, struct slice *ret_access_key) {
  struct sigv4 a;
  bool v4 = p->algorithm.data || p->credential.data || p->date.data || p->signature.data;
  bool v2 = p->access_key_id.data || p->signature_v2.data;
  if (!p->policy.data || v4 == v2) return SIGV4_MALFORMED;
  if (v2) {
    if (!p->access_key_id.data || !p->signature_v2.data) return SIGV4_MALFORMED;
    *ret_access_key = p->access_key_id;
    return SIGV4_OK;
  }
  uint64_t wall_ms;
  if (!slice_eq(p->algorithm, slice_str(ALGORITHM)) || !p->signature.data) return SIGV4_MALFORMED;
  if (!p->credential.data || !parse_credential(&a, p->credential, false)) return SIGV4_MALFORMED;
  if (!p->date.data || sigv4_timestamp_parse(p->date, &wall_ms) < 0) return SIGV4_MALFORMED;
  if (!slice_eq(a.date, slice_of(p->date.data, 8))) return SIGV4_MALFORMED;
  *ret_access_key = a.access_key;
  return SIGV4_OK;
}

enum sigv4_fault sigv4_policy_check(const struct sigv4_policy *p, struct slice secret) {
  struct slice access_key;
  enum sigv4_fault f = sigv4_policy_key(p, &access_key);
  if (f != SIGV4_OK) return f;
  uint8_t made[SHA256_LEN], sent[SHA256_LEN];
  if (p->signature_v2.data) {
    hmac_sha1(secret, p->policy, made);
    if (base64_decode(p->signature_v2, sent, SHA1_LEN) != SHA1_LEN) return SIGV4_MISMATCH;
    return digest_equal(made, sent, SHA1_LEN) ? SIGV4_OK : SIGV4_MISMATCH;
  }
  struct sigv4 a;
  uint8_t key[SHA256_LEN];
  if (!parse_credential(&a, p->credential, false)) return SIGV4_MALFORMED;
  if (hex_decode(p->signature, sent, SHA256_LEN) < 0) return SIGV4_MISMATCH;
  sigv4_signing_key(secret, a.date, a.region, key);
  hmac_sha256(slice_of(key, sizeof key), p->policy, made);
  return digest_equal(made, sent, SHA256_LEN) ? SIGV4_OK : SIGV4_MISMATCH;
}
