/* answer.c: how a request ends: the answer or the error document, and the op is freed. */
#include "server/s3/request/answer.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "server/s3/request/error_details.h"
#include "server/s3/request/outcome.h"
#include "storage/object/quorum/latch.h"

static void op_free(struct s3_op *op) {
  STAT_ADD(op->s3->running, -1);
  s3_settings_unref(op->settings);
  s3_settings_unref(op->log.source.settings);
  byte_writer_free(&op->body);
  byte_writer_free(&op->details);
  byte_writer_free(&op->authorize.stored_tags);
  op->s3->body_bytes -= op->whole_body.buf_len;
  free(op->whole_body.buf);
  s3_payload_free(op);
  s3_identity_unref(op->identity);
  free(op->auth.hoisted);
  free(op->auth.unnamed_bytes);
  explicit_bzero(&op->auth, sizeof op->auth); /* a password, or a key made of one */
  explicit_bzero(&op->sse, sizeof op->sse);
  key_write_end(&op->write.key_write);
  free(op->log.reason);
  latch_free(op->latch);
  free(op->state);
  free(op);
}

/* The tickets go back before the answer leaves, because the client's next request may reach another
 * loop at once. */
static void op_detach(struct s3_op *op) {
  op->req->gone = nullptr;
  op->req->user = nullptr;
  throttle_leave(&op->address_ticket);
  throttle_leave(&op->user_ticket);
}

static void op_count(struct s3_op *op, int status) {
  if (status >= 500)
    STAT_ADD(op->s3->stats.errors_5xx, 1);
  else if (status >= 400)
    STAT_ADD(op->s3->stats.errors_4xx, 1);
}

static void op_report(struct s3_op *op, int status, uint64_t body_bytes, const char *words) {
  struct s3_outcome o = {op->s3, op->req, op, status, body_bytes, op->log.error_code, words};
  if (op->s3->ended) op->s3->ended(&o);
}

static void op_respond(struct s3_op *op, int status, struct slice body, const char *words) {
  struct http_request *req = op->req;
  op_count(op, status);
  op_report(op, status, body.len, words);
  op_detach(op);
  http_respond(req, status, body);
  op_free(op);
}

void s3_answer(struct s3_op *op, int status, struct slice body) {
  op_respond(op, status, body, nullptr);
}

void s3_answer_xml(struct s3_op *op, struct byte_writer *w) {
  if (w->failed) {
    byte_writer_free(w);
    s3_answer_error(op, S3E_SLOW_DOWN);
    return;
  }
  http_header_add(op->req, "Content-Type", "application/xml");
  s3_answer(op, 200, slice_of(w->data, w->len));
  byte_writer_free(w);
}

void s3_date_header(struct s3_op *op, const char *name, uint64_t wall_ms) {
  char date[30];
  http_date_format(wall_ms, date);
  http_header_add(op->req, name, date);
}

void s3_op_note_reason(struct s3_op *op, const char *reason) {
  free(op->log.reason);
  op->log.reason = strdup(reason);
}

void s3_answer_error_words(struct s3_op *op, enum s3_error e, const char *words) {
  if (!words) words = s3_error_message(e);
  if (e == S3E_NO_SUCH_KEY && op->authorize.hide_missing) {
    e = S3E_ACCESS_DENIED;
    words = s3_error_message(e);
    s3_op_note_reason(op, "the object does not exist, and the caller may not do s3:ListBucket");
  }
  const bool copies = op->import.records || op->import.at_ms ||
                      http_header_find(op->req, "x-kofn-import-list").data;
  if (e == S3E_NO_SUCH_VERSION && !copies &&
      (s3_version_is_odd(s3_param(op, "versionId")) || s3_version_is_odd(op->log.source.version))) {
    e = S3E_INVALID_ARGUMENT;
    words = "Invalid version id specified.";
  }
  if (e != S3E_ACCESS_DENIED && e != S3E_INVALID_ACCESS_KEY) free(TAKE(op->log.reason));
  if (op->auth.for_sts && (e == S3E_INVALID_ACCESS_KEY || e == S3E_INVALID_TOKEN))
    e = S3E_STS_UNKNOWN_KEY;
  struct byte_writer w = {.max = S3_ANSWER_BYTES_MAX};
  int status = s3_error_status(e);
  op->log.error_code = s3_error_code(e);
  const struct slice more = s3_details_finish(op, e);
  if (op->auth.for_sts)
    s3_error_body_of_sts(&w, e, words, op->req->id);
  else
    s3_error_body(&w, s3_error_code(e), words, op->req->path, op->req->id, more);
  if (status != 304) http_header_add(op->req, "Content-Type", "application/xml");
  if (status == 503) http_header_add(op->req, "Retry-After", "1");
  op_respond(op, status, w.failed ? (struct slice){nullptr, 0} : slice_of(w.data, w.len), words);
  byte_writer_free(&w);
}

void s3_answer_error(struct s3_op *op, enum s3_error e) {
  s3_answer_error_words(op, e, nullptr);
}

bool s3_answer_failed(struct s3_op *op, int err, bool for_bucket) {
  if (err < 0) s3_answer_error(op, s3_op_error(op, err, for_bucket));
  return err < 0;
}

void *s3_op_state_new(struct s3_op *op, size_t size) {
  void *state = op->state = calloc(1, size);
  if (!state) s3_answer_error(op, S3E_SLOW_DOWN);
  return state;
}

void s3_answer_unread(struct s3_op *op, enum s3_error e, struct slice undecided) {
  char words[KEY_BYTES_MAX + 256];
  if (undecided.len == 0) {
    s3_answer_error(op, e);
    return;
  }
  snprintf(
      words, sizeof words,
      "The key \"%.*s\" was being written, and its drives cannot tell yet whether that write took "
      "effect. Try again; if one of them is offline, the key becomes available when it returns.",
      (int)undecided.len, (const char *)undecided.data);
  s3_detail(op, "Key", undecided);
  s3_answer_error_words(op, e, words);
}

void s3_answer_refusal(struct s3_op *op, enum s3_error refused) {
  s3_answer_error_words(op, refused, op->refusal);
}

enum s3_error s3_refuse(struct s3_op *op, enum s3_error e, const char *format, ...) {
  va_list args;
  va_start(args, format);
  vsnprintf(op->refusal_text, sizeof op->refusal_text, format, args);
  va_end(args);
  op->refusal = op->refusal_text;
  return e;
}

void s3_answer_done(struct s3_op *op, int err) {
  struct http_request *req = op->req;
  if (err < 0 && !op->log.error_code) op->log.error_code = "IncompleteAnswer";
  if (err < 0) op->log.cause = err;
  struct http_facts sent = http_facts_of(req);
  op_report(op, sent.status, sent.body_bytes, nullptr);
  op_detach(op);
  if (err < 0)
    http_reset(req);
  else
    http_end(req);
  op_free(op);
}

void s3_answer_not_offered(struct s3_op *op) {
  char words[128];
  snprintf(words, sizeof words, "The operation %s is not offered by this server.", op->route->name);
  s3_answer_error_words(op, S3E_NOT_IMPLEMENTED, words);
}
