/* authenticate.c: the one authenticator, before routing.
 *
 * It takes signature version 4 in the header and in the query, version 2 where the configuration
 * allows it, and HTTP Basic (RFC 7617) with the access key and its secret, as `curl -u` sends it.
 * Under `anonymous: true` it checks nothing. */
#include "server/s3/request/authenticate.h"

#include <stdio.h>
#include <stdlib.h>

#include "config/base/hex.h"
#include "config/config.h"
#include "server/access/exposure.h"
#include "server/http/query.h"
#include "server/http/token.h"
#include "server/identity/sts/tokens.h"
#include "server/s3/request/answer.h"
#include "server/s3/request/error_details.h"
#include "server/s3/request/limits.h"
#include "server/s3/request/op.h"

static void auth_detail_unsigned(struct s3_op *op) {
  struct sigv4_request r = sigv4_request_of(op->req);
  _cleanup_(byte_writer_free) struct byte_writer names = {.max = HTTP_HEAD_BYTES_MAX};
  sigv4_unsigned_headers(&r, &op->auth.v4, &names);
  if (!names.failed) s3_detail(op, "HeadersNotSigned", slice_of(names.data, names.len));
}

static enum s3_error auth_fault(struct s3_op *op, enum sigv4_fault f, const char *words,
                                bool in_query) {
  if (f == SIGV4_OK) return S3E_NONE;
  op->refusal = words;
  if (f == SIGV4_HEADER_UNSIGNED) auth_detail_unsigned(op);
  switch (f) {
    case SIGV4_MALFORMED:
      if (op->auth.scheme == S3_SCHEME_V2)
        return in_query ? S3E_ACCESS_DENIED : S3E_INVALID_ARGUMENT;
      return in_query ? S3E_AUTH_QUERY_PARAMETERS : S3E_AUTH_HEADER_MALFORMED;
    case SIGV4_SKEWED:
      return S3E_TIME_TOO_SKEWED;
    case SIGV4_BAD_PAYLOAD_HASH:
      return S3E_INVALID_ARGUMENT;
    case SIGV4_TOKEN:
      return S3E_INVALID_TOKEN;
    case SIGV4_MISMATCH:
      return S3E_SIGNATURE_MISMATCH;
    default:
      return S3E_ACCESS_DENIED;
  }
}

static uint64_t auth_now(const struct s3_op *op) {
  return env_wall_ms(op->s3->objects->env);
}

/* ---- schemes of the Authorization header ---- */

static enum s3_error auth_basic(struct s3_op *op, struct slice credentials) {
  struct s3_auth *a = &op->auth;
  a->scheme = S3_SCHEME_BASIC;
  const char *exposed = exposure_refuse_plain(&op->req->origin, op->s3->config);
  if (exposed) return s3_refuse_words(op, S3E_ACCESS_DENIED, exposed);
  int len = base64_decode(credentials, a->basic.bytes, sizeof a->basic.bytes);
  const uint8_t *colon = len > 0 ? memchr(a->basic.bytes, ':', (size_t)len) : nullptr;
  if (!colon) return s3_refuse_words(op, S3E_ACCESS_DENIED, nullptr);
  size_t key_len = (size_t)(colon - a->basic.bytes);
  a->access_key = slice_of(a->basic.bytes, key_len);
  a->basic.secret = slice_of(colon + 1, (size_t)len - key_len - 1);
  return S3E_NONE;
}

/* Without `credentials`, the signature is in the query. */
static enum s3_error auth_v4(struct s3_op *op, const struct slice *credentials) {
  struct sigv4_request r = sigv4_request_of(op->req);
  struct sigv4 *a = &op->auth.v4;
  op->auth.scheme = S3_SCHEME_V4;
  r.for_sts = op->auth.for_sts;
  enum sigv4_fault f =
      credentials ? sigv4_parse_header(&r, *credentials, a) : sigv4_parse_query(&r, a);
  if (f == SIGV4_OK) f = sigv4_time(a, auth_now(op));
  op->auth.access_key = a->access_key;
  return auth_fault(op, f, a->words, !credentials);
}

static enum s3_error auth_v4_header(struct s3_op *op, struct slice credentials) {
  return auth_v4(op, &credentials);
}

/* By default, only a caller that comes from MinIO may sign a header with version 2. */
static bool auth_v2_is_refused(const struct s3_op *op) {
  const struct config *config = op->s3->config;
  return op->auth.scheme == S3_SCHEME_V2 && !op->auth.v2.presigned &&
         !config->server.sigv2_header &&
         !(op->identity && s3_identity_dialect(op->identity, config) == DIALECT_MINIO);
}

static enum s3_error auth_v2_header(struct s3_op *op, struct slice credentials) {
  struct sigv4_request r = sigv4_request_of(op->req);
  struct sigv2 *a = &op->auth.v2;
  op->auth.scheme = S3_SCHEME_V2;
  enum sigv4_fault f = sigv2_parse_header(&r, credentials, op->s3->sub_resource, a);
  if (!op->s3->config->server.sigv2_header &&
      (f != SIGV4_OK || !op->s3->config->server.sigv2_minio))
    return s3_refuse_words(op, S3E_AUTH_UNSUPPORTED, nullptr);
  if (f == SIGV4_OK) f = sigv2_time(a, auth_now(op));
  op->auth.access_key = a->access_key;
  return auth_fault(op, f, a->words, false);
}

static const struct {
  const char *prefix; /* lower case */
  enum s3_error (*parse)(struct s3_op *op, struct slice credentials);
} schemes[] = {
    {"aws4-hmac-sha256 ", auth_v4_header},
    {"aws ", auth_v2_header},
    {"basic ", auth_basic},
};

static enum s3_error auth_header(struct s3_op *op, struct slice value) {
  for (size_t i = 0; i < ARRAY_LEN(schemes); i++) {
    if (!http_slice_starts(value, schemes[i].prefix)) continue;
    size_t skip = strlen(schemes[i].prefix);
    while (skip < value.len && value.data[skip] == ' ') skip++;
    return schemes[i].parse(op, slice_of(value.data + skip, value.len - skip));
  }
  /* An empty header is how some clients say that they sign nothing. */
  return s3_refuse_words(op, value.len == 0 ? S3E_ACCESS_DENIED : S3E_AUTH_UNSUPPORTED, nullptr);
}

/* ---- schemes of the query ---- */

static bool query_has(const struct s3_op *op, const char *name) {
  unsigned count;
  (void)http_query_find(op->req->query, name, &count);
  return count > 0;
}

static enum s3_error auth_v2_query(struct s3_op *op) {
  struct sigv4_request r = sigv4_request_of(op->req);
  struct sigv2 *a = &op->auth.v2;
  op->auth.scheme = S3_SCHEME_V2;
  if (!op->s3->config->server.sigv2_query)
    return s3_refuse_words(op, S3E_INVALID_REQUEST,
                           "URLs signed with version 2 are not accepted here (server.sigv2_query); "
                           "sign with AWS4-HMAC-SHA256.");
  enum sigv4_fault f = sigv2_parse_query(&r, op->s3->sub_resource, a);
  if (f == SIGV4_OK) f = sigv2_time(a, auth_now(op));
  op->auth.access_key = a->access_key;
  return auth_fault(op, f, a->words, true);
}

enum s3_error s3_auth_parse(struct s3_op *op) {
  unsigned headers = http_header_count(op->req, "authorization");
  bool v4 = query_has(op, "X-Amz-Algorithm") || query_has(op, "X-Amz-Signature") ||
            query_has(op, "X-Amz-Credential");
  bool v2 = query_has(op, "AWSAccessKeyId") || query_has(op, "Signature");
  op->auth.scheme = S3_SCHEME_NONE;
  op->auth.access_key = (struct slice){nullptr, 0};
  if (headers > 1)
    return s3_refuse_words(op, S3E_INVALID_REQUEST, "There is more than one Authorization header.");
  /* A browser also sends its site's own credentials, such as Basic, with a presigned URL. */
  if ((v4 || v2) && !http_slice_starts(http_header_find(op->req, "authorization"), "aws"))
    headers = 0;
  if (headers + v4 + v2 > 1)
    return s3_refuse_words(
        op, S3E_INVALID_ARGUMENT,
        "Only one auth mechanism allowed; only the X-Amz-Algorithm query parameter, "
        "Signature query string parameter or the Authorization header should be "
        "specified");
  if (v4) return auth_v4(op, nullptr);
  if (v2) return auth_v2_query(op);
  if (headers) return auth_header(op, http_header_find(op->req, "authorization"));
  return S3E_NONE;
}

/* ---- with the secret ---- */

static void auth_answer(struct s3_op *op, enum s3_error e, const char *words) {
  STAT_ADD(op->s3->stats.unauthorized, 1);
  op->log.sign_in_failed = true;
  if (e == S3E_SIGNATURE_MISMATCH || e == S3E_INVALID_ACCESS_KEY) s3_limits_sign_in_failed(op);
  s3_answer_error_words(op, e, words);
}

static void put_signed_text(struct byte_writer *w, const char *name, const char *hex_name,
                            const struct byte_writer *text) {
  xml_text(w, name, slice_of(text->data, text->len));
  xml_open(w, hex_name, nullptr);
  for (size_t i = 0; i < text->len; i++) {
    if (i > 0) put_u8(w, ' ');
    put_hex_byte(w, text->data[i], HEX_LOWER);
  }
  xml_close(w, hex_name);
}

/* Answers with what the server signed, so that a client's author can compare. */
static void auth_mismatch(struct s3_op *op, struct slice payload, const char *words) {
  struct s3_auth *a = &op->auth;
  struct sigv4_request r = sigv4_request_of(op->req);
  _cleanup_(byte_writer_free) struct byte_writer canonical = {.max = SIGV4_CANONICAL_BYTES_MAX};
  _cleanup_(byte_writer_free) struct byte_writer to_sign = {.max = SIGV4_CANONICAL_BYTES_MAX};
  struct byte_writer *more = &op->details;
  xml_text(more, "AWSAccessKeyId", a->access_key);
  if (a->scheme == S3_SCHEME_V4) {
    sigv4_explain(&r, &a->v4, payload, &canonical, &to_sign);
    s3_detail_hex(op, "SignatureProvided", a->v4.signature, SHA256_LEN);
    put_signed_text(more, "CanonicalRequest", "CanonicalRequestBytes", &canonical);
  } else {
    (void)sigv2_string_to_sign(&r, &a->v2, op->host_bucket, &to_sign);
  }
  put_signed_text(more, "StringToSign", "StringToSignBytes", &to_sign);
  if (more->failed || canonical.failed || to_sign.failed ||
      memmem(more->data, more->len, S3_CONSOLE_COOKIE, strlen(S3_CONSOLE_COOKIE)))
    more->len = 0;
  auth_answer(op, S3E_SIGNATURE_MISMATCH, words);
}

static void unnamed_read(void *arg, int err, size_t n) {
  struct s3_op *op = arg;
  struct sigv4_request r = sigv4_request_of(op->req);
  uint8_t hash[SHA256_LEN];
  char hex[2 * SHA256_LEN + 1];
  op->s3->unnamed_bodies--;
  if (err == 0 && n < op->req->body.length) err = ERR_BODY_SHORT;
  if (err < 0) {
    s3_limits_sign_in_failed(op); /* Being asked for the body told it that one guess was wrong. */
    http_close_after(op->req);
    s3_answer_error(op, s3_op_error(op, err, false));
    return;
  }
  sha256(op->auth.unnamed_bytes, n, hash);
  hex_encode(hash, sizeof hash, hex);
  if (!sigv4_verify(&r, &op->auth.v4, slice_str(hex), op->auth.signing_key)) {
    auth_mismatch(op, slice_str(hex), nullptr);
    return;
  }
  memory_body_init(&op->auth.unnamed, op->s3->objects->env, slice_of(op->auth.unnamed_bytes, n));
  op->source = &op->auth.unnamed.body;
  op->auth.next(op);
}

/* Handles curl, which sends no x-amz-content-sha256. With -T it signs the hash of nothing, which
 * leaves the body uncovered; otherwise it signs the body's own hash. */
static void auth_unnamed(struct s3_op *op) {
  struct sigv4_request r = sigv4_request_of(op->req);
  struct slice empty = slice_str(SIGV4_EMPTY_SHA256);
  if (sigv4_verify(&r, &op->auth.v4, empty, op->auth.signing_key)) {
    op->auth.next(op);
    return;
  }
  if (!op->req->has_body || !op->req->has_length ||
      op->req->body.length > S3_UNNAMED_BODY_BYTES_MAX) {
    auth_mismatch(op, empty,
                  op->req->has_body
                      ? "The request signature we calculated does not match the signature you "
                        "provided. A body that is signed and longer than 1 MiB must be named in "
                        "x-amz-content-sha256."
                      : nullptr);
    return;
  }
  if (op->s3->unnamed_bodies >= S3_UNNAMED_BODIES_MAX ||
      !(op->auth.unnamed_bytes = malloc((size_t)op->req->body.length))) {
    s3_limits_sign_in_failed(op);
    s3_answer_error(op, S3E_SLOW_DOWN);
    return;
  }
  op->s3->unnamed_bodies++;
  op->req->body.ops->read(&op->req->body, op->auth.unnamed_bytes, (size_t)op->req->body.length,
                          unnamed_read, op);
}

/* ---- headers in the query ---- */

/* Returns whether a query parameter stays a parameter. Checksums do, because the JavaScript SDK
 * presigns that of an empty body. Conditions become headers, or a URL that may only create could
 * overwrite. */
static bool hoist_skips(struct slice name, bool v2) {
  if (v2) { /* what version 2 signs of the headers */
    if (slice_eq(name, SLICE_LIT("content-type")) || slice_eq(name, SLICE_LIT("content-md5")))
      return false;
  } else if (slice_eq(name, SLICE_LIT("if-match")) || slice_eq(name, SLICE_LIT("if-none-match"))) {
    return false;
  }
  static const char *const own[] = {"x-amz-algorithm",     "x-amz-credential",    "x-amz-date",
                                    "x-amz-expires",       "x-amz-signedheaders", "x-amz-signature",
                                    "x-amz-content-sha256"};
  for (size_t i = 0; i < ARRAY_LEN(own); i++)
    if (slice_eq(name, slice_str(own[i]))) return true;
  return !slice_starts_with(name, SLICE_LIT("x-amz-")) ||
         slice_starts_with(name, SLICE_LIT("x-amz-checksum-")) ||
         slice_starts_with(name, SLICE_LIT("x-amz-sdk-"));
}

/* One pair of a presigned query, decoded to `at`, as a header of the request. */
static bool hoist_pair(struct s3_op *op, struct slice name, struct slice value, uint8_t **at) {
  size_t room = name.len + value.len;
  int len = http_percent_decode(name, *at, room);
  if (len < 0) return false;
  struct slice decoded = slice_of(*at, (size_t)len);
  for (int i = 0; i < len; i++) (*at)[i] = http_lower((*at)[i]);
  int value_len = http_query_decode(value, *at + len, room - (size_t)len);
  if (value_len < 0) return false;
  struct slice text = slice_of(*at + len, (size_t)value_len);
  if (hoist_skips(decoded, op->auth.scheme == S3_SCHEME_V2)) return true;
  *at += room;
  return s3_header_from_query(op, decoded, text) == 0;
}

/* SDKs put x-amz-* headers and conditions of a presigned request into its query, where they are
 * signed as well; they mean the same there. */
static enum s3_error auth_hoist(struct s3_op *op) {
  struct slice left = op->req->query, name, value;
  if (!s3_auth_is_presigned(&op->auth)) return S3E_NONE;
  op->auth.hoisted = malloc(MAX(left.len, 1u));
  if (!op->auth.hoisted) return S3E_SLOW_DOWN;
  uint8_t *at = op->auth.hoisted;
  while (http_query_next(&left, &name, &value))
    if (!hoist_pair(op, name, value.data ? value : slice_of(name.data, 0), &at))
      return s3_refuse_words(op, S3E_AUTH_QUERY_PARAMETERS,
                             "An x-amz- parameter of the query is not a valid header.");
  return S3E_NONE;
}

/* Version 2 signs those headers as such, wherever they stand. */
static void auth_v2(struct s3_op *op, struct slice secret) {
  if (s3_answer_if_refused(op, auth_hoist(op))) return;
  struct sigv4_request r = sigv4_request_of(op->req);
  if (sigv2_verify(&r, &op->auth.v2, op->host_bucket, secret))
    op->auth.next(op);
  else
    auth_mismatch(op, (struct slice){nullptr, 0}, nullptr);
}

/* STS has no unsigned bodies, whatever the request says. */
static void auth_v4_sts(struct s3_op *op, struct slice secret) {
  struct s3_auth *a = &op->auth;
  struct sigv4_request r = sigv4_request_of(op->req);
  sigv4_signing_key_for_sts(secret, a->v4.date, a->v4.region, a->signing_key);
  if (sigv4_verify(&r, &a->v4, slice_str(a->sts_body_hash), a->signing_key))
    op->auth.next(op);
  else
    auth_answer(op, S3E_SIGNATURE_MISMATCH, nullptr);
}

static bool auth_verify_basic(const struct s3_op *op, struct slice secret) {
  uint8_t got[SHA256_LEN], want[SHA256_LEN];
  sha256(op->auth.basic.secret.data, op->auth.basic.secret.len, got);
  sha256(secret.data, secret.len, want);
  return digest_equal(got, want, SHA256_LEN);
}

/* Calls op->auth.next, or answers with an error. It does so inside this call unless the body must
 * be read first. */
static void auth_verify(struct s3_op *op, struct slice secret) {
  struct s3_auth *a = &op->auth;
  struct sigv4_request r = sigv4_request_of(op->req);
  switch (a->scheme) {
    case S3_SCHEME_NONE:
      break;
    case S3_SCHEME_BASIC:
      if (!auth_verify_basic(op, secret)) break;
      op->auth.next(op);
      return;
    case S3_SCHEME_V2:
      if (a->for_sts) break; /* It signs neither the action nor the body. */
      auth_v2(op, secret);
      return;
    case S3_SCHEME_V4:
      if (a->for_sts) {
        auth_v4_sts(op, secret);
        return;
      }
      sigv4_keys_get(&op->s3->keys, secret, a->v4.date, a->v4.region, a->signing_key);
      if (!a->v4.payload.data)
        auth_unnamed(op);
      else if (!sigv4_verify(&r, &a->v4, a->v4.payload, a->signing_key))
        auth_mismatch(op, a->v4.payload, nullptr);
      else if (!s3_answer_if_refused(op, auth_hoist(op)))
        a->next(op);
      return;
  }
  s3_limits_sign_in_failed(op);
  if (a->scheme == S3_SCHEME_BASIC) s3_op_note_reason(op, "the secret key is wrong");
  auth_answer(op, S3E_ACCESS_DENIED, nullptr);
}

/* ---- who it is ---- */

/* The alphabet of a token needs no escapes in a query. */
static struct slice auth_token(const struct s3_op *op) {
  unsigned count;
  struct slice token = http_header_find(op->req, "x-amz-security-token");
  if (!token.len) token = http_query_find(op->req->query, "X-Amz-Security-Token", &count);
  if (!token.len) token = http_query_find(op->req->query, "x-amz-security-token", &count);
  return token;
}

/* A form brings the token in a field. */
static void auth_find(struct s3_op *op) {
  struct s3_auth *a = &op->auth;
  struct slice token = {nullptr, 0};
  if (op->s3->tokens && slice_starts_with(a->access_key, SLICE_LIT(SIGV4_TEMPORARY_PREFIX)))
    token = a->policy ? a->policy->token : auth_token(op);
  if (token.len > 0)
    tokens_find(op->s3->tokens, a->access_key, token, &a->wait);
  else
    users_find(op->s3->users, a->access_key, &a->wait);
}

static enum s3_error token_error(int err) {
  return err == TOKENS_EXPIRED ? S3E_EXPIRED_TOKEN
         : err == ERR_INVALID  ? S3E_INVALID_TOKEN
                               : S3E_NONE;
}

/* Only the start of an unknown access key is logged, because it may be a misplaced secret. */
static void auth_note_unknown(struct s3_op *op) {
  const struct slice key = op->auth.access_key;
  const struct users_refusal refusal = users_refusal_of(op->s3->users, key);
  const bool temporary = slice_starts_with(key, SLICE_LIT(SIGV4_TEMPORARY_PREFIX));
  char reason[CONFIG_ACCESS_KEY_BYTES_MAX + CONFIG_NAME_BYTES_MAX + 100];
  if (refusal.cause)
    snprintf(reason, sizeof reason, "the access key %.*s of the user %s %s", (int)key.len,
             (const char *)key.data, refusal.user, refusal.cause);
  else
    snprintf(reason, sizeof reason, "the access key %.*s... %s", (int)MIN(key.len, (size_t)4),
             key.len ? (const char *)key.data : "",
             temporary ? "is revoked, or lacks its session token" : "does not exist");
  s3_op_note_reason(op, reason);
  if (refusal.cause) op->log.refused_key = key;
}

static void auth_unknown(struct s3_op *op) {
  xml_text(&op->details, "AWSAccessKeyId", op->auth.access_key);
  auth_note_unknown(op);
  auth_answer(op, S3E_INVALID_ACCESS_KEY, nullptr);
}

static void auth_found(struct users_wait *w, int err, struct s3_identity *identity) {
  struct s3_op *op = container_of(w, struct s3_op, auth.wait);
  op->identity = identity;
  if (s3_answer_if_gone(op) || !s3_limits_admit_sign_in(op)) return;
  const char *exposed = err ? nullptr : exposure_refuse_key(&op->req->origin, identity->secret_key);
  if ((err == 0 || err == ERR_NOT_FOUND) && auth_v2_is_refused(op))
    auth_answer(op, S3E_AUTH_UNSUPPORTED, nullptr);
  else if (err == ERR_NOT_FOUND)
    auth_unknown(op);
  else if (token_error(err))
    auth_answer(op, token_error(err), nullptr);
  else if (err < 0)
    s3_answer_error(op, s3_op_error(op, err, false));
  else if (exposed)
    auth_answer(op, S3E_ACCESS_DENIED, exposed);
  else
    auth_verify(op, slice_str(identity->secret_key));
}

void s3_authenticate(struct s3_op *op, void (*next)(struct s3_op *op)) {
  if (op->s3->config->server.anonymous) {
    op->identity = s3_identity_unchecked();
    if (op->identity)
      next(op);
    else
      s3_answer_error(op, S3E_SLOW_DOWN);
    return;
  }
  enum s3_error refused = s3_auth_parse(op);
  if (refused) {
    auth_answer(op, refused, op->refusal);
    return;
  }
  if (!op->auth.access_key.data) {
    next(op);
    return;
  }
  op->auth.next = next;
  op->auth.wait.found = auth_found;
  op->auth.wait.stale_ok = op->req->method == HTTP_M_GET || op->req->method == HTTP_M_HEAD;
  auth_find(op);
}

/* The rest of the form is not read. */
static void policy_answer(struct s3_op *op, enum s3_error e, const char *words) {
  http_close_after(op->req);
  auth_answer(op, e, words);
}

static void policy_found(struct users_wait *w, int err, struct s3_identity *identity) {
  struct s3_op *op = container_of(w, struct s3_op, auth.wait);
  s3_identity_unref(op->identity); /* The form's signer replaces that of an Authorization header. */
  op->identity = identity;
  if (!op->gone && !s3_limits_admit_sign_in(op)) return;
  if (!op->gone && err == ERR_NOT_FOUND) auth_note_unknown(op);
  const char *exposed = err ? nullptr : exposure_refuse_key(&op->req->origin, identity->secret_key);
  if (op->gone)
    policy_answer(op, S3E_INTERNAL, nullptr);
  else if (err == ERR_NOT_FOUND)
    policy_answer(op, S3E_INVALID_ACCESS_KEY, nullptr);
  else if (token_error(err))
    policy_answer(op, token_error(err), nullptr);
  else if (err < 0)
    policy_answer(op, s3_op_error(op, err, false), nullptr);
  else if (exposed)
    policy_answer(op, S3E_ACCESS_DENIED, exposed);
  else if (sigv4_policy_check(op->auth.policy, slice_str(identity->secret_key)) != SIGV4_OK)
    policy_answer(op, S3E_SIGNATURE_MISMATCH, nullptr);
  else if (s3_limits_admit_user(op))
    op->auth.next(op);
}

void s3_auth_policy(struct s3_op *op, const struct sigv4_policy *p,
                    void (*next)(struct s3_op *op)) {
  op->log.signed_in = false;
  op->log.form_scheme = p->signature_v2.data ? S3_SCHEME_V2 : S3_SCHEME_V4;
  if (sigv4_policy_key(p, &op->auth.access_key) != SIGV4_OK) {
    policy_answer(op, S3E_INVALID_ARGUMENT,
                  "The fields of the form's signature are incomplete, or of two versions.");
    return;
  }
  op->auth.policy = p;
  op->auth.next = next;
  op->auth.wait.found = policy_found;
  op->auth.wait.stale_ok = false;
  auth_find(op);
}
