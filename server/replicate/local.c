/* local.c: see local.h. */
#include "server/replicate/local.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "server/copy/remote/transport.h"
#include "server/http/inner.h"
#include "server/s3/dispatch.h"

#define PATIENCE_MS 5000

struct local {
  struct remote remote;
  struct s3 *s3;
  struct s3_identity *root;
};

/* One attempt. The handler's calls record, and attempt_advance passes the answer on. */
struct attempt {
  struct http_inner inner;
  struct remote_call *call;
  struct env *env;
  struct env_timer turn;
  bool head_given, cancelled, ended;
  int err;
  struct slice left[SINK_SLICES_MAX]; /* of the answer, which the call has not taken yet */
  unsigned next, count;
  sink_cb written; /* of the handler's pending write */
  void *written_arg;
};

static void head_give(struct attempt *a) {
  const struct byte_writer *out = &a->inner.req->out;
  char length[24];
  a->head_given = true;
  remote_got_status(a->call, a->inner.status);
  for (size_t at = 0, end = 0; end < out->len; end++) {
    if (out->data[end] != '\r') continue;
    const uint8_t *line = out->data + at, *colon = memchr(line, ':', end - at);
    if (colon)
      remote_got_header(a->call, slice_of(line, (size_t)(colon - line)),
                        slice_of(colon + 1, (size_t)(out->data + end - colon - 1)));
    at = end + 2;
  }
  if (a->inner.length == BODY_LENGTH_UNKNOWN) return;
  snprintf(length, sizeof length, "%llu", (unsigned long long)a->inner.length);
  remote_got_header(a->call, SLICE_LIT("content-length"), slice_str(length));
}

/* Returns whether the call has taken all. */
static bool bytes_give(struct attempt *a) {
  for (; a->next < a->count; a->next++) {
    struct slice *s = &a->left[a->next];
    const size_t taken = s->len ? remote_got_bytes(a->call, *s) : 0;
    if (taken == s->len) continue;
    *s = slice_of(s->data + taken, s->len - taken);
    return false;
  }
  return true;
}

static void attempt_advance(struct env_timer *turn) {
  struct attempt *a = container_of(turn, struct attempt, turn);
  const bool broken = a->cancelled || a->err < 0;
  if (!a->written && !a->ended) return;
  if (!broken && !a->head_given) head_give(a);
  if (!broken && !bytes_give(a)) return;
  if (a->written) {
    TAKE(a->written)(a->written_arg, broken ? ERR_CLIENT_GONE : 0);
    return;
  }
  a->call->transport = NULL;
  remote_got_end(a->call, a->cancelled ? ERR_CANCELLED : a->err, NULL);
  env_timer_stop(a->env, &a->turn);
  http_inner_close(&a->inner);
  free(a);
}

static void inner_write(struct http_inner *inner, const struct slice *slices, unsigned count,
                        sink_cb cb, void *arg) {
  struct attempt *a = container_of(inner, struct attempt, inner);
  memcpy(a->left, slices, count * sizeof *slices);
  a->next = 0;
  a->count = count;
  a->written = cb;
  a->written_arg = arg;
  env_timer_start(a->env, &a->turn, 0);
}

static void inner_ended(struct http_inner *inner, int err) {
  struct attempt *a = container_of(inner, struct attempt, inner);
  a->ended = true;
  a->err = err < 0 ? ERR_PEER_DOWN : 0;
  a->left[0] = slice_of(inner->body.data, inner->body.len);
  a->next = 0;
  a->count = inner->req->method == HTTP_M_GET;
  env_timer_start(a->env, &a->turn, 0);
}

static int attempt_open(struct attempt *a) {
  _cleanup_(byte_writer_free) struct byte_writer target = {.max = HTTP_TARGET_BYTES_MAX};
  const struct remote_call *call = a->call;
  remote_call_target(call, true, &target);
  if (target.failed) return -ENOMEM;
  int err = http_inner_open_own(&a->inner, call->method == REMOTE_HEAD,
                                slice_of(target.data, target.len), env_now_ms(a->env));
  if (err < 0) return err;
  struct http_request *req = a->inner.req;
  struct slice lines = slice_of(call->headers.data, call->headers.len);
  struct http_header h;
  while (req->header_count < HTTP_HEADERS_MAX && remote_headers_next(&lines, &h.name, &h.value))
    req->headers[req->header_count++] = h;
  return 0;
}

static void local_start(struct remote *remote, struct remote_call *call) {
  struct local *l = container_of(remote, struct local, remote);
  struct attempt *a = calloc(1, sizeof *a);
  if (a) {
    a->inner = (struct http_inner){.write = inner_write, .ended = inner_ended};
    a->call = call;
    a->env = l->s3->objects->env;
    a->turn.fire = attempt_advance;
  }
  if (!a || attempt_open(a) < 0) {
    free(a);
    remote_got_end(call, -ECONNREFUSED, "out of memory");
    return;
  }
  call->transport = a;
  s3_handle_as(l->s3, a->inner.req, l->root);
}

static void local_resume(struct remote *remote, struct remote_call *call) {
  struct attempt *a = call->transport;
  if (a) env_timer_start(a->env, &a->turn, 0);
}

static void local_cancel(struct remote *remote, struct remote_call *call) {
  struct attempt *a = call->transport;
  if (!a || a->cancelled) return;
  a->cancelled = true;
  http_inner_cancel(&a->inner);
  env_timer_start(a->env, &a->turn, 0);
}

static void local_close(struct remote *remote) {
  struct local *l = container_of(remote, struct local, remote);
  s3_identity_unref(l->root);
  free(l);
}

int replicate_local_open(struct env_uv *env, struct s3 *s3, struct remote **ret_remote) {
  static const struct remote_ops ops = {local_start, local_resume, local_cancel, local_close};
  struct local *l = calloc(1, sizeof *l);
  if (l) l->root = s3_identity_unchecked();
  if (!l || !l->root) {
    free(l);
    return -ENOMEM;
  }
  l->remote = (struct remote){.ops = &ops, .env = env_uv_env(env), .patience_ms = PATIENCE_MS};
  l->s3 = s3;
  *ret_remote = &l->remote;
  return 0;
}
