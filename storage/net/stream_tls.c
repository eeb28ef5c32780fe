/* stream_tls.c: joins a stream to its TLS session (see stream_tls.h).
 *
 *   outbox -> records -> one batch -> the kernel, or libuv's queue
 *
 * While a batch waits in libuv, nothing more is encrypted. The owner's writes stay in the outbox,
 * so a peer that does not read slows the owner as it does without TLS. */
#include "storage/net/stream_tls.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/ip.h"
#include "storage/net/stream_rx.h"

/* A batch is one system call. It stays in the CPU's cache and holds a chunk of 256 KiB whole. */
#define BATCH_BYTES_MAX (264u << 10)

/* A batch that the kernel did not take at once. */
struct waiting_batch {
  uv_write_t req;
  struct stream *stream;
  uint8_t *bytes;
};

/* Small buffers are gathered here to share a record, because each record has a fixed cost. */
struct record {
  size_t len;
  uint8_t bytes[PSK_TLS_RECORD_BYTES];
};

/* ---- whether to encrypt ---- */

bool stream_tls_one_machine(const struct sockaddr_storage *ours,
                            const struct sockaddr_storage *theirs) {
  const struct ip here = ip_of_socket(ours), there = ip_of_socket(theirs);
  /* Linux connects to an address of its own from that same address. */
  return ip_is_loopback(&there) || memcmp(&here, &there, sizeof here) == 0;
}

bool stream_tls_wanted(const struct stream *s) {
  if (s->hs.policy->encrypt != CONFIG_AUTO) return s->hs.policy->encrypt == CONFIG_ON;
  struct sockaddr_storage ours, theirs;
  int our_len = sizeof ours, their_len = sizeof theirs;
  return uv_tcp_getsockname(&s->tcp, (struct sockaddr *)&ours, &our_len) < 0 ||
         uv_tcp_getpeername(&s->tcp, (struct sockaddr *)&theirs, &their_len) < 0 ||
         !stream_tls_one_machine(&ours, &theirs);
}

/* ---- writing ---- */

static void batch_written(uv_write_t *req, int status) {
  struct waiting_batch *batch = container_of(req, struct waiting_batch, req);
  struct stream *s = batch->stream;
  free(batch->bytes);
  free(batch);
  if (status < 0)
    stream_fail(s, STREAM_GONE, ERR_PEER_DOWN, err_words(status));
  else
    stream_tls_flush(s);
}

/* Sends what the session has encrypted. */
static int batch_send(struct stream *s) {
  size_t len;
  uint8_t *bytes = psk_tls_output_take(s->tls, &len);
  if (!bytes) return 0;
  uv_buf_t buf = uv_buf_init((char *)bytes, (unsigned)len);
  int n = uv_try_write((uv_stream_t *)&s->tcp, &buf, 1);
  size_t sent = n > 0 ? (size_t)n : 0; /* uv_write will report any error again */
  if (sent == len) {
    free(bytes);
    return 0;
  }
  int err = -ENOMEM;
  struct waiting_batch *batch = malloc(sizeof *batch);
  if (batch) {
    *batch = (struct waiting_batch){.stream = s, .bytes = bytes};
    buf = uv_buf_init((char *)bytes + sent, (unsigned)(len - sent));
    err = uv_write(&batch->req, (uv_stream_t *)&s->tcp, &buf, 1, batch_written);
  }
  if (err == 0) return 0;
  free(bytes);
  free(batch);
  return err;
}

static int record_end(struct record *r, struct psk_tls *tls) {
  struct slice plain = slice_of(r->bytes, r->len);
  r->len = 0;
  return plain.len ? psk_tls_write(tls, plain) : 0;
}

static int record_add(struct record *r, struct psk_tls *tls, struct slice piece) {
  int err = r->len + piece.len > sizeof r->bytes ? record_end(r, tls) : 0;
  if (err < 0 || piece.len == 0) return err;
  if (piece.len == sizeof r->bytes) return psk_tls_write(tls, piece);
  memcpy(r->bytes + r->len, piece.data, piece.len);
  r->len += piece.len;
  return 0;
}

/* Encrypts and sends one batch from the outbox. The writes that it uses up move to `finished`. */
static int batch_write(struct stream *s, struct list *finished) {
  _uninitialized_ struct record record;
  record.len = 0;
  size_t room = BATCH_BYTES_MAX;
  psk_tls_output_expect(s->tls, MIN(room, s->outbox_bytes));
  while (!list_empty(&s->outbox)) {
    struct stream_tx *tx = container_of(s->outbox.next, struct stream_tx, link);
    size_t len = MIN(tx->bufs[0].len, sizeof record.bytes);
    if (len > room) break;
    int err = record_add(&record, s->tls, slice_of(tx->bufs[0].base, len));
    if (err < 0) return err;
    room -= len;
    s->outbox_bytes -= len;
    tx->bytes -= len;
    stream_tx_trim(tx, len);
    if (tx->bytes > 0) continue;
    list_remove(&tx->link);
    list_push_back(finished, &tx->link);
  }
  int err = record_end(&record, s->tls);
  return err < 0 ? err : batch_send(s);
}

void stream_tls_flush(struct stream *s) {
  struct list finished;
  list_init(&finished);
  while (s->state == STREAM_OPEN && !list_empty(&s->outbox) &&
         uv_stream_get_write_queue_size((uv_stream_t *)&s->tcp) == 0) {
    int err = batch_write(s, &finished);
    if (err < 0) {
      list_splice_back(&s->unsent, &finished);
      stream_fail(s, STREAM_GONE, err, err_words(err));
    }
    stream_txs_done(&finished, 0);
  }
}

void stream_tls_flush_last(struct stream *s) {
  while (s->state == STREAM_OPEN && !list_empty(&s->outbox))
    if (batch_write(s, &s->unsent) < 0) break; /* the peer sees the end without the BYE */
}

/* ---- the handshake, and reading ---- */

static void session_failed(struct stream *s, const char *what) {
  snprintf(s->why, sizeof s->why, "%s that failed (%s)", what, psk_tls_why(s->tls));
  stream_fail(s, STREAM_NONSENSE, ERR_PROTOCOL, s->why);
}

static int session_begin(struct stream *s) {
  uint8_t key[SHA256_LEN];
  int err = handshake_key(&s->hs, key);
  if (err == 0) err = psk_tls_new(s->hs.role, key, &s->tls);
  explicit_bzero(key, sizeof key);
  if (err < 0) return err;
  uint8_t *room = psk_tls_input_room(s->tls);
  if (!room) return -ENOMEM;
  /* Whatever came behind the PROOF is input of TLS, and must never be taken for a frame. */
  static_assert(STREAM_INBOX_BYTES <= PSK_TLS_INPUT_BYTES, "the inbox fits");
  memcpy(room, s->inbox + s->inbox_at, s->inbox_end - s->inbox_at);
  psk_tls_input_add(s->tls, s->inbox_end - s->inbox_at);
  s->inbox_at = s->inbox_end = 0;
  return 0;
}

bool stream_tls_shake(struct stream *s) {
  int err = s->tls ? 0 : session_begin(s);
  if (err < 0) {
    snprintf(s->why, sizeof s->why, "this host cannot start TLS 1.3: %s", err_words(err));
    stream_fail(s, STREAM_WE_REFUSED, err, s->why);
    return false;
  }
  int progress = psk_tls_shake(s->tls);
  err = batch_send(s);
  if (progress == ERR_PROTOCOL)
    session_failed(s, "a TLS handshake");
  else if (err < 0)
    stream_fail(s, STREAM_GONE, err, err_words(err));
  return progress == 0 && err == 0;
}

size_t stream_tls_read(struct stream *s, uv_buf_t room) {
  size_t len;
  int err = psk_tls_read(s->tls, room.base, room.len, &len);
  if (err == ERR_PROTOCOL) session_failed(s, "a TLS record");
  return err == 0 ? len : 0;
}
