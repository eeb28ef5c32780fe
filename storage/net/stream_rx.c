/* stream_rx.c: the reading half of a stream. It parses frames and drives the handshake.
 *
 *   header (inbox) -> meta (inbox, or its own buffer) -> bulk (the owner's units) -> next header
 *
 * Bulk that has already arrived in the inbox is copied (at most STREAM_INBOX_BYTES). The kernel
 * reads the rest directly into the units. Under TLS the session decrypts into the same places. */
#include "storage/net/stream_rx.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#include "codec/sum/crc32c.h"
#include "config/base/err.h"
#include "storage/net/stream_tls.h"

static size_t inbox_len(const struct stream *s) {
  return s->inbox_end - s->inbox_at;
}

/* Returns the next contiguous buffer for bulk, merging units that are adjacent in memory. */
static uv_buf_t bulk_room(struct stream *s) {
  while (s->bulk_off == s->bulk[s->bulk_unit].len) {
    s->bulk_unit++;
    s->bulk_off = 0;
  }
  const struct peer_unit *u = &s->bulk[s->bulk_unit];
  uint8_t *at = u->data + s->bulk_off, *end = u->data + u->len;
  for (unsigned i = s->bulk_unit + 1; i < s->bulk_count && s->bulk[i].data == end; i++)
    end += s->bulk[i].len;
  assert((size_t)(end - at) <= s->bulk_left);
  return uv_buf_init((char *)at, (unsigned)(end - at));
}

static void bulk_advance(struct stream *s, size_t n) {
  assert(n <= s->bulk_left);
  s->bulk_left -= (uint32_t)n;
  while (s->bulk && n > 0) {
    size_t part = MIN(n, (size_t)(s->bulk[s->bulk_unit].len - s->bulk_off));
    s->bulk_off += (uint32_t)part;
    n -= part;
    if (n > 0) {
      s->bulk_unit++;
      s->bulk_off = 0;
    }
  }
}

void stream_bulk_into(struct stream *s, const struct peer_unit *units, unsigned count) {
  assert(frame_units_bytes(units, count) == s->bulk_left && s->bulk_left > 0);
  s->bulk = units;
  s->bulk_count = count;
  s->bulk_unit = 0;
  s->bulk_off = 0;
}

void stream_bulk_drop(struct stream *s) {
  s->bulk = nullptr;
}

/* Copies bulk from the inbox into the owner's units. */
static void take_bulk(struct stream *s) {
  while (inbox_len(s) > 0 && s->bulk_left > 0) {
    size_t n = MIN(inbox_len(s), (size_t)s->bulk_left);
    if (s->bulk) {
      uv_buf_t room = bulk_room(s);
      n = MIN(n, room.len);
      memcpy(room.base, s->inbox + s->inbox_at, n);
    }
    s->inbox_at += n;
    bulk_advance(s, n);
  }
}

/* ---- the handshake ---- */

static void send_proof(struct stream *s) {
  uint8_t proof[SHA256_LEN];
  int err = handshake_prove(&s->hs, proof);
  if (err == 0) err = stream_post_meta(s, FRAME_PROOF, 0, slice_of(proof, sizeof proof));
  if (err < 0) stream_fail(s, STREAM_GONE, err, err_words(err));
}

/* Reports a failed handshake step to the peer and then to the owner. */
static void shake_failed(struct stream *s, int err) {
  snprintf(s->why, sizeof s->why, "%s", s->hs.why);
  stream_refuse(s, err == ERR_PROTOCOL ? STREAM_NONSENSE : STREAM_WE_REFUSED, err);
}

static void shake_done(struct stream *s) {
  uv_timer_stop(&s->timer);
  s->state = STREAM_OPEN;
  s->ops->ready(s);
}

/* Acts on the result of a HELLO or a PROOF. */
static void shake_advance(struct stream *s, bool hello, int err) {
  if (err == HANDSHAKE_AGAIN) {
    stream_retry_later(s);
    return;
  }
  if (err < 0) {
    shake_failed(s, err);
    return;
  }
  /* The connector proves itself first: see handshake.h. */
  if (hello == (s->hs.role == HELLO_CONNECTOR)) send_proof(s);
  if (!hello && s->state == STREAM_SHAKING && !s->hs.tls) shake_done(s);
}

static void shake(struct stream *s, struct slice meta) {
  bool hello = s->head.type == FRAME_HELLO;
  shake_advance(s, hello, hello ? handshake_hello(&s->hs, meta) : handshake_proof(&s->hs, meta));
}

/* The listener waits for the first byte of TLS, because the connector may still say BYE instead. */
static bool shakes_tls(const struct stream *s) {
  if (s->state != STREAM_SHAKING || !s->hs.tls || s->rx != STREAM_RX_HEADER) return false;
  if (s->tls || s->hs.role == HELLO_CONNECTOR) return true;
  return inbox_len(s) > 0 && s->inbox[s->inbox_at] == PSK_TLS_FIRST_BYTE;
}

static void take_bye(struct stream *s, struct slice meta) {
  int err;
  if (hello_get_bye(meta, &err, s->why) < 0)
    stream_fail(s, STREAM_NONSENSE, ERR_PROTOCOL, "a malformed BYE");
  else
    stream_fail(s, STREAM_REFUSED_US, err, s->why);
}

/* ---- frames ---- */

static void nonsense(struct stream *s, const char *why) {
  stream_fail(s, STREAM_NONSENSE, ERR_PROTOCOL, why);
}

static void take_header(struct stream *s) {
  const char *why;
  if (frame_header_decode(s->inbox + s->inbox_at, &s->head, &why) < 0) {
    nonsense(s, why);
    return;
  }
  const struct frame_type_info *info = frame_type_info(s->head.type);
  uint8_t phase = s->state == STREAM_OPEN ? FRAME_WHEN_OPEN : FRAME_IN_HANDSHAKE;
  uint8_t sender = s->hs.role == HELLO_CONNECTOR ? FRAME_BY_LISTENER : FRAME_BY_CONNECTOR;
  if (!(info->phases & phase) || !(info->senders & sender)) {
    nonsense(s, "a frame that is not allowed in this phase");
    return;
  }
  s->inbox_at += FRAME_HEADER_BYTES;
  s->rx = STREAM_RX_META;
  if (s->head.meta_len <= STREAM_INBOX_BYTES) return;
  s->meta = malloc(s->head.meta_len);
  if (!s->meta) {
    stream_fail(s, STREAM_GONE, -ENOMEM, "no memory for a frame");
    return;
  }
  s->meta_have = MIN(inbox_len(s), (size_t)s->head.meta_len);
  memcpy(s->meta, s->inbox + s->inbox_at, s->meta_have);
  s->inbox_at += s->meta_have;
}

static bool meta_complete(const struct stream *s) {
  return (s->meta ? s->meta_have : inbox_len(s)) >= s->head.meta_len;
}

static void take_call(struct stream *s, struct slice meta) {
  const struct hello_policy *p = s->hs.policy;
  uv_os_fd_t fd = -1;
  if (p->take_call && uv_fileno((uv_handle_t *)&s->tcp, &fd) == 0)
    fd = fcntl(fd, F_DUPFD_CLOEXEC, 0);
  if (fd >= 0) p->take_call(p->call_arg, fd, meta, s->from);
  stream_fail(s, STREAM_HANDED_OVER, 0, "it is a call");
}

static void dispatch(struct stream *s, struct slice meta) {
  if (s->head.type == FRAME_CALL) {
    take_call(s, meta);
    return;
  }
  if (s->head.type == FRAME_BYE) {
    take_bye(s, meta);
    return;
  }
  if (s->state == STREAM_SHAKING) {
    shake(s, meta);
    return;
  }
  if (runs_superseded(&s->hs.claim)) {
    stream_fail(s, STREAM_GONE, ERR_PEER_DOWN, STREAM_SUPERSEDED_WORDS);
    return;
  }
  s->why[0] = 0;
  int result = s->ops->frame(s, &s->head, meta);
  if (result < 0)
    nonsense(s, s->why[0] ? s->why : err_words(result));
  else if (result == STREAM_WAIT)
    stream_pause(s);
}

static void take_meta(struct stream *s) {
  struct slice meta = slice_of(s->meta ? s->meta : s->inbox + s->inbox_at, s->head.meta_len);
  if (crc32c(0, meta.data, meta.len) != s->head.meta_crc) {
    nonsense(s, "a frame whose CRC fails");
    return;
  }
  if (!s->meta) s->inbox_at += meta.len;
  s->rx = s->head.bulk_len ? STREAM_RX_BULK : STREAM_RX_HEADER;
  s->bulk_left = s->head.bulk_len;
  s->bulk = nullptr;
  /* dispatch may end the stream, but it is freed by the loop's next turn at the earliest. */
  dispatch(s, meta);
  free(TAKE(s->meta));
  s->meta_have = 0;
}

/* Takes one parsing step. Returns false if it needs more bytes. */
static bool step(struct stream *s) {
  switch (s->rx) {
    case STREAM_RX_HEADER:
      if (inbox_len(s) < FRAME_HEADER_BYTES) return false;
      take_header(s);
      return true;
    case STREAM_RX_META:
      if (!meta_complete(s)) return false;
      take_meta(s);
      return true;
    case STREAM_RX_BULK:
      take_bulk(s);
      if (s->bulk_left > 0) return false;
      s->rx = STREAM_RX_HEADER;
      s->bulk = nullptr;
      s->why[0] = 0;
      int err = s->ops->bulk_done(s);
      if (err < 0) nonsense(s, s->why[0] ? s->why : err_words(err));
      return true;
  }
  return false;
}

/* Returns where the next bytes of frames belong. */
static uv_buf_t rx_room(struct stream *s) {
  if (s->rx == STREAM_RX_BULK && s->bulk) return bulk_room(s);
  if (s->rx == STREAM_RX_META && s->meta)
    return uv_buf_init((char *)s->meta + s->meta_have, (unsigned)(s->head.meta_len - s->meta_have));
  memmove(s->inbox, s->inbox + s->inbox_at, inbox_len(s));
  s->inbox_end = inbox_len(s);
  s->inbox_at = 0;
  return uv_buf_init((char *)s->inbox + s->inbox_end, (unsigned)(sizeof s->inbox - s->inbox_end));
}

static void rx_room_filled(struct stream *s, size_t n) {
  if (s->rx == STREAM_RX_BULK && s->bulk)
    bulk_advance(s, n);
  else if (s->rx == STREAM_RX_META && s->meta)
    s->meta_have += n;
  else
    s->inbox_end += n;
}

/* Uses up all input, unless the stream pauses or ends. */
static void process(struct stream *s) {
  assert(!s->processing);
  s->processing = true;
  while (s->state != STREAM_ENDED && !s->paused) {
    if (shakes_tls(s)) {
      if (!stream_tls_shake(s)) break;
      shake_done(s);
    } else if (!step(s)) {
      size_t n = s->tls ? stream_tls_read(s, rx_room(s)) : 0;
      if (n == 0) break;
      rx_room_filled(s, n);
    }
  }
  s->processing = false;
}

void stream_rx_retry(struct stream *s) {
  shake_advance(s, false, handshake_retry(&s->hs));
  process(s); /* A connector begins TLS there. */
}

/* ---- libuv ---- */

static void rx_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buf) {
  (void)suggested;
  struct stream *s = handle->data;
  if (s->state == STREAM_ENDED) /* draining after a BYE */
    *buf = uv_buf_init((char *)s->inbox, sizeof s->inbox);
  else if (s->tls) /* libuv answers NULL with UV_ENOBUFS */
    *buf = uv_buf_init((char *)psk_tls_input_room(s->tls), PSK_TLS_INPUT_BYTES);
  else
    *buf = rx_room(s);
}

static void rx_read(uv_stream_t *tcp, ssize_t n, const uv_buf_t *buf) {
  struct stream *s = tcp->data;
  if (n < 0) {
    stream_fail(s, STREAM_GONE, ERR_PEER_DOWN,
                n == UV_EOF ? "the connection was closed" : err_words((int)n));
    return;
  }
  if (s->state == STREAM_ENDED) return;
  if (s->tls)
    psk_tls_input_add(s->tls, (size_t)n);
  else
    rx_room_filled(s, (size_t)n);
  if (n == 0) return; /* EAGAIN */
  s->last_rx_ms = uv_now(s->loop);
  process(s);
}

int stream_rx_start(struct stream *s) {
  return uv_read_start((uv_stream_t *)&s->tcp, rx_alloc, rx_read);
}

void stream_pause(struct stream *s) {
  if (s->paused || s->state == STREAM_ENDED) return;
  s->paused = true;
  uv_read_stop((uv_stream_t *)&s->tcp);
}

void stream_resume(struct stream *s) {
  if (!s->paused || s->state == STREAM_ENDED) return;
  s->paused = false;
  s->last_rx_ms = uv_now(s->loop); /* the pause does not count as the peer's silence */
  process(s);
  if (s->paused || s->state == STREAM_ENDED) return;
  int err = stream_rx_start(s);
  if (err < 0) stream_fail(s, STREAM_GONE, err, err_words(err));
}
