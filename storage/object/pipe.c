/* pipe.c: see pipe.h. */
#include "storage/object/pipe.h"

#include "config/base/err.h"

static void pipe_kick(struct pipe *p) {
  env_timer_start(p->env, &p->pump, 0);
}

static void pipe_move(struct pipe *p) {
  uint64_t now = env_now_ms(p->env);
  if (p->write.due_ms > now) {
    env_timer_start(p->env, &p->pump, p->write.due_ms - now);
    return;
  }
  while (p->write.count > 0 && p->read.got < p->read.want) {
    struct slice s = p->write.slices[0];
    size_t n = MIN(s.len - p->write.at, p->read.want - p->read.got);
    memcpy(p->read.dst + p->read.got, s.data + p->write.at, n);
    p->read.got += n;
    p->write.at += n;
    if (p->write.at < s.len) continue;
    p->write.slices++;
    p->write.count--;
    p->write.at = 0;
  }
}

static bool pipe_was_read(struct pipe *p, int err) {
  body_cb cb = TAKE(p->read.cb);
  cb(p->read.arg, err, err < 0 ? 0 : p->read.got);
  return true;
}

/* Runs one callback that is due. Returns false if none is. */
static bool pipe_step(struct pipe *p) {
  if (p->read.cb && p->read.cancelled) return pipe_was_read(p, ERR_CANCELLED);
  if (p->read.cb && p->write.cb) pipe_move(p);
  if (p->write.cb && (p->write.count == 0 || p->read.ended)) {
    sink_cb cb = TAKE(p->write.cb);
    cb(p->write.arg, p->write.count == 0 ? 0 : ERR_CANCELLED);
    return true;
  }
  bool full = p->read.got == p->read.want;
  return p->read.cb && (full || p->write.ended) && pipe_was_read(p, full ? 0 : p->write.err);
}

static void pipe_pump(struct env_timer *t) {
  struct pipe *p = container_of(t, struct pipe, pump);
  while (pipe_step(p)) continue;
  if (!p->read.ended || !p->write.ended) return;
  env_timer_stop(p->env, &p->pump);
  p->ops->closed(p);
}

static void pipe_write(struct sink *sink, const struct slice *slices, unsigned count, sink_cb cb,
                       void *arg) {
  struct pipe *p = container_of(sink, struct pipe, sink);
  uint64_t bytes = 0;
  for (unsigned i = 0; i < count; i++) bytes += slices[i].len;
  p->write = (typeof(p->write)){.cb = cb, .arg = arg, .slices = slices, .count = count};
  if (p->ops->pause_ms) p->write.due_ms = env_now_ms(p->env) + p->ops->pause_ms(p, bytes);
  pipe_kick(p);
}

static void pipe_read(struct body *b, uint8_t *dst, size_t len, body_cb cb, void *arg) {
  struct pipe *p = container_of(b, struct pipe, body);
  p->read = (typeof(p->read)){.cb = cb, .arg = arg, .want = len};
  p->read.dst = dst;
  if (!p->opened && !p->write.ended) {
    p->opened = true;
    p->ops->open(p);
  }
  pipe_kick(p);
}

static void pipe_cancel(struct body *b) {
  struct pipe *p = container_of(b, struct pipe, body);
  if (!p->read.cb) return;
  p->read.cancelled = true;
  pipe_kick(p);
}

void pipe_init(struct pipe *p, struct env *env, const struct pipe_ops *ops) {
  static const struct body_ops body_ops = {.read = pipe_read, .cancel = pipe_cancel};
  static const struct sink_ops sink_ops = {.write = pipe_write};
  *p = (struct pipe){
      .body.ops = &body_ops, .sink.ops = &sink_ops, .ops = ops, .env = env, .pump.fire = pipe_pump};
}

void pipe_writer_ended(struct pipe *p, int err) {
  p->write.ended = true;
  p->write.err = err;
  pipe_kick(p);
}

void pipe_reader_ended(struct pipe *p) {
  p->read.ended = true;
  pipe_kick(p);
}
