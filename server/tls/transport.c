/* transport.c: see transport.h.
 *
 *   socket ready -> stream_turn: first byte | handshake | queued writes | shutdown | reads
 *
 * OpenSSL reads and writes the socket itself, because only then can it hand the keys to the kernel.
 * The TCP transport still owns the socket, but never watches it while this file does. Records are
 * encrypted as the socket takes them, so a slow client holds one record and an idle one none. */
#include "server/tls/transport.h"

#include <errno.h>
#include <openssl/err.h>

#include "config/base/list.h"
#include "config/base/log_limit.h"
#include "server/tls/pair.h"

#define RECORD_BYTES ((size_t)SSL3_RT_MAX_PLAIN_LENGTH)
#define READS_PER_TURN 64 /* then other connections have their turn */

struct queued_write {
  struct list link;
  struct transport_write *w;
  size_t left_bytes;
  uint8_t *gathered; /* a record made of several buffers; it must not move until it is sent */
  unsigned at, count;
  uv_buf_t bufs[] _counted_by_(count);
};

struct tls_stream {
  struct transport *t;
  const struct tls_transport *port;
  int fd;
  SSL *ssl; /* NULL until the first byte, so that a silent client costs little */
  uv_poll_t poll;
  uv_idle_t again; /* active while there is input that the socket will not announce */
  unsigned handles_open;
  int watched;    /* the events that `poll` waits for */
  int read_needs; /* the event that lets the handshake or the next read go on */
  int read_end;   /* UV_EOF or an error, which follows the bytes before it */
  unsigned reads_left;
  struct list writes;
  bool reading, input_waits, shutdown_owed, broken, closing, reset;
};

static void stream_turn(struct tls_stream *s, int ready);

/* ---- waiting ---- */

static void stream_fail(struct tls_stream *s) {
  s->broken = true;
  s->t->events->received(s->t, UV_ECONNRESET);
}

static void on_poll(uv_poll_t *poll, int status, int events) {
  struct tls_stream *s = poll->data;
  if (status < 0)
    stream_fail(s);
  else
    stream_turn(s, events);
}

static void on_again(uv_idle_t *idle) {
  stream_turn(idle->data, 0);
}

static void stream_watch(struct tls_stream *s) {
  if (s->closing) return;
  int events = s->t->handshaking || s->reading ? s->read_needs : 0;
  if (!s->t->handshaking && (s->shutdown_owed || !list_empty(&s->writes))) events |= UV_WRITABLE;
  if (events != s->watched) uv_poll_start(&s->poll, events, on_poll); /* 0 stops it */
  s->watched = events;
  if (s->reading && s->input_waits)
    uv_idle_start(&s->again, on_again);
  else
    uv_idle_stop(&s->again);
}

/* Returns the event that an unfinished call of OpenSSL waits for, UV_EOF, or an error. */
static int stream_needs(struct tls_stream *s, int result) {
  switch (SSL_get_error(s->ssl, result)) {
    case SSL_ERROR_WANT_READ:
      return UV_READABLE;
    case SSL_ERROR_WANT_WRITE:
      return UV_WRITABLE;
    case SSL_ERROR_ZERO_RETURN:
      return UV_EOF;
    default:
      s->broken = true;
      return UV_ECONNRESET;
  }
}

/* SSL_get_error would blame this connection for any error that the thread has left behind. */
static void errors_forget(void) {
  if (ERR_peek_error()) ERR_clear_error();
}

/* ---- writing ---- */

static struct queued_write *write_first(struct tls_stream *s) {
  return list_empty(&s->writes) ? nullptr : container_of(s->writes.next, struct queued_write, link);
}

static void write_free(struct queued_write *q) {
  list_remove(&q->link);
  free(q->gathered);
  free(q);
}

static void write_finish(struct queued_write *q, int err) {
  struct transport_write *w = q->w;
  write_free(q);
  w->done(w, err);
}

/* Returns the next `len` bytes in one piece, or NULL without memory. */
static const void *write_peek(struct queued_write *q, size_t len) {
  if (q->bufs[q->at].len >= len) return q->bufs[q->at].base;
  if (!q->gathered) q->gathered = malloc(len); /* No later record is longer. */
  for (size_t got = 0, i = q->at; q->gathered && got < len; i++) {
    size_t n = MIN(q->bufs[i].len, len - got);
    if (n > 0) memcpy(q->gathered + got, q->bufs[i].base, n);
    got += n;
  }
  return q->gathered;
}

static void write_consume(struct queued_write *q, size_t len) {
  q->left_bytes -= len;
  for (; len > 0 && len >= q->bufs[q->at].len; q->at++) len -= q->bufs[q->at].len;
  if (len == 0) return;
  q->bufs[q->at].base += len;
  q->bufs[q->at].len -= len;
}

static void stream_cork(struct tls_stream *s, int on) {
  setsockopt(s->fd, IPPROTO_TCP, TCP_CORK, &on, sizeof on);
}

/* Sends records until the write is over or the socket is full. The cork lets the kernel build
 * large packets, where it would otherwise send each record by itself. */
static int write_send(struct tls_stream *s, struct queued_write *q) {
  const bool cork = q->left_bytes > RECORD_BYTES;
  int needs = 0;
  errors_forget();
  if (cork) stream_cork(s, 1);
  while (q->left_bytes > 0 && needs == 0) {
    size_t len = MIN(q->left_bytes, RECORD_BYTES);
    const void *record = write_peek(q, len);
    int sent = record ? SSL_write(s->ssl, record, (int)len) : 0;
    if (sent > 0)
      write_consume(q, (size_t)sent);
    else
      needs = record ? stream_needs(s, sent) : UV_ENOMEM;
  }
  if (cork) stream_cork(s, 0);
  if (needs == 0 || needs == UV_WRITABLE) return 0;
  s->broken = true;
  return UV_EPIPE;
}

static void stream_flush(struct tls_stream *s) {
  struct queued_write *q = write_first(s);
  if (q) {
    int err = write_send(s, q);
    if (err < 0 || q->left_bytes == 0) write_finish(q, err);
  } else if (s->shutdown_owed) {
    errors_forget();
    int result = SSL_shutdown(s->ssl);
    if (result < 0 && stream_needs(s, result) == UV_WRITABLE) return;
    s->shutdown_owed = false;
    if (result < 0 || shutdown(s->fd, SHUT_WR) < 0) s->t->events->shutdown_failed(s->t);
  }
}

/* ---- reading ---- */

/* Makes the socket look empty once the turn's reads are used up. Counting calls of SSL_read would
 * not do, because one call goes on for as long as a client sends records without data. */
static long on_socket_call(BIO *bio, int call, const char *data, size_t len, int argi, long argl,
                           int result, size_t *done) {
  struct tls_stream *s = (void *)BIO_get_callback_arg(bio);
  if (call != BIO_CB_READ) return result;
  if (s->reads_left == 0) {
    BIO_clear_retry_flags(bio);
    BIO_set_retry_read(bio);
    return -1;
  }
  s->reads_left--;
  return result;
}

/* Decrypts into `buf` and returns the count. */
static size_t read_into(struct tls_stream *s, uv_buf_t buf) {
  size_t got = 0;
  errors_forget();
  s->read_needs = UV_READABLE;
  while (got < buf.len) {
    int n = SSL_read(s->ssl, buf.base + got, (int)MIN(buf.len - got, RECORD_BYTES));
    if (n <= 0) {
      int needs = stream_needs(s, n);
      if (needs < 0)
        s->read_end = needs;
      else
        s->read_needs = needs;
      s->input_waits = needs < 0;
      break;
    }
    got += (size_t)n;
    /* After a short record the socket is probably empty, and `poll` will tell if it is not. */
    s->input_waits = (size_t)n == RECORD_BYTES || SSL_has_pending(s->ssl);
    if (!s->input_waits) break;
  }
  return got;
}

static void stream_read(struct tls_stream *s) {
  struct transport *t = s->t;
  for (unsigned i = 0; i < READS_PER_TURN && s->reading && s->input_waits && !s->closing; i++) {
    if (s->read_end < 0) {
      s->reading = false;
      t->events->received(t, s->read_end);
      return;
    }
    uv_buf_t buf = t->events->buffer(t);
    ssize_t n = buf.len > 0 ? (ssize_t)read_into(s, buf) : UV_ENOBUFS;
    if (n != 0) t->events->received(t, n);
  }
}

/* ---- the end ---- */

static void on_handle_closed(uv_handle_t *handle) {
  struct tls_stream *s = handle->data;
  if (--s->handles_open > 0) return;
  SSL_free(s->ssl);
  for (struct list *link; (link = list_pop_front(&s->writes));)
    write_finish(container_of(link, struct queued_write, link), UV_ECANCELED);
  if (s->t) {
    s->t->state = nullptr;
    transport_tcp.close(s->t, s->reset);
  }
  free(s);
}

static void stream_close(struct tls_stream *s) {
  s->closing = true;
  uv_close((uv_handle_t *)&s->poll, on_handle_closed);
  uv_close((uv_handle_t *)&s->again, on_handle_closed);
}

/* ---- the beginning ---- */

/* Leaves the connection to the TCP transport. */
static void stream_become_plain(struct tls_stream *s) {
  struct transport *t = TAKE(s->t);
  stream_close(s);
  t->ops = &transport_tcp;
  t->state = nullptr;
  t->handshaking = false;
  t->tls_missing = !s->port->plain_allowed;
  int err = s->reading ? t->ops->read_start(t) : 0;
  /* HTTP may have refused the connection before its first byte. */
  for (struct list *link; (link = list_pop_front(&s->writes));) {
    struct queued_write *q = container_of(link, struct queued_write, link);
    if (err == 0) err = t->ops->write(t, q->w, q->bufs, q->count);
    if (err == 0 && q->w->queued_bytes > 0)
      write_free(q);
    else
      write_finish(q, err);
  }
  if (err < 0) t->events->received(t, err);
}

static void stream_begin(struct tls_stream *s) {
  uint8_t first = 0;
  ssize_t n = recv(s->fd, &first, 1, MSG_PEEK);
  if (n < 0 && (errno == EAGAIN || errno == EINTR)) return;
  if (n == 1 && first != SSL3_RT_HANDSHAKE && first < 0x80) { /* SSL 2 sets the high bit. */
    stream_become_plain(s);
    return;
  }
  if (n == 1) s->ssl = SSL_new(s->port->ctx);
  if (!s->ssl || !SSL_set_fd(s->ssl, s->fd)) {
    stream_fail(s);
    return;
  }
  BIO_set_callback_arg(SSL_get_rbio(s->ssl), (char *)s);
  BIO_set_callback_ex(SSL_get_rbio(s->ssl), on_socket_call);
}

static void handshake_log_failure(const struct tls_stream *s) {
  struct sockaddr_storage peer;
  int len = sizeof peer;
  char name[INET6_ADDRSTRLEN] = "a client";
  if (!ERR_peek_error()) return; /* The client only went away. */
  if (uv_tcp_getpeername(&s->t->tcp, (struct sockaddr *)&peer, &len) == 0)
    uv_ip_name((struct sockaddr *)&peer, name, sizeof name);
  const char *reason = tls_error_take();
  log_limited(LOG_INFO, LOG_LIMIT_REFUSAL_MS, reason, "tls", "handshake with %s failed: %s", name,
              reason);
}

static void stream_handshake(struct tls_stream *s) {
  struct tls_stats *stats = s->port->stats;
  errors_forget();
  int result = SSL_accept(s->ssl);
  int needs = result == 1 ? UV_READABLE : stream_needs(s, result);
  if (needs < 0) {
    handshake_log_failure(s);
    stream_fail(s);
    return;
  }
  s->read_needs = needs;
  if (result != 1) return;
  s->t->handshaking = false;
  /* This halves the reads. It begins only now, so that the kernel finds every record unread. */
  SSL_set_read_ahead(s->ssl, 1);
  atomic_fetch_add(SSL_session_reused(s->ssl) ? &stats->resumed : &stats->full, 1);
  if (BIO_get_ktls_send(SSL_get_wbio(s->ssl))) stats->kernel++;
}

/* Any event may close the stream, which stays allocated until the loop has closed its handles. */
static void stream_turn(struct tls_stream *s, int ready) {
  s->reads_left = READS_PER_TURN;
  if (!s->ssl) stream_begin(s);
  if (s->closing || !s->ssl) return;
  if (s->t->handshaking) stream_handshake(s);
  if (!s->closing && !s->t->handshaking) {
    if (ready & s->read_needs) s->input_waits = true;
    if (ready & UV_WRITABLE) stream_flush(s);
    stream_read(s);
  }
  stream_watch(s);
}

/* ---- the table ---- */

static int tls_open(struct transport *t, uv_loop_t *loop, int fd) {
  int err = transport_tcp.open(t, loop, fd);
  if (err < 0) return err;
  struct tls_stream *s = calloc(1, sizeof *s);
  err = s ? uv_poll_init(loop, &s->poll, fd) : UV_ENOMEM;
  if (err < 0) {
    free(s);
    return err;
  }
  uv_idle_init(loop, &s->again); /* cannot fail */
  s->poll.data = s->again.data = s;
  s->handles_open = 2;
  s->t = t;
  s->port = container_of(t->ops, struct tls_transport, ops);
  s->fd = fd;
  s->read_needs = UV_READABLE;
  list_init(&s->writes);
  t->state = s;
  t->handshaking = true;
  return 0;
}

static int tls_read_start(struct transport *t) {
  struct tls_stream *s = t->state;
  s->reading = true;
  stream_watch(s);
  return 0;
}

static void tls_read_stop(struct transport *t) {
  struct tls_stream *s = t->state;
  s->reading = false;
  stream_watch(s);
}

static int tls_write(struct transport *t, struct transport_write *w, uv_buf_t *bufs,
                     unsigned count) {
  struct tls_stream *s = t->state;
  if (s->broken) return UV_EPIPE;
  struct queued_write *q = malloc(sizeof *q + count * sizeof *bufs);
  if (!q) return UV_ENOMEM;
  *q = (struct queued_write){.w = w, .count = count};
  memcpy(q->bufs, bufs, count * sizeof *bufs);
  for (unsigned i = 0; i < count; i++) q->left_bytes += bufs[i].len;
  int err = !t->handshaking && list_empty(&s->writes) ? write_send(s, q) : 0;
  w->queued_bytes = q->left_bytes;
  if (err < 0 || q->left_bytes == 0) {
    write_free(q);
    return err;
  }
  list_push_back(&s->writes, &q->link);
  stream_watch(s);
  return 0;
}

static size_t tls_unsent(struct transport *t) {
  struct tls_stream *s = t->state;
  size_t n = transport_tcp.unsent(t);
  list_foreach(it, &s->writes) n += container_of(it, struct queued_write, link)->left_bytes;
  return n;
}

static int tls_shutdown(struct transport *t) {
  struct tls_stream *s = t->state;
  if (s->broken || t->handshaking) return UV_ENOTCONN;
  s->shutdown_owed = true;
  stream_watch(s);
  return 0;
}

static void tls_close(struct transport *t, bool reset) {
  struct tls_stream *s = t->state;
  if (!s) {
    transport_tcp.close(t, reset);
    return;
  }
  if (s->ssl && t->handshaking) s->port->stats->failed++;
  /* close_notify tells the client that it has everything, so a cut answer gets none. */
  bool whole = !reset && !s->broken && !t->handshaking && list_empty(&s->writes);
  if (whole && !(SSL_get_shutdown(s->ssl) & SSL_SENT_SHUTDOWN)) SSL_shutdown(s->ssl);
  errors_forget();
  s->reset = reset;
  stream_close(s);
}

static uint8_t tls_version(const struct transport *t) {
  const struct tls_stream *s = t->state;
  if (!s || t->handshaking) return 0;
  return SSL_version(s->ssl) == TLS1_2_VERSION ? 12 : 13;
}

static const char *tls_cipher(const struct transport *t) {
  const struct tls_stream *s = t->state;
  return tls_version(t) ? SSL_get_cipher_name(s->ssl) : nullptr;
}

struct tls_transport tls_transport_of(SSL_CTX *ctx, struct tls_stats *stats, bool plain_allowed) {
  const struct transport_ops ops = {
      .open = tls_open,
      .read_start = tls_read_start,
      .read_stop = tls_read_stop,
      .write = tls_write,
      .unsent = tls_unsent,
      .unread = transport_tcp.unread,
      .room = transport_tcp.room,
      .shutdown = tls_shutdown,
      .close = tls_close,
      .tls_version = tls_version,
      .tls_cipher = tls_cipher,
  };
  return (struct tls_transport){ops, ctx, stats, plain_allowed};
}
