/* transport.h: the byte stream under an HTTP connection.
 *
 *   conn.c, out.c -> struct transport_ops -> socket -> struct transport_events -> conn.c
 *
 * HTTP moves bytes only through this table. transport_tcp is plain TCP, and server/tls has the
 * table for TLS. No operation calls an event or a write callback before it returns. */
#ifndef KOFN_SERVER_HTTP_TRANSPORT_H
#define KOFN_SERVER_HTTP_TRANSPORT_H

#include <uv.h>

#include "storage/loop/tcp_queue.h"

/* The connection embeds this struct and sets `ops` and `events`. */
struct transport {
  const struct transport_ops *ops;
  const struct transport_events *events;
  uv_tcp_t tcp; /* HTTP asks it only for the addresses of the two ends */
  uv_shutdown_t shutdown;
  void *state;      /* what another transport than TCP keeps */
  bool handshaking; /* HTTP gives a handshake the time of a request's head */
  bool tls_missing; /* the client speaks plain HTTP to a port that demands TLS */
};

/* One write. The caller embeds it and sets `done`. */
struct transport_write {
  void (*done)(struct transport_write *w, int err);
  size_t queued_bytes; /* what the transport could not send at once */
  uv_write_t req;
};

struct transport_events {
  /* Returns where the next bytes go. An empty buffer leaves them unread. */
  uv_buf_t (*buffer)(struct transport *t);
  /* Reports `n` bytes in that buffer, UV_ENOBUFS after an empty buffer, UV_EOF, or an error. */
  void (*received)(struct transport *t, ssize_t n);
  void (*shutdown_failed)(struct transport *t);
  /* This is the last event; the callbacks of all writes have run. */
  void (*closed)(struct transport *t);
};

struct transport_ops {
  /* Takes ownership of the accepted socket `fd`. The caller calls `close` also after an error. */
  int (*open)(struct transport *t, uv_loop_t *loop, int fd);
  int (*read_start)(struct transport *t);
  void (*read_stop)(struct transport *t);
  /* Sends what it can at once and queues the rest; it may change `bufs`. w->done runs only if this
   * returns 0 with w->queued_bytes above 0, and the bytes must live until then. */
  int (*write)(struct transport *t, struct transport_write *w, uv_buf_t *bufs, unsigned count);
  /* Returns how many written bytes the client has not acknowledged yet. */
  size_t (*unsent)(struct transport *t);
  /* These work as tcp_queue_unread and tcp_queue_room. They are NULL if there is no socket. */
  struct tcp_unread (*unread)(struct transport *t, size_t wanted);
  size_t (*room)(struct transport *t, size_t least);
  /* Ends the sending direction after the queued bytes. Reading goes on. */
  int (*shutdown)(struct transport *t);
  /* Closes now and fails the queued writes. With `reset` the client sees an error, not an end. */
  void (*close)(struct transport *t, bool reset);
  /* Returns 12 for TLS 1.2, 13 for TLS 1.3, and 0 for a stream that is not encrypted. HTTP asks
   * for each request, and handlers read the answer in http_request.origin. */
  uint8_t (*tls_version)(const struct transport *t);
  /* Returns the static name of the cipher suite, or NULL. A plain transport leaves it out. */
  const char *(*tls_cipher)(const struct transport *t);
};

extern const struct transport_ops transport_tcp;

#endif
