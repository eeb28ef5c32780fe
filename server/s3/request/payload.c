/* payload.c: see payload.h. */
#include "server/s3/request/payload.h"

#include <stdio.h>
#include <stdlib.h>

#include "config/config.h"
#include "config/util/decimal.h"
#include "server/http/token.h"
#include "server/s3/request/answer.h"
#include "server/s3/request/error_details.h"
#include "server/s3/request/op.h"

/* A checksum with its type, a lock, and the four marks of an upload that is being completed. */
#define ATTRS_KEPT_FREE 7u

/* ---- what is said ---- */

/* x-amz-content-sha256 as it was signed, or as it was sent where the signature leaves the body
 * open, as that of a presigned URL does. */
static struct slice payload_claim(const struct s3_op *op) {
  struct slice named = op->auth.v4.payload;
  if (op->auth.scheme == S3_SCHEME_V4 && !slice_eq(named, slice_str(SIGV4_UNSIGNED_PAYLOAD)))
    return named;
  return http_header_find(op->req, "x-amz-content-sha256");
}

static enum s3_error payload_length(struct s3_op *op, uint64_t *ret_length) {
  struct slice text = http_header_find(op->req, "x-amz-decoded-content-length");
  uint64_t value = 0;
  if (!text.data)
    return s3_refuse_words(op, S3E_MISSING_LENGTH,
                           "You must provide the x-amz-decoded-content-length HTTP header.");
  if (text.len > 18 || !parse_decimal(text, &value))
    return s3_refuse_words(op, S3E_INVALID_ARGUMENT,
                           "x-amz-decoded-content-length is not a valid length.");
  if (value > OBJECT_BYTES_MAX) return s3_refuse_words(op, S3E_ENTITY_TOO_LARGE, nullptr);
  *ret_length = value;
  return S3E_NONE;
}

static enum s3_error payload_chunked(struct s3_op *op, enum aws_chunked_kind kind) {
  struct s3_payload *p = &op->payload;
  bool is_signed = kind != AWS_CHUNKED_TRAILER;
  bool can_check = op->auth.scheme == S3_SCHEME_V4;
  uint64_t length;
  if (is_signed && !can_check && !op->s3->config->server.anonymous)
    return s3_refuse_words(op, S3E_INVALID_REQUEST,
                           "Signed chunks require a request that is signed with version 4.");
  enum s3_error refused = payload_length(op, &length);
  if (refused) return refused;
  p->chunked = malloc(sizeof *p->chunked);
  if (!p->chunked) return S3E_SLOW_DOWN;
  aws_body_init(p->chunked, op->s3->objects->env, op->source, kind, length);
  if (is_signed && can_check)
    aws_chain_init(&p->chunked->chain, op->auth.signing_key, op->auth.v4.timestamp,
                   op->auth.v4.scope, op->auth.v4.signature);
  /* `anonymous: true` checks no signature. */
  else
    p->chunked->is_signed = false;
  op->source = &p->chunked->body;
  return S3E_NONE;
}

static const struct {
  const char *name;
  enum aws_chunked_kind kind;
} chunked_kinds[] = {
    {"STREAMING-AWS4-HMAC-SHA256-PAYLOAD", AWS_CHUNKED_SIGNED},
    {"STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER", AWS_CHUNKED_SIGNED_TRAILER},
    {"STREAMING-UNSIGNED-PAYLOAD-TRAILER", AWS_CHUNKED_TRAILER},
};

static enum s3_error payload_sha256(struct s3_op *op) {
  struct s3_payload *p = &op->payload;
  struct slice claim = payload_claim(op);
  if (!claim.data || slice_eq(claim, slice_str(SIGV4_UNSIGNED_PAYLOAD))) return S3E_NONE;
  /* Some clients add the hash in base64 to a presigned URL's request. */
  const bool presigned = op->auth.scheme == S3_SCHEME_V4 && op->auth.v4.presigned;
  if ((claim.len == 2 * SHA256_LEN && hex_decode(claim, p->sha256, SHA256_LEN) == 0) ||
      (presigned && base64_decode(claim, p->sha256, SHA256_LEN) == SHA256_LEN)) {
    p->has_sha256 = true;
    return S3E_NONE;
  }
  for (size_t i = 0; i < ARRAY_LEN(chunked_kinds); i++)
    if (slice_eq(claim, slice_str(chunked_kinds[i].name)))
      return payload_chunked(op, chunked_kinds[i].kind);
  if (!slice_starts_with(claim, SLICE_LIT("STREAMING-")))
    return s3_refuse_words(op, S3E_INVALID_ARGUMENT,
                           "x-amz-content-sha256 must be UNSIGNED-PAYLOAD, "
                           "STREAMING-AWS4-HMAC-SHA256-PAYLOAD, or a valid sha256 value.");
  return s3_refuse(op, S3E_NOT_IMPLEMENTED, "The payload mode %.*s is not offered by this server.",
                   (int)MIN(claim.len, (size_t)80), (const char *)claim.data);
}

/* The kind behind x-amz-checksum-, of a header or of what x-amz-trailer announces. */
static bool payload_kind(struct slice name, enum checksum_kind *ret_kind) {
  size_t skip = strlen(CHECKSUM_PREFIX);
  if (!http_slice_starts(name, CHECKSUM_PREFIX)) return false;
  return checksum_kind_of(slice_of(name.data + skip, name.len - skip), ret_kind) == 0;
}

static bool has_base64_letters(struct slice text) {
  for (size_t i = 0; i < text.len; i++) {
    uint8_t c = http_lower(text.data[i]);
    if (!http_is_digit(c) && (c < 'a' || c > 'z') && c != '+' && c != '/' && c != '=') return false;
  }
  return text.len > 0;
}

/* Text that is not base64 is a malformed request. Base64 of another length is a wrong checksum. */
static enum s3_error payload_sum_value(struct s3_op *op, struct slice text) {
  struct s3_payload *p = &op->payload;
  if (checksum_decode(p->sum_kind, text, p->sum) == 0) return S3E_NONE;
  snprintf(p->words, sizeof p->words, "Value for " CHECKSUM_PREFIX "%s is invalid.",
           checksum_name(p->sum_kind));
  return s3_refuse_words(op, has_base64_letters(text) ? S3E_BAD_DIGEST : S3E_INVALID_REQUEST,
                         p->words);
}

bool s3_checksum_is_unknown(struct slice name) {
  static const char *const others[] = {"algorithm", "type", "mode"};
  size_t skip = strlen(CHECKSUM_PREFIX);
  enum checksum_kind kind;
  if (!http_slice_starts(name, CHECKSUM_PREFIX)) return false;
  for (size_t i = 0; i < ARRAY_LEN(others); i++)
    if (http_slice_is(slice_of(name.data + skip, name.len - skip), others[i])) return false;
  return !payload_kind(name, &kind);
}

static enum s3_error payload_sum(struct s3_op *op) {
  struct s3_payload *p = &op->payload;
  unsigned count = 0;
  struct slice value = {nullptr, 0};
  for (unsigned i = 0; i < op->req->header_count; i++) {
    const struct http_header *h = &op->req->headers[i];
    enum checksum_kind kind;
    bool trailer = p->chunked && p->chunked->chunked.kind != AWS_CHUNKED_SIGNED &&
                   slice_eq(h->name, SLICE_LIT("x-amz-trailer"));
    if (s3_checksum_is_unknown(trailer ? h->value : h->name))
      return s3_refuse_words(op, S3E_INVALID_REQUEST, S3_CHECKSUM_UNKNOWN);
    if (!payload_kind(trailer ? h->value : h->name, &kind)) continue;
    p->has_sum = true;
    p->sum_in_trailer = trailer;
    p->sum_kind = kind;
    value = h->value;
    count++;
  }
  if (count > 1)
    return s3_refuse_words(op, S3E_INVALID_REQUEST,
                           "Expecting a single x-amz-checksum- header. Multiple checksum Types are "
                           "not allowed.");
  return p->has_sum && !p->sum_in_trailer ? payload_sum_value(op, value) : S3E_NONE;
}

/* A text as long as the value will be, so that the attribute's length is known from the start. */
static void payload_sum_fill(struct s3_payload *p) {
  checksum_encode(p->sum_kind, p->sum, p->sum_text);
}

/* In a CompleteMultipartUpload x-amz-checksum-* is the object's, not that of the list. */
static bool payload_sum_is_ours(const struct s3_op *op) {
  return op->req->method != HTTP_M_POST || !s3_param(op, "uploadId").data;
}

enum s3_error s3_payload_begin(struct s3_op *op) {
  struct s3_payload *p = &op->payload;
  if (op->req->method != HTTP_M_PUT && op->req->method != HTTP_M_POST && !op->req->has_body)
    return S3E_NONE;
  struct slice md5 = http_header_find(op->req, "content-md5");
  if (md5.data && base64_decode(md5, p->md5, MD5_LEN) != MD5_LEN)
    return s3_refuse_words(op, S3E_INVALID_DIGEST, nullptr);
  p->has_md5 = md5.data != nullptr;
  enum s3_error refused = payload_sha256(op);
  if (!refused && payload_sum_is_ours(op)) refused = payload_sum(op);
  if (!refused && p->has_sum) payload_sum_fill(p);
  return refused;
}

void s3_payload_free(struct s3_op *op) {
  if (!op->payload.chunked) return;
  aws_body_close(op->payload.chunked);
  free(TAKE(op->payload.chunked));
}

bool s3_payload_has_body(const struct s3_op *op) {
  return op->payload.chunked || op->req->has_body;
}

/* ---- whether it is so ---- */

static int payload_wrong(struct s3_op *op, enum s3_error e, const char *words) {
  struct s3_payload *p = &op->payload;
  p->error = e;
  if (words != p->words) snprintf(p->words, sizeof p->words, "%s", words);
  return ERR_BAD_DIGEST;
}

/* The checksum behind the body: what x-amz-trailer announced must be there, and nothing else may.
 */
static int payload_trailer(struct s3_op *op) {
  struct s3_payload *p = &op->payload;
  static const char *const words =
      "The request contained trailing data that was not well-formed or did not conform to our "
      "published schema.";
  struct slice value = {nullptr, 0};
  for (unsigned i = 0; i < p->chunked->chunked.trailer_count; i++) {
    const struct http_header *t = &p->chunked->chunked.trailers[i];
    enum checksum_kind kind;
    if (!payload_kind(t->name, &kind)) continue;
    if (!p->sum_in_trailer || kind != p->sum_kind)
      return payload_wrong(op, S3E_MALFORMED_TRAILER, words);
    value = t->value;
  }
  if (!p->sum_in_trailer) return 0;
  if (!value.data) return payload_wrong(op, S3E_MALFORMED_TRAILER, words);
  enum s3_error refused = payload_sum_value(op, value);
  if (refused) return payload_wrong(op, refused, p->words);
  payload_sum_fill(p);
  return 0;
}

static unsigned payload_sums(const struct s3_payload *p) {
  unsigned sums = p->has_sha256 ? 1u << CHECKSUM_SHA256 : 0;
  return p->has_sum ? sums | 1u << p->sum_kind : sums;
}

int s3_payload_ended(void *arg, const struct object_put_sums *sums) {
  struct s3_op *op = arg;
  struct s3_payload *p = &op->payload;
  int err = p->chunked ? payload_trailer(op) : 0;
  if (err < 0) return err;
  if (p->has_sha256 && !digest_equal(p->sha256, sums->of[CHECKSUM_SHA256], SHA256_LEN)) {
    s3_detail_hex(op, "ClientComputedContentSHA256", p->sha256, SHA256_LEN);
    s3_detail_hex(op, "S3ComputedContentSHA256", sums->of[CHECKSUM_SHA256], SHA256_LEN);
    return payload_wrong(op, S3E_CONTENT_SHA256_MISMATCH,
                         s3_error_message(S3E_CONTENT_SHA256_MISMATCH));
  }
  if (p->sum_is_default) {
    checksum_encode(p->sum_kind, sums->of[p->sum_kind], p->sum_text);
  } else if (p->has_sum &&
             !digest_equal(p->sum, sums->of[p->sum_kind], checksum_len(p->sum_kind))) {
    snprintf(p->words, sizeof p->words,
             "The %s you specified did not match the calculated checksum.",
             checksum_name(p->sum_kind));
    return payload_wrong(op, S3E_BAD_DIGEST, p->words);
  }
  return 0;
}

enum s3_error s3_payload_check(struct s3_op *op, struct slice whole) {
  struct s3_payload *p = &op->payload;
  struct object_put_sums sums = {.size = whole.len};
  unsigned kinds = payload_sums(p);
  if (p->has_md5) {
    struct digest d;
    uint8_t md5[MD5_LEN];
    if (digest_begin(&d, DIGEST_MD5) < 0) return S3E_SLOW_DOWN;
    digest_update(&d, whole.data, whole.len);
    digest_end(&d, md5);
    if (!digest_equal(md5, p->md5, MD5_LEN)) {
      s3_detail_md5(op, md5);
      return s3_refuse_words(op, S3E_BAD_DIGEST, nullptr);
    }
  }
  for (int kind = 0; kind < CHECKSUM_KINDS; kind++) {
    struct checksum c;
    if (!(kinds >> kind & 1)) continue;
    if (checksum_begin(&c, (enum checksum_kind)kind) < 0) return S3E_SLOW_DOWN;
    checksum_update(&c, whole.data, whole.len);
    checksum_end(&c, sums.of[kind]);
  }
  int err = s3_payload_ended(op, &sums);
  return err < 0 ? s3_payload_error(op, err) : S3E_NONE;
}

enum s3_error s3_payload_check_length(const struct s3_op *op, bool is_optional) {
  const uint64_t length = op->source->length;
  if (!op->req->has_length && !op->req->chunked && !is_optional) return S3E_MISSING_LENGTH;
  return length != BODY_LENGTH_UNKNOWN && length > OBJECT_BYTES_MAX ? S3E_ENTITY_TOO_LARGE
                                                                    : S3E_NONE;
}

static void payload_wanted(void *arg) {
  struct s3_op *op = arg;
  http_continue(op->req);
}

void s3_payload_put(struct s3_op *op, struct object_put_args *args) {
  struct s3_payload *p = &op->payload;
  args->body = s3_payload_has_body(op) ? op->source : nullptr;
  args->content_md5 = p->has_md5 ? p->md5 : nullptr;
  args->sums = payload_sums(p);
  args->want_body = payload_wanted;
  args->body_ended = s3_payload_ended;
}

bool s3_checksum_default_fits(unsigned attr_count, struct slice sse) {
  return attr_count + ATTRS_KEPT_FREE <= ATTR_COUNT_MAX && !s3_sse_hides_digests(sse);
}

bool s3_checksum_default_wanted(const struct s3_op *op) {
  struct slice sse = {nullptr, 0};
  for (unsigned i = 0; i < op->write.attr_count; i++)
    if (slice_eq(op->write.attrs[i].name, SLICE_LIT(S3_SSE_ATTR))) sse = op->write.attrs[i].value;
  return s3_checksum_default_fits(op->write.attr_count, sse);
}

void s3_payload_default_sum(struct s3_op *op) {
  struct s3_payload *p = &op->payload;
  if (p->has_sum || !s3_checksum_default_wanted(op)) return;
  p->has_sum = p->sum_is_default = true;
  p->sum_kind = S3_CHECKSUM_DEFAULT;
  payload_sum_fill(p);
}

bool s3_payload_attr(struct s3_op *op, struct attr *ret_attr) {
  struct s3_payload *p = &op->payload;
  if (!p->has_sum) return false;
  *ret_attr = (struct attr){slice_str(checksum_header(p->sum_kind)), slice_str(p->sum_text)};
  return true;
}

void s3_payload_answer(struct s3_op *op) {
  struct attr attr;
  if (!s3_payload_attr(op, &attr)) return;
  http_header_add_slice(op->req, attr.name, attr.value);
  http_header_add(op->req, S3_CHECKSUM_TYPE, "FULL_OBJECT");
}

enum s3_error s3_payload_error(struct s3_op *op, int err) {
  struct s3_payload *p = &op->payload;
  if (p->error) return s3_refuse_words(op, p->error, p->words);
  if (err == ERR_BAD_DIGEST && p->chunked && p->chunked->err == ERR_BAD_DIGEST)
    return s3_refuse_words(op, S3E_SIGNATURE_MISMATCH,
                           "The signature of a chunk of the body does not match.");
  return s3_op_error(op, err, false);
}

void s3_payload_refuse(struct s3_op *op, int err) {
  /* After a broken body the connection's framing is not to be trusted. */
  if (err == ERR_BODY_SHORT || err == ERR_BODY_INVALID || err == ERR_TIMEOUT)
    http_close_after(op->req);
  s3_answer_refusal(op, s3_payload_error(op, err));
}
