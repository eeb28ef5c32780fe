/* transport_tcp.c: plain TCP as a transport (transport.h). It copies no bytes. */
#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "server/http/transport.h"

static uv_stream_t *stream_of(struct transport *t) {
  return (uv_stream_t *)&t->tcp;
}

static int tcp_open(struct transport *t, uv_loop_t *loop, int fd) {
  uv_tcp_init(loop, &t->tcp); /* makes no socket, so it cannot fail */
  int err = uv_tcp_open(&t->tcp, fd);
  if (err < 0) {
    close(fd);
    return err;
  }
  uv_tcp_nodelay(&t->tcp, 1);
  return 0;
}

static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buf) {
  struct transport *t = container_of(handle, struct transport, tcp);
  *buf = t->events->buffer(t);
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf) {
  struct transport *t = container_of(stream, struct transport, tcp);
  if (n != 0) t->events->received(t, n);
}

static int tcp_read_start(struct transport *t) {
  return uv_read_start(stream_of(t), on_alloc, on_read);
}

static void tcp_read_stop(struct transport *t) {
  uv_read_stop(stream_of(t));
}

static void on_written(uv_write_t *req, int status) {
  struct transport_write *w = container_of(req, struct transport_write, req);
  w->done(w, status);
}

static int tcp_write(struct transport *t, struct transport_write *w, uv_buf_t *bufs,
                     unsigned count) {
  int sent = uv_try_write(stream_of(t), bufs, count);
  if (sent == UV_EAGAIN) sent = 0;
  if (sent < 0) return sent;
  size_t skip = (size_t)sent;
  for (; count > 0 && skip >= bufs->len; bufs++, count--) skip -= bufs->len;
  w->queued_bytes = 0;
  if (count == 0) return 0;
  bufs->base += skip;
  bufs->len -= skip;
  for (unsigned i = 0; i < count; i++) w->queued_bytes += bufs[i].len;
  return uv_write(&w->req, stream_of(t), bufs, count, on_written);
}

static int fd_of(struct transport *t) {
  uv_os_fd_t fd;
  return uv_fileno((uv_handle_t *)&t->tcp, &fd) == 0 ? fd : -1;
}

static struct tcp_unread tcp_unread(struct transport *t, size_t wanted) {
  return tcp_queue_unread(fd_of(t), wanted);
}

static size_t tcp_room(struct transport *t, size_t least) {
  return tcp_queue_room(fd_of(t), least);
}

static size_t tcp_unsent(struct transport *t) {
  size_t n = uv_stream_get_write_queue_size(stream_of(t));
  int queued = 0;
  /* Bytes that the kernel took may wait there for a slow client. */
  if (ioctl(fd_of(t), SIOCOUTQ, &queued) == 0 && queued > 0) n += (size_t)queued;
  return n;
}

static void on_shutdown(uv_shutdown_t *req, int status) {
  struct transport *t = container_of(req, struct transport, shutdown);
  if (status < 0) t->events->shutdown_failed(t);
}

static int tcp_shutdown(struct transport *t) {
  return uv_shutdown(&t->shutdown, stream_of(t), on_shutdown);
}

static void on_closed(uv_handle_t *handle) {
  struct transport *t = container_of(handle, struct transport, tcp);
  t->events->closed(t);
}

static void tcp_close(struct transport *t, bool reset) {
  /* libuv refuses a reset after a shutdown; a plain close has to do then. */
  if (!reset || uv_tcp_close_reset(&t->tcp, on_closed) < 0)
    uv_close((uv_handle_t *)&t->tcp, on_closed);
}

static uint8_t tcp_tls_version(const struct transport *t) {
  return 0;
}

const struct transport_ops transport_tcp = {
    .open = tcp_open,
    .read_start = tcp_read_start,
    .read_stop = tcp_read_stop,
    .write = tcp_write,
    .unsent = tcp_unsent,
    .unread = tcp_unread,
    .room = tcp_room,
    .shutdown = tcp_shutdown,
    .close = tcp_close,
    .tls_version = tcp_tls_version,
};
