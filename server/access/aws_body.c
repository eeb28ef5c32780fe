/* aws_body.c: see aws_body.h. Callbacks record; body_step decides. */
#include "server/access/aws_body.h"

#include <assert.h>

#include "config/base/err.h"

static void body_step(struct aws_body *b);

static void body_fail(struct aws_body *b, int err) {
  if (b->err == 0) b->err = err;
}

/* ---- checking: one piece of work over what was decoded and not yet hashed ---- */

static void check_run(struct env_work *work) {
  struct aws_body *b = container_of(work, struct aws_body, work);
  struct aws_chunked *c = &b->chunked;
  int err = aws_chain_chunks(&b->chain, c, b->dst, b->checked, b->got);
  if (err == 0 && b->ended && c->kind == AWS_CHUNKED_SIGNED_TRAILER)
    err = aws_chain_trailer(&b->chain, c);
  b->checked = b->got;
  c->mark_count = 0;
  b->check_err = err;
}

static void check_done(struct env_work *work) {
  struct aws_body *b = container_of(work, struct aws_body, work);
  if (b->check_err < 0) body_fail(b, b->check_err);
  b->end_checked = b->ended;
  body_step(b);
}

static void check_start(struct aws_body *b) {
  b->work =
      (struct env_work){.run = check_run, .done = check_done, .cost_bytes = b->got - b->checked};
  env_work(b->env, &b->work);
}

static bool check_is_due(const struct aws_body *b) {
  if (!b->is_signed || b->err < 0) return false;
  return b->got > b->checked || b->chunked.mark_count > 0 || (b->ended && !b->end_checked);
}

/* ---- reading ---- */

static void body_decode(struct aws_body *b) {
  size_t n = 0;
  b->chunked.mark_base = b->got;
  int err = aws_chunked_decode(&b->chunked, &b->pending, b->dst + b->got, b->len - b->got, &n);
  b->got += n;
  if (!b->is_signed) b->chunked.mark_count = 0;
  if (err < 0) body_fail(b, err);
}

static void body_raw_done(void *arg, int err, size_t n) {
  struct aws_body *b = arg;
  if (err < 0) {
    body_fail(b, err);
  } else {
    b->raw_ended = n < b->raw_asked;
    b->pending = slice_of(b->raw_dst, n);
  }
  body_step(b);
}

static void body_raw_read(struct aws_body *b) {
  size_t room = b->len - b->got;
  bool direct = room >= AWS_BODY_AHEAD_BYTES;
  b->raw_dst = direct ? b->dst + b->got : b->ahead;
  b->raw_asked = direct ? room : AWS_BODY_AHEAD_BYTES;
  b->raw->ops->read(b->raw, b->raw_dst, b->raw_asked, body_raw_done, b);
}

static void body_step(struct aws_body *b) {
  while (b->err == 0 && b->got < b->len && !b->ended) {
    if (b->chunked.mark_count == AWS_CHUNK_MARKS_MAX) break;
    if (b->pending.len > 0) {
      body_decode(b);
    } else if (!b->raw_ended) {
      body_raw_read(b);
      return;
    } else {
      int err = aws_chunked_end(&b->chunked);
      if (err < 0) body_fail(b, err);
      b->ended = err == 0;
    }
  }
  if (check_is_due(b)) {
    check_start(b);
    return;
  }
  body_cb cb = TAKE(b->cb);
  cb(b->arg, b->err, b->err < 0 ? 0 : b->got);
}

static void body_later(struct env_timer *t) {
  body_step(container_of(t, struct aws_body, later));
}

static void body_read(struct body *body, uint8_t *dst, size_t len, body_cb cb, void *arg) {
  struct aws_body *b = container_of(body, struct aws_body, body);
  assert(!b->cb && len > 0);
  b->dst = dst;
  b->len = len;
  b->got = b->checked = 0;
  b->cb = cb;
  b->arg = arg;
  if (b->err == 0 && b->pending.len == 0 && !b->raw_ended)
    body_raw_read(b);
  else
    env_timer_start(b->env, &b->later, 0); /* never inside the call */
}

static void body_cancel(struct body *body) {
  struct aws_body *b = container_of(body, struct aws_body, body);
  if (b->cb) body_fail(b, ERR_CANCELLED);
  b->raw->ops->cancel(b->raw);
}

static size_t body_await(struct body *body, struct body_want want, body_cb cb, void *arg) {
  struct aws_body *b = container_of(body, struct aws_body, body);
  if (!b->raw->ops->await) return BODY_ALL_ARRIVED;
  want.left -= MIN(want.left, b->pending.len);
  return b->raw->ops->await(b->raw, want, cb, arg);
}

static const struct body_ops aws_body_ops = {body_read, body_cancel, body_await};

void aws_body_init(struct aws_body *b, struct env *env, struct body *raw,
                   enum aws_chunked_kind kind, uint64_t length) {
  memset(b, 0, sizeof *b);
  b->body = (struct body){.ops = &aws_body_ops, .length = length};
  b->env = env;
  b->raw = raw;
  b->later.fire = body_later;
  b->is_signed = kind != AWS_CHUNKED_TRAILER;
  aws_chunked_init(&b->chunked, kind, length);
}

void aws_body_close(struct aws_body *b) {
  assert(!b->cb);
  env_timer_stop(b->env, &b->later);
}
