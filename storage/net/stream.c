/* stream.c: connects, writes to and closes a stream. stream_rx.c is the reading half. */
#include "storage/net/stream.h"

#include <assert.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "config/base/err.h"
#include "config/base/fd_limit.h"
#include "storage/drive/store/span.h"
#include "storage/loop/pacing.h"
#include "storage/net/stream_rx.h"
#include "storage/net/stream_tls.h"

#define FLUSH_IOVECS_MAX 64 /* of one system call */

/* A small frame on its way. */
struct post {
  struct stream_tx tx;
  uint8_t *bytes;
};

void stream_txs_done(struct list *txs, int err) {
  for (struct list *l; (l = list_pop_front(txs));) {
    struct stream_tx *tx = container_of(l, struct stream_tx, link);
    tx->done(tx, err);
  }
}

static void handle_closed(uv_handle_t *handle) {
  struct stream *s = handle->data;
  if (--s->handles > 0) return;
  /* libuv completes every write that it accepted before it reports the handle as closed. */
  list_splice_back(&s->unsent, &s->outbox);
  stream_txs_done(&s->unsent, ERR_PEER_DOWN);
  s->ops->closed(s);
  handshake_close(&s->hs);
  psk_tls_free(s->tls);
  free(s->meta);
  free(s);
}

static void close_handles(struct stream *s, bool reset) {
  if (s->closing) return;
  s->closing = true;
  runs_release(&s->hs.claim, handshake_now_ms());
  s->state = STREAM_ENDED;
  stream_bulk_drop(s);
  uv_close((uv_handle_t *)&s->timer, handle_closed);
  uv_close((uv_handle_t *)&s->flush, handle_closed);
  if (!reset || uv_tcp_close_reset(&s->tcp, handle_closed) != 0) {
    if (!uv_is_closing((uv_handle_t *)&s->tcp)) uv_close((uv_handle_t *)&s->tcp, handle_closed);
  }
}

bool stream_backs_off(const struct stream *s) {
  struct tcp_info info;
  socklen_t len = sizeof info;
  uv_os_fd_t fd;
  return uv_fileno((const uv_handle_t *)&s->tcp, &fd) == 0 &&
         getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) == 0 && info.tcpi_backoff > 1;
}

void stream_reset(struct stream *s) {
  close_handles(s, true);
}

void stream_fail(struct stream *s, enum stream_end end, int err, const char *why) {
  if (s->state == STREAM_ENDED) {
    close_handles(s, false);
    return;
  }
  s->end = end;
  s->err = err;
  if (why != s->why) snprintf(s->why, sizeof s->why, "%s", why);
  close_handles(s, end != STREAM_REFUSED_US && end != STREAM_HANDED_OVER);
  s->ops->ended(s);
}

int stream_complain(struct stream *s, const char *fmt, ...) {
  va_list args;
  va_start(args, fmt);
  vsnprintf(s->why, sizeof s->why, fmt, args);
  va_end(args);
  return ERR_PROTOCOL;
}

static void timer_fired(uv_timer_t *timer) {
  struct stream *s = timer->data;
  if (s->state == STREAM_CONNECTING)
    stream_fail(s, STREAM_GONE, ERR_TIMEOUT, "no connection within the deadline");
  else if (s->state == STREAM_SHAKING)
    stream_fail(s, STREAM_GONE, ERR_TIMEOUT, "the handshake was not finished in time");
  else
    close_handles(s, true); /* the peer did not read the BYE in time */
}

static void retry_fired(uv_timer_t *timer) {
  uv_timer_start(timer, timer_fired, STREAM_HANDSHAKE_MS, 0);
  stream_rx_retry(timer->data);
}

void stream_retry_later(struct stream *s) {
  uv_timer_start(&s->timer, retry_fired, RUN_RETRY_MS, 0);
}

int stream_new(uv_loop_t *loop, const struct stream_ops *ops, void *owner,
               struct hello_policy *policy, const struct cluster_map *map, enum hello_role role,
               int expect_host, struct stream **ret_stream) {
  uint8_t challenge[HELLO_CHALLENGE_BYTES];
  int err = uv_random(nullptr, nullptr, challenge, sizeof challenge, 0, nullptr);
  if (err < 0) return err;
  struct stream *s = calloc(1, sizeof *s);
  if (!s) return -ENOMEM;
  err = handshake_open(&s->hs, policy, map, role, expect_host, challenge);
  if (err == 0) err = uv_tcp_init(loop, &s->tcp);
  if (err < 0) {
    handshake_close(&s->hs);
    free(s);
    return err;
  }
  uv_timer_init(loop, &s->timer);
  uv_prepare_init(loop, &s->flush);
  s->ops = ops;
  s->hs.claim.address = s->from;
  s->owner = owner;
  s->loop = loop;
  s->handles = 3;
  s->tcp.data = s->timer.data = s->flush.data = s;
  s->last_rx_ms = uv_now(loop);
  list_init(&s->outbox);
  list_init(&s->unsent);
  uv_timer_start(&s->timer, timer_fired, STREAM_HANDSHAKE_MS, 0);
  *ret_stream = s;
  return 0;
}

static void note_address(struct stream *s) {
  struct sockaddr_storage name;
  int len = sizeof name;
  snprintf(s->from, sizeof s->from, "an unknown address");
  if (uv_tcp_getpeername(&s->tcp, (struct sockaddr *)&name, &len) == 0)
    uv_ip_name((struct sockaddr *)&name, s->from, sizeof s->from);
}

/* Sends HELLO and starts reading on an established connection. */
static int stream_start(struct stream *s) {
  note_address(s);
  int err = uv_tcp_nodelay(&s->tcp, 1);
  if (err == 0 && stream_tls_wanted(s)) err = handshake_want_tls(&s->hs);
  if (err < 0) return err;
  s->state = STREAM_SHAKING;
  s->last_rx_ms = uv_now(s->loop);
  err = stream_post_meta(s, FRAME_HELLO, 0, slice_of(s->hs.ours.data, s->hs.ours.len));
  return err < 0 ? err : stream_rx_start(s);
}

static void connected(uv_connect_t *req, int status) {
  struct stream *s = container_of(req, struct stream, connect);
  uv_os_fd_t fd;
  if (s->state == STREAM_ENDED) return;
  if (status == 0 && uv_fileno((uv_handle_t *)&s->tcp, &fd) == 0) pacing_choose(fd, PACING_NEAR_US);
  if (status == 0) status = stream_start(s);
  if (status < 0) stream_fail(s, STREAM_GONE, status, err_words(status));
}

static void failed_before(uv_timer_t *timer) {
  struct stream *s = timer->data;
  stream_fail(s, STREAM_GONE, s->err, err_words(s->err));
}

/* Ends the stream, but not inside the owner's call. */
static void fail_soon(struct stream *s, int err) {
  s->err = err;
  uv_timer_start(&s->timer, failed_before, 0, 0);
}

static int socket_open(struct stream *s, int family) {
  int fd = FD_OPEN(socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0));
  if (fd < 0) return -errno;
  pacing_prepare(fd);
  int err = uv_tcp_open(&s->tcp, fd);
  if (err < 0) close(fd);
  return err;
}

void stream_connect(struct stream *s, const struct sockaddr *address) {
  int err = socket_open(s, address->sa_family);
  if (err == 0) err = uv_tcp_connect(&s->connect, &s->tcp, address, connected);
  if (err < 0) fail_soon(s, fd_limit_note(err, "connect to another host"));
}

int stream_accept(struct stream *s, int fd) {
  int err = uv_tcp_open(&s->tcp, fd);
  if (err == 0) return stream_start(s);
  close(fd);
  return err;
}

static void write_done(uv_write_t *req, int status) {
  struct stream_tx *tx = container_of(req, struct stream_tx, req);
  tx->done(tx, status);
}

static struct stream_tx *outbox_first(struct stream *s) {
  return list_empty(&s->outbox) ? nullptr : container_of(s->outbox.next, struct stream_tx, link);
}

static void outbox_take(struct stream *s, struct stream_tx *tx) {
  list_remove(&tx->link);
  s->outbox_bytes -= tx->bytes;
}

void stream_tx_trim(struct stream_tx *tx, size_t done) {
  unsigned skip = 0;
  while (skip < tx->buf_count && done >= tx->bufs[skip].len) done -= tx->bufs[skip++].len;
  tx->buf_count -= skip;
  memmove(tx->bufs, tx->bufs + skip, tx->buf_count * sizeof tx->bufs[0]);
  if (done) {
    tx->bufs[0].base += done;
    tx->bufs[0].len -= done;
  }
}

/* What the kernel does not take at once goes through libuv, which waits for it to be writable. */
static void outbox_hand_over(struct stream *s) {
  for (struct stream_tx *tx; (tx = outbox_first(s));) {
    outbox_take(s, tx);
    int err = uv_write(&tx->req, (uv_stream_t *)&s->tcp, tx->bufs, tx->buf_count, write_done);
    if (err == 0) continue;
    /* Its `done` waits for the close, which begins now. */
    list_push_back(&s->unsent, &tx->link);
    if (s->state != STREAM_ENDED) fail_soon(s, err);
  }
}

/* Sends the first queued writes in one system call. Returns false if libuv must send the rest. */
static bool outbox_write(struct stream *s, struct list *written) {
  uv_buf_t bufs[FLUSH_IOVECS_MAX] = {{0}};
  unsigned count = 0;
  list_foreach(l, &s->outbox) {
    const struct stream_tx *tx = container_of(l, struct stream_tx, link);
    if (count + tx->buf_count > FLUSH_IOVECS_MAX) break;
    memcpy(bufs + count, tx->bufs, tx->buf_count * sizeof bufs[0]);
    count += tx->buf_count;
  }
  int n = s->outbox_bytes ? uv_try_write((uv_stream_t *)&s->tcp, bufs, count) : 0;
  size_t left = n > 0 ? (size_t)n : 0; /* uv_write will report any error again */
  struct stream_tx *tx;
  while (count > 0 && (tx = outbox_first(s)) && left >= tx->bytes) {
    left -= tx->bytes;
    count -= tx->buf_count;
    outbox_take(s, tx);
    list_push_back(written, &tx->link);
  }
  if (count == 0) return true;
  stream_tx_trim(outbox_first(s), left);
  outbox_hand_over(s);
  return false;
}

/* Sends all writes of this turn together, before the loop polls. uv_write would cost a system call
 * and an epoll_ctl for each. */
static void outbox_flush(uv_prepare_t *prepare) {
  struct stream *s = prepare->data;
  struct list written;
  list_init(&written);
  uv_prepare_stop(prepare);
  if (s->tls) {
    stream_tls_flush(s);
    return;
  }
  while (!list_empty(&s->outbox) && !s->closing) {
    bool more = outbox_write(s, &written);
    stream_txs_done(&written, 0);
    if (!more) break;
  }
}

void stream_write(struct stream *s, struct stream_tx *tx, const uv_buf_t *bufs, unsigned count) {
  assert(count > 0 && count <= STREAM_IOVECS_MAX);
  if (s->state == STREAM_ENDED) { /* its `done` waits for the close, which is to come */
    list_push_back(&s->unsent, &tx->link);
    return;
  }
  memcpy(tx->bufs, bufs, count * sizeof bufs[0]);
  tx->buf_count = count;
  tx->bytes = 0;
  for (unsigned i = 0; i < count; i++) tx->bytes += bufs[i].len;
  if (list_empty(&s->outbox)) uv_prepare_start(&s->flush, outbox_flush);
  list_push_back(&s->outbox, &tx->link);
  s->outbox_bytes += tx->bytes;
  s->tx_bytes += tx->bytes;
}

bool stream_write_span(struct stream *s, struct stream_tx *tx, struct slice head,
                       struct span_bulk *bulk) {
  uv_os_fd_t fd;
  if (s->state != STREAM_OPEN || s->tls || !list_empty(&s->unsent)) return false;
  if (uv_stream_get_write_queue_size((uv_stream_t *)&s->tcp) > 0) return false;
  if (uv_fileno((uv_handle_t *)&s->tcp, &fd) < 0) return false;
  size_t sent = span_send(bulk, fd, head);
  if (sent == 0) return false;
  s->tx_bytes += sent;
  size_t of_head = MIN(sent, head.len), of_bulk = sent - of_head;
  const uv_buf_t rest[] = {
      uv_buf_init((char *)head.data + of_head, (unsigned)(head.len - of_head)),
      uv_buf_init((char *)bulk->copy + of_bulk, (unsigned)(bulk->len - of_bulk))};
  unsigned skip = of_head == head.len;
  stream_write(s, tx, rest + skip, ARRAY_LEN(rest) - skip);
  list_remove(&tx->link);
  list_push_front(&s->outbox, &tx->link);
  if (tx->bytes > 0) outbox_hand_over(s); /* No other frame may come between the two parts. */
  return true;
}

static void post_done(struct stream_tx *tx, int err) {
  (void)err; /* a lost connection is found by reading */
  struct post *post = container_of(tx, struct post, tx);
  free(post->bytes);
  free(post);
}

int stream_post(struct stream *s, struct byte_writer *w, uint8_t type, uint32_t stream) {
  const int err = frame_end(w, type, stream, 0);
  struct post *post = err < 0 ? nullptr : malloc(sizeof *post);
  if (!post) {
    byte_writer_free(w);
    if (err == 0 && s->state != STREAM_ENDED) fail_soon(s, -ENOMEM);
    return err;
  }
  *post = (struct post){.tx = {.done = post_done}, .bytes = w->data};
  uv_buf_t buf = uv_buf_init((char *)w->data, (unsigned)w->len);
  *w = (struct byte_writer){0};
  stream_write(s, &post->tx, &buf, 1);
  return 0;
}

int stream_post_meta(struct stream *s, uint8_t type, uint32_t stream, struct slice meta) {
  struct byte_writer w = {0};
  frame_begin(&w, type);
  put_bytes(&w, meta);
  return stream_post(s, &w, type, stream);
}

static void shut(uv_shutdown_t *req, int status) {
  (void)req;
  (void)status; /* the peer's EOF or the linger timer closes the stream */
}

void stream_bye(struct stream *s, int err, const char *words) {
  if (s->closing || s->state == STREAM_ENDED) return;
  _cleanup_(byte_writer_free) struct byte_writer w = {0};
  frame_begin(&w, FRAME_BYE);
  hello_put_bye(&w, err, words);
  if (s->state == STREAM_CONNECTING || stream_post(s, &w, FRAME_BYE, 0) < 0) {
    close_handles(s, false);
    return;
  }
  stream_bulk_drop(s);
  if (s->tls)
    stream_tls_flush_last(s);
  else
    outbox_hand_over(s);
  s->state = STREAM_ENDED;
  if (uv_shutdown(&s->shutdown, (uv_stream_t *)&s->tcp, shut) < 0) {
    close_handles(s, false);
    return;
  }
  uv_timer_start(&s->timer, timer_fired, STREAM_LINGER_MS, 0);
  /* Discard further input. Closing with unread bytes would reset the connection and lose the
   * BYE. */
  (void)!stream_rx_start(s); /* If this fails, the linger timer closes. */
}

void stream_refuse(struct stream *s, enum stream_end end, int err) {
  s->end = end;
  s->err = err;
  stream_bye(s, err, s->why);
  s->ops->ended(s);
}

size_t stream_unsent_bytes(const struct stream *s) {
  if (s->closing) return 0;
  return s->outbox_bytes + uv_stream_get_write_queue_size((const uv_stream_t *)&s->tcp);
}
