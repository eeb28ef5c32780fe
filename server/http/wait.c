/* wait.c: lets a handler wait for its client before it takes a buffer (storage/object/body.h).
 *
 * The bytes stay in the kernel's socket buffers meanwhile. libuv reports no event without a read or
 * write, so a timer looks at the socket, less often the longer the wait has lasted.
 *
 * Counting bytes cannot find the end of a chunked body, nor the bytes that TLS has read ahead. If
 * the body may have ended, the connection therefore *gathers* it in its input. Beyond a first few
 * bytes that takes a part of the loop's GATHER_BYTES_MAX. The longer a client has been silent, the
 * more of that it may use, so that those who still send cannot delay one who awaits the answer. */
#include <assert.h>

#include "server/http/conn.h"

#define LOOK_MS_MAX 500
#define MOST_MS 50                  /* After so long, body_want.least is enough. */
#define TLS_AHEAD_BYTES (36u << 10) /* two records */
#define GATHER_BYTES_MAX (16u << 20)
#define GATHER_SILENCE_MS 8000 /* After so long, a client may use all of those. */
/* Framing takes up to one byte in FRAMING_PART, and decoders read up to FRAMING_BYTES ahead. */
#define FRAMING_PART 16
#define FRAMING_BYTES (36u << 10)

static size_t framed(size_t bytes) {
  return bytes + bytes / FRAMING_PART + FRAMING_BYTES;
}

static size_t unframed(size_t bytes) {
  bytes -= MIN(bytes, FRAMING_BYTES);
  return bytes - bytes / (FRAMING_PART + 1);
}

static void look_later(struct http_exchange *ex) {
  struct http_server *s = ex->req.conn->server;
  const uint64_t waited_ms = http_server_now(s) - ex->wait.began_ms;
  env_timer_start(s->env, &ex->wait.timer, MIN(1 + waited_ms / 2, LOOK_MS_MAX));
}

/* ---- the body ---- */

static struct tcp_unread body_unread(struct http_exchange *ex, size_t wanted) {
  struct transport *t = &ex->req.conn->transport;
  const struct tcp_unread unread = t->ops->unread(t, wanted);
  if (wanted == 1 || unread.bytes < wanted) ex->wait.holds_socket = wanted > 1;
  return unread;
}

void http_wait_release_socket(struct http_exchange *ex) {
  if (ex->wait.holds_socket && !ex->req.conn->dead) (void)body_unread(ex, 1);
}

/* Lets the input grow to `bytes`, if the loop can afford it. */
static void body_gather_more(struct http_conn *conn, size_t bytes, uint64_t silent_ms) {
  struct http_server *s = conn->server;
  bytes = MAX(bytes, conn->gather_bytes);
  const size_t total = s->gather_bytes - conn->gather_bytes + bytes;
  const size_t limit = GATHER_BYTES_MAX / 8 + GATHER_BYTES_MAX / GATHER_SILENCE_MS * silent_ms;
  if (total > MIN(limit, GATHER_BYTES_MAX)) return;
  s->gather_bytes = total;
  conn->ex->wait.input_max = conn->gather_bytes = bytes;
}

/* Returns what body_ops.await reports, or 0 to wait. */
static size_t body_look(struct http_exchange *ex) {
  struct http_conn *conn = ex->req.conn;
  struct http_wait *w = &ex->wait;
  if (conn->eof || ex->body_err < 0 || http_body_is_in_input(ex)) return BODY_ALL_ARRIVED;
  const uint64_t now = http_server_now(conn->server);
  const uint64_t left = ex->framing == HTTP_FRAMING_LENGTH ? ex->left : w->want.left;
  const size_t hidden = conn->transport.ops->tls_version(&conn->transport) ? TLS_AHEAD_BYTES : 0;
  const uint64_t countable = left - MIN(left, hidden);
  size_t wanted = framed(now - w->began_ms < MOST_MS ? w->want.most : w->want.least);
  if (countable) wanted = MIN(wanted, countable);
  const struct tcp_unread unread = body_unread(ex, wanted - MIN(wanted - 1, conn->in_len));
  const size_t arrived = conn->in_len + unread.bytes;
  const bool silent = arrived == w->arrived;
  w->arrived = arrived;
  if (!silent) conn->moved_ms = now;
  if (countable && arrived >= countable) return BODY_ALL_ARRIVED;
  if (arrived >= wanted || (silent && unread.is_all && conn->in_len >= w->input_max))
    return MAX(unframed(arrived), w->want.least);
  if (countable) return 0;
  w->input_max = MAX(w->input_max, left + HTTP_AHEAD_BYTES_MAX);
  if (silent && conn->in_len >= w->input_max)
    body_gather_more(conn, arrived + hidden, now - conn->moved_ms);
  if (conn->in_len < w->input_max) http_wait_release_socket(ex);
  http_conn_read_update(conn);
  return 0;
}

static void body_look_again(struct env_timer *t) {
  struct http_exchange *ex = container_of(t, struct http_exchange, wait.timer);
  if (!http_body_is_awaited(ex)) return;
  ex->read.got = body_look(ex);
  if (ex->read.got) {
    ex->read.done = true;
    http_conn_wake(ex->req.conn);
  } else {
    look_later(ex);
  }
}

size_t http_body_await(struct body *b, struct body_want want, body_cb cb, void *arg) {
  struct http_exchange *ex = http_exchange_of(container_of(b, struct http_request, body));
  struct http_conn *conn = ex->req.conn;
  assert(!ex->read.active);
  http_continue(&ex->req);
  if (conn->dead || !conn->transport.ops->unread) return BODY_ALL_ARRIVED;
  env_timer_stop(conn->server->env, &ex->wait.timer);
  conn->moved_ms = http_server_now(conn->server);
  ex->wait = (struct http_wait){
      .timer.fire = body_look_again, .want = want, .began_ms = conn->moved_ms, .arrived = SIZE_MAX};
  ex->read = (struct http_read){.cb = cb, .arg = arg, .active = true};
  const size_t bytes = body_look(ex);
  if (bytes == 0) {
    look_later(ex);
    return 0;
  }
  ex->read = (struct http_read){0};
  http_wait_release_socket(ex);
  return bytes;
}

/* ---- the answer ---- */

static size_t sink_look(struct http_exchange *ex) {
  struct transport *t = &ex->req.conn->transport;
  return ex->req.conn->dead || !t->ops->room ? SIZE_MAX : t->ops->room(t, ex->wait.want.least);
}

static void sink_look_again(struct env_timer *t) {
  struct http_exchange *ex = container_of(t, struct http_exchange, wait.timer);
  if (!http_sink_is_awaited(ex)) return;
  if (sink_look(ex)) {
    http_out_fail(ex, 0);
    http_conn_wake(ex->req.conn);
  } else {
    look_later(ex);
  }
}

size_t http_sink_await(struct sink *sink, size_t least, sink_cb cb, void *arg) {
  struct http_exchange *ex = http_exchange_of(container_of(sink, struct http_request, sink));
  struct http_server *s = ex->req.conn->server;
  assert(ex->begun && !ex->sink_active && !ex->read.active);
  env_timer_stop(s->env, &ex->wait.timer);
  ex->wait = (struct http_wait){
      .timer.fire = sink_look_again, .want.least = least, .began_ms = http_server_now(s)};
  const size_t bytes = sink_look(ex);
  if (bytes) return bytes;
  ex->sink_active = true;
  ex->sink_cb = cb;
  ex->sink_arg = arg;
  ex->seen_unsent = SIZE_MAX;
  look_later(ex);
  return 0;
}
