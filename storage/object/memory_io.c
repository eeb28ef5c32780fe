/* memory_io.c: see memory_io.h. */
#include "storage/object/memory_io.h"

#include <assert.h>
#include <errno.h>

#include "config/base/err.h"

static void body_fire(struct env_timer *t) {
  struct memory_body *m = container_of(t, struct memory_body, later);
  body_cb cb = TAKE(m->cb);
  cb(m->arg, m->err, m->err < 0 ? 0 : m->n);
}

static void body_read(struct body *b, uint8_t *dst, size_t len, body_cb cb, void *arg) {
  struct memory_body *m = container_of(b, struct memory_body, body);
  assert(!m->cb);
  m->n = MIN(len, m->bytes.len - m->at);
  if (m->n) memcpy(dst, m->bytes.data + m->at, m->n);
  m->at += m->n;
  m->err = 0;
  m->cb = cb;
  m->arg = arg;
  env_timer_start(m->env, &m->later, 0);
}

static void body_cancel(struct body *b) {
  struct memory_body *m = container_of(b, struct memory_body, body);
  if (m->cb) m->err = ERR_CANCELLED;
}

static const struct body_ops body_ops = {body_read, body_cancel};

void memory_body_init(struct memory_body *m, struct env *env, struct slice bytes) {
  *m = (struct memory_body){.body = {.ops = &body_ops, .length = bytes.len},
                            .env = env,
                            .later = {.fire = body_fire},
                            .bytes = bytes};
}

static void sink_fire(struct env_timer *t) {
  struct memory_sink *m = container_of(t, struct memory_sink, later);
  sink_cb cb = TAKE(m->cb);
  cb(m->arg, m->bytes.failed ? -ENOMEM : 0);
}

static void sink_write(struct sink *s, const struct slice *slices, unsigned count, sink_cb cb,
                       void *arg) {
  struct memory_sink *m = container_of(s, struct memory_sink, sink);
  assert(!m->cb);
  for (unsigned i = 0; i < count; i++) put_bytes(&m->bytes, slices[i]);
  m->cb = cb;
  m->arg = arg;
  env_timer_start(m->env, &m->later, 0);
}

static const struct sink_ops sink_ops = {sink_write};

void memory_sink_init(struct memory_sink *m, struct env *env, size_t max) {
  *m = (struct memory_sink){
      .sink = {&sink_ops}, .bytes = {.max = max}, .env = env, .later = {.fire = sink_fire}};
}
