/* stream.h: one TCP connection that carries frames. Both ends use this type.
 *
 *   connect or accept -> handshake (deadline) -> open: frames to the owner -> end
 *
 * The stream reads headers and meta through a small inbox buffer, checks them, and reads bulk
 * straight into the owner's units. Its memory is bounded by the inbox, one meta and the owner's
 * writes. Under TLS (stream_tls.h) one batch of records in each direction adds to that.
 *
 * A stream ends once. If it detects the end itself (a lost peer, a refusal by either side, or a
 * protocol error), it calls `ended`. If the owner calls stream_reset or stream_bye, `ended` does
 * not run. After that the owner receives only the `done` of its writes and finally `closed`, and
 * the stream is freed. */
#ifndef KOFN_STORAGE_NET_STREAM_H
#define KOFN_STORAGE_NET_STREAM_H

#include <uv.h>

#include "storage/net/frame.h"
#include "storage/net/handshake.h"

#define STREAM_HANDSHAKE_MS 5000
#define STREAM_LINGER_MS 1000 /* how long the peer may take to read a BYE */
#define STREAM_INBOX_BYTES 8192
#define STREAM_SUPERSEDED_WORDS "another process has taken its place"
#define STREAM_IOVECS_MAX (1 + PEER_UNITS_MAX)

struct psk_tls;
struct span_bulk;
struct stream;

enum stream_end {
  STREAM_GONE,        /* closed, reset, cannot be reached, or silent in the handshake */
  STREAM_REFUSED_US,  /* the other end said BYE */
  STREAM_WE_REFUSED,  /* this host refused the peer */
  STREAM_NONSENSE,    /* it sent what the protocol does not allow */
  STREAM_HANDED_OVER, /* the socket stays open for a call */
};

/* `frame` returns this if it has no buffer for the bulk yet. Reading pauses until stream_resume. */
#define STREAM_WAIT 1

struct stream_ops {
  /* Reports that the handshake is done. The owner may now trust the peer's HELLO and identity. */
  void (*ready)(struct stream *s);
  /* Delivers a frame's checked header and meta; `meta` is valid only during the call. If bulk
   * follows, the owner calls stream_bulk_into now, or returns STREAM_WAIT and calls it before
   * stream_resume. Otherwise the bulk is discarded. To report a protocol error, return the negative
   * result of stream_complain. */
  int (*frame)(struct stream *s, const struct frame_header *h, struct slice meta);
  /* All bytes of the bulk have been read or dropped. */
  int (*bulk_done)(struct stream *s);
  /* Reports that the stream has ended. s->end, s->why and s->err give the reason. */
  void (*ended)(struct stream *s);
  void (*closed)(struct stream *s);
};

/* One write. `done` runs exactly once, later, never inside stream_write; until then the buffers
 * belong to the stream. */
struct stream_tx {
  void (*done)(struct stream_tx *tx, int err);
  /* The following members are private to the stream. */
  uv_write_t req;
  struct list link;
  uv_buf_t bufs[STREAM_IOVECS_MAX];
  unsigned buf_count;
  size_t bytes;
};

enum stream_state { STREAM_CONNECTING, STREAM_SHAKING, STREAM_OPEN, STREAM_ENDED };
enum stream_rx { STREAM_RX_HEADER, STREAM_RX_META, STREAM_RX_BULK };

struct stream {
  /* The owner may read the following members. */
  void *owner;
  enum stream_state state;
  enum stream_end end;
  int err;
  char why[HELLO_WORDS_BYTES_MAX];
  char from[64];       /* the peer's address */
  struct handshake hs; /* hs.remote, hs.host, hs.version, hs.tls once ready */
  uint64_t last_rx_ms; /* uv_now of the last byte */
  uint64_t tx_bytes;
  /* The following members are private to the stream. */
  const struct stream_ops *ops;
  uv_loop_t *loop;
  uv_tcp_t tcp;
  struct psk_tls *tls; /* NULL while the bytes travel in the clear */
  uv_timer_t timer;    /* handshake, then linger */
  uv_connect_t connect;
  uv_shutdown_t shutdown;
  unsigned handles;
  bool closing, paused, processing;
  struct list outbox; /* stream_tx of this turn of the loop: written together before it polls */
  size_t outbox_bytes;
  uv_prepare_t flush; /* active while the outbox holds something */
  struct list unsent; /* stream_tx that libuv refused: done when closed */
  enum stream_rx rx;
  struct frame_header head;
  uint8_t *meta; /* allocated only if the meta exceeds the inbox */
  size_t meta_have;
  const struct peer_unit *bulk; /* NULL: dropped */
  unsigned bulk_count, bulk_unit;
  uint32_t bulk_off;
  uint32_t bulk_left;
  size_t inbox_at, inbox_end;
  uint8_t inbox[STREAM_INBOX_BYTES];
};

/* Creates an unconnected stream, which borrows `policy` and `map`. */
_must_check_ int stream_new(uv_loop_t *loop, const struct stream_ops *ops, void *owner,
                            struct hello_policy *policy, const struct cluster_map *map,
                            enum hello_role role, int expect_host, struct stream **ret_stream);
/* Connects and shakes hands; failures come through `ended`, later. */
void stream_connect(struct stream *s, const struct sockaddr *address);
/* Takes ownership of the accepted socket `fd`. On failure the caller ends the stream with
 * stream_reset. */
_must_check_ int stream_accept(struct stream *s, int fd);

/* Directs the following bulk into the units: units[i].len bytes to units[i].data. The array and the
 * buffers must live until bulk_done, stream_bulk_drop or the end of the stream. */
void stream_bulk_into(struct stream *s, const struct peer_unit *units, unsigned count);
/* Discards the rest of the bulk. The owner may reuse its buffers at once. */
void stream_bulk_drop(struct stream *s);
/* These pause and resume reading. Never resume inside a callback of the stream. */
void stream_pause(struct stream *s);
void stream_resume(struct stream *s);

/* Writes all bufs in order, before the loop waits for events the next time. */
void stream_write(struct stream *s, struct stream_tx *tx, const uv_buf_t *bufs, unsigned count);
/* Writes a frame whose bulk goes from the page cache to the socket, ahead of this turn's other
 * writes. Returns false and sends nothing under TLS, behind a write that waits, or if the socket is
 * full. */
bool stream_write_span(struct stream *s, struct stream_tx *tx, struct slice head,
                       struct span_bulk *bulk);
/* Ends the small frame in `w`, takes ownership of `w` and writes it. The errors are those of
 * frame_end. If memory runs out later, the stream ends. */
int stream_post(struct stream *s, struct byte_writer *w, uint8_t type, uint32_t stream);
/* Does the same for a frame whose meta is ready. */
int stream_post_meta(struct stream *s, uint8_t type, uint32_t stream, struct slice meta);

/* Records the protocol error that `frame` found, and returns ERR_PROTOCOL. */
int stream_complain(struct stream *s, const char *fmt, ...) _printf_(2, 3);
/* Returns true if the kernel has sent something again in vain, and now waits to try once more. */
bool stream_backs_off(const struct stream *s);
/* Ends at once; the other end sees a reset. */
void stream_reset(struct stream *s);
/* Sends BYE with a reason, and closes when the peer has read it or after STREAM_LINGER_MS. */
void stream_bye(struct stream *s, int err, const char *words);
size_t stream_unsent_bytes(const struct stream *s);

#endif
