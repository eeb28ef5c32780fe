/* body.c: see body.h. */
#include "server/s3/request/body.h"

#include <errno.h>
#include <stdlib.h>

#include "server/s3/dialect/behaviour.h"
#include "server/s3/dialect/lenient_xml.h"
#include "server/s3/format/schema.h"
#include "server/s3/request/answer.h"
#include "server/s3/request/op.h"

static_assert(S3_SCHEMA_WORDS_BYTES <= S3_REFUSAL_BYTES, "the op keeps the words");

/* Replaces a document that only MinIO accepts, before a policy or a handler reads it. */
static enum s3_error body_rewrite(struct s3_op *op, struct slice *body) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = S3_ANSWER_BYTES_MAX};
  struct s3_whole_body *whole = &op->whole_body;
  const char *element = "";
  const int err = s3_lenient_xml(op->route->name, *body, &w, &element);
  if (err == -ENOTSUP)
    return s3_refuse(op, S3E_NOT_IMPLEMENTED, "%s is not offered by this server.", element);
  if (err < 0) return S3E_SLOW_DOWN;
  if (w.len == 0) return S3E_NONE;
  op->s3->body_bytes = op->s3->body_bytes - whole->buf_len + w.cap;
  free(whole->buf);
  whole->buf = TAKE(w.data);
  whole->buf_len = w.cap;
  *body = slice_of(whole->buf, w.len);
  return S3E_NONE;
}

static void body_whole(struct s3_op *op, struct slice body) {
  enum s3_error refused = s3_payload_check(op, body);
  if (!refused && s3_behaviour(op->bucket.dialect)->is_lenient) refused = body_rewrite(op, &body);
  if (refused == S3E_NONE) op->whole_body.verified = body;
  if (refused == S3E_NONE) {
    refused = s3_schema_check(body, op->refusal_text);
    if (refused) op->refusal = op->refusal_text;
  }
  if (!s3_answer_if_refused(op, refused)) op->whole_body.next(op, body);
}

static void body_done(void *arg, int err, size_t n) {
  struct s3_op *op = arg;
  if (err == 0 && n >= op->whole_body.buf_len) err = ERR_BODY_LONG;
  if (err < 0) {
    http_close_after(op->req);
    s3_answer_refusal(op,
                      err == ERR_BODY_LONG ? S3E_MAX_MESSAGE_LENGTH : s3_payload_error(op, err));
    return;
  }
  body_whole(op, slice_of(op->whole_body.buf, n));
}

void s3_body_read(struct s3_op *op, size_t max_bytes,
                  void (*cb)(struct s3_op *op, struct slice body)) {
  struct body *from = op->source;
  if (op->whole_body.verified.data) {
    if (op->whole_body.verified.len > max_bytes)
      s3_answer_error(op, S3E_MAX_MESSAGE_LENGTH);
    else
      cb(op, op->whole_body.verified);
    return;
  }
  op->whole_body.next = cb;
  if (!s3_payload_has_body(op)) {
    body_whole(op, slice_of("", 0));
    return;
  }
  if (from->length != BODY_LENGTH_UNKNOWN && from->length > max_bytes) {
    s3_answer_error(op, S3E_MAX_MESSAGE_LENGTH);
    return;
  }
  /* One byte more than is allowed tells that there is more. */
  size_t len = 1 + (from->length == BODY_LENGTH_UNKNOWN ? max_bytes : (size_t)from->length);
  if (op->s3->body_bytes + len > S3_BODIES_BYTES_MAX || !(op->whole_body.buf = malloc(len))) {
    s3_answer_error(op, S3E_SLOW_DOWN);
    return;
  }
  op->whole_body.buf_len = len;
  op->s3->body_bytes += len;
  from->ops->read(from, op->whole_body.buf, len, body_done, op);
}
