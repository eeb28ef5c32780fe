/* body.h: the interfaces through which the object layer reads a request's body and writes an
 * answer.
 *
 * The HTTP server and the tests implement them. A callback runs later, never inside the call.
 *
 * A read or write lasts as long as the client likes, and holds a stripe buffer meanwhile. Unless
 * buffers are plentiful (env_buf_is_plentiful), a transfer therefore calls `await` first, and takes
 * a buffer only for the bytes that can move at once. An implementation that has no client to wait
 * for leaves `await` NULL. */
#ifndef KOFN_STORAGE_OBJECT_BODY_H
#define KOFN_STORAGE_OBJECT_BODY_H

#include "config/base/base.h"

#define BODY_LENGTH_UNKNOWN UINT64_MAX
#define BODY_ALL_ARRIVED SIZE_MAX

struct body;
/* On success `n` bytes are in dst, and n < len only at the end of the body. The errors are
 * ERR_BODY_SHORT, ERR_BODY_INVALID, ERR_CLIENT_GONE, ERR_TIMEOUT, ERR_BAD_DIGEST and
 * ERR_CANCELLED. */
typedef void (*body_cb)(void *arg, int err, size_t n);

struct body_want {
  size_t least, most; /* A fast client gets a moment to send `most`. */
  uint64_t left;      /* So many bytes are sure to come; 0 if the length is unknown. */
};

struct body_ops {
  /* Reads until `dst` is full or the body ends. One read at a time. Before the first read nothing
   * is asked of the client (no 100-continue). */
  void (*read)(struct body *b, uint8_t *dst, size_t len, body_cb cb, void *arg);
  /* Ends a pending read: its callback still runs, with ERR_CANCELLED, after which dst is not
   * touched. Safe when idle. */
  void (*cancel)(struct body *b);
  /* Returns how many bytes a read would get without waiting: want.least or more, or
   * BODY_ALL_ARRIVED. Otherwise it returns 0 and counts as a pending read, whose cb reports that
   * number. The number is an estimate, so a read may still have to wait. */
  size_t (*await)(struct body *b, struct body_want want, body_cb cb, void *arg);
};
struct body {
  const struct body_ops *ops;
  uint64_t length; /* BODY_LENGTH_UNKNOWN for chunked */
};

struct sink;
typedef void (*sink_cb)(void *arg, int err);
#define SINK_SLICES_MAX 256

struct sink_ops {
  /* Sends the slices, which stay alive until cb. One write at a time. err: ERR_CLIENT_GONE,
   * ERR_TIMEOUT. */
  void (*write)(struct sink *s, const struct slice *slices, unsigned count, sink_cb cb, void *arg);
  /* Returns how many bytes a write would send without waiting, if those are `least` or more.
   * Otherwise it returns 0 and counts as a pending write, whose cb says when to ask again. */
  size_t (*await)(struct sink *s, size_t least, sink_cb cb, void *arg);
};
struct sink {
  const struct sink_ops *ops;
};

#endif
