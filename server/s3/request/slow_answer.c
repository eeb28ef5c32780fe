/* slow_answer.c: see slow_answer.h. Only one write is pending at a time, so the outcome may wait
 * for a blank. */
#include "server/s3/request/slow_answer.h"

#include <stdlib.h>

#include "server/s3/request/answer.h"
#include "server/s3/request/error_details.h"

struct s3_slow {
  struct s3_op *op;
  struct env_timer timer;
  struct slice piece; /* of the write that goes on */
  struct byte_writer rest;
  bool begun, writing, ended;
  int err; /* of a write: the client is gone */
};

static void slow_written(void *arg, int err);

static void slow_write(struct s3_slow *s, struct slice bytes) {
  s->piece = bytes;
  s->writing = true;
  struct sink *sink = &s->op->req->sink;
  sink->ops->write(sink, &s->piece, 1, slow_written, s);
}

static void slow_end(struct s3_slow *s) {
  struct s3_op *op = s->op;
  int err = s->err;
  op->slow = nullptr;
  byte_writer_free(&s->rest);
  free(s);
  s3_answer_done(op, err);
}

static void slow_advance(struct s3_slow *s) {
  if (s->writing || !s->ended) return;
  if (s->err < 0 || s->rest.failed || s->rest.len == 0) {
    if (s->rest.failed) s->err = ERR_SLOW_DOWN;
    slow_end(s);
    return;
  }
  struct slice all = slice_of(s->rest.data, s->rest.len);
  s->rest.len = 0; /* once; the bytes stay where they are */
  slow_write(s, all);
}

static void slow_written(void *arg, int err) {
  struct s3_slow *s = arg;
  s->writing = false;
  if (err < 0) s->err = err;
  if (s->ended)
    slow_advance(s);
  else if (s->err == 0)
    env_timer_start(s->op->s3->objects->env, &s->timer, S3_SLOW_EVERY_MS);
}

static struct slice slow_prolog(void) {
  return SLICE_LIT("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n");
}

static void slow_timer(struct env_timer *t) {
  struct s3_slow *s = container_of(t, struct s3_slow, timer);
  if (s->ended || s->writing) return;
  if (s->begun) {
    slow_write(s, SLICE_LIT(" "));
    return;
  }
  s->begun = true;
  http_header_add(s->op->req, "Content-Type", "application/xml");
  http_begin(s->op->req, 200, BODY_LENGTH_UNKNOWN);
  slow_write(s, slow_prolog());
}

bool s3_slow_begin(struct s3_op *op, unsigned delay_ms) {
  struct s3_slow *s = calloc(1, sizeof *s);
  if (!s) return false;
  s->op = op;
  s->timer.fire = slow_timer;
  op->slow = s;
  env_timer_start(op->s3->objects->env, &s->timer, delay_ms);
  return true;
}

/* True where the answer has not begun: it is an ordinary one. */
static bool slow_is_ordinary(struct s3_op *op) {
  struct s3_slow *s = op->slow;
  if (!s) return true;
  env_timer_stop(op->s3->objects->env, &s->timer);
  s->ended = true;
  if (s->begun) return false;
  op->slow = nullptr;
  free(s);
  return true;
}

void s3_slow_xml(struct s3_op *op, struct byte_writer *w) {
  if (slow_is_ordinary(op)) {
    s3_answer_xml(op, w);
    return;
  }
  struct s3_slow *s = op->slow;
  struct slice prolog = slow_prolog();
  s->rest.max = S3_ANSWER_BYTES_MAX;
  s->rest.failed = w->failed;
  if (!w->failed) put_bytes(&s->rest, slice_of(w->data + prolog.len, w->len - prolog.len));
  byte_writer_free(w);
  slow_advance(s);
}

void s3_slow_error(struct s3_op *op, enum s3_error e, const char *words) {
  if (!words) words = s3_error_message(e);
  if (slow_is_ordinary(op)) {
    s3_answer_error_words(op, e, words);
    return;
  }
  struct byte_writer w = {.max = S3_ANSWER_BYTES_MAX};
  op->log.error_code = s3_error_code(e);
  s3_error_body(&w, s3_error_code(e), words, op->req->path, op->req->id, s3_details_finish(op, e));
  s3_slow_xml(op, &w);
}
