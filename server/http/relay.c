/* relay.c: see relay.h.
 *
 * While it runs, the relay receives the events of the client's transport in place of conn.c. Each
 * direction has one buffer, and is not read while that is being written. When the other server has
 * ended its answer, conn.c gets the connection back and closes it like any other. */
#include "server/http/relay.h"

#include <errno.h>
#include <unistd.h>

#include "config/base/alloc.h"
#include "server/http/conn.h"

struct relay {
  struct http_conn *conn;
  struct transport server;
  struct transport_write to_server, to_client;
  unsigned callbacks_owed; /* the close of `server`, and a queued write to the client */
  bool ended;
  uint8_t request[HTTP_HEAD_BYTES_MAX + HTTP_READ_BYTES], answer[HTTP_READ_BYTES];
};

static void relay_unref(struct relay *r) {
  if (--r->callbacks_owed == 0) free(r);
}

static void relay_end(struct relay *r, bool failed) {
  struct http_conn *conn = r->conn;
  if (r->ended) return;
  r->ended = true;
  transport_tcp.close(&r->server, false);
  conn->transport.events = &http_conn_events;
  if (!conn->dead) conn->transport.ops->read_stop(&conn->transport);
  conn->reading = false;
  conn->ex->answered = conn->ex->close_after = true;
  if (failed) http_conn_kill(conn, ERR_CLIENT_GONE, true);
  http_conn_wake(conn);
}

/* ---- from the client to the server ---- */

static struct relay *relay_of_client(struct transport *t) {
  return container_of(t, struct http_conn, transport)->ex->req.user;
}

/* A server that takes no more bytes may still have answered, so a failed write ends nothing. */
static void on_request_written(struct transport_write *w, int err) {
  struct relay *r = container_of(w, struct relay, to_server);
  if (r->ended || err < 0) return;
  struct transport *client = &r->conn->transport;
  if (r->conn->eof)
    transport_tcp.shutdown(&r->server);
  else if (client->ops->read_start(client) < 0)
    relay_end(r, true);
}

static void request_write(struct relay *r, size_t len) {
  uv_buf_t buf = uv_buf_init((char *)r->request, (unsigned)len);
  r->conn->transport.ops->read_stop(&r->conn->transport);
  const int err = transport_tcp.write(&r->server, &r->to_server, &buf, 1);
  if (err < 0 || r->to_server.queued_bytes == 0) on_request_written(&r->to_server, err);
}

static uv_buf_t on_request_buffer(struct transport *t) {
  return uv_buf_init((char *)relay_of_client(t)->request, HTTP_READ_BYTES);
}

static void on_request_bytes(struct transport *t, ssize_t n) {
  struct relay *r = relay_of_client(t);
  if (n > 0) {
    request_write(r, (size_t)n);
  } else if (n == UV_EOF) {
    t->ops->read_stop(t);
    r->conn->eof = true;
    transport_tcp.shutdown(&r->server);
  } else {
    relay_end(r, true);
  }
}

static const struct transport_events client_events = {on_request_buffer, on_request_bytes};

/* ---- from the server to the client ---- */

static void on_answer_written(struct transport_write *w, int err) {
  struct relay *r = container_of(w, struct relay, to_client);
  r->conn->ex->writing = false;
  if (r->ended)
    http_conn_wake(r->conn);
  else if (err < 0 || r->conn->dead || transport_tcp.read_start(&r->server) < 0)
    relay_end(r, true);
  relay_unref(r);
}

static uv_buf_t on_answer_buffer(struct transport *t) {
  return uv_buf_init((char *)container_of(t, struct relay, server)->answer, HTTP_READ_BYTES);
}

static void on_answer_bytes(struct transport *t, ssize_t n) {
  struct relay *r = container_of(t, struct relay, server);
  struct http_conn *conn = r->conn;
  uv_buf_t buf = uv_buf_init((char *)r->answer, (unsigned)MAX(n, 0));
  if (n < 0 || conn->transport.ops->write(&conn->transport, &r->to_client, &buf, 1) < 0) {
    relay_end(r, n != UV_EOF);
  } else if (r->to_client.queued_bytes > 0) {
    transport_tcp.read_stop(t);
    r->callbacks_owed++;
    /* These let http_conn_check end a client that does not read. */
    conn->ex->writing = true;
    conn->ex->seen_unsent = SIZE_MAX;
  }
}

static void on_server_shutdown_failed(struct transport *t) {}

static void on_server_closed(struct transport *t) {
  relay_unref(container_of(t, struct relay, server));
}

static const struct transport_events server_events = {on_answer_buffer, on_answer_bytes,
                                                      on_server_shutdown_failed, on_server_closed};

static void relay_start(struct http_exchange *ex, int fd) {
  struct http_conn *conn = ex->req.conn;
  struct relay *r = ex->req.user = alloc_checked(calloc(1, sizeof *r));
  r->conn = conn;
  r->server.events = &server_events;
  r->to_server.done = on_request_written;
  r->to_client.done = on_answer_written;
  r->callbacks_owed = 1;
  ex->req.gone = nullptr;
  list_remove(&conn->wake_link);
  conn->transport.events = &client_events;
  if (transport_tcp.open(&r->server, env_uv_loop(conn->server->env_uv), fd) < 0 ||
      transport_tcp.read_start(&r->server) < 0) {
    relay_end(r, true);
    return;
  }
  const uint8_t *blank_line = memmem(ex->head, ex->head_cap, "\r\n\r\n", 4);
  const size_t head_len = (size_t)(blank_line + 4 - ex->head), ahead_len = conn->in_len;
  memcpy(r->request, ex->head, head_len);
  if (ahead_len) memcpy(r->request + head_len, conn->in, ahead_len);
  http_conn_consume(conn, ahead_len);
  request_write(r, head_len + ahead_len);
}

/* ---- the channel ---- */

struct parcel {
  struct http_origin origin;
  struct iovec data;
  alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(int))];
};

static struct msghdr parcel_message(struct parcel *p) {
  p->data = (struct iovec){&p->origin, sizeof p->origin};
  return (struct msghdr){.msg_iov = &p->data,
                         .msg_iovlen = 1,
                         .msg_control = p->control,
                         .msg_controllen = sizeof p->control};
}

int http_relay_send(struct http_request *req, int channel) {
  int pair[2];
  if (req->conn->dead) return req->conn->dead;
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair) < 0) return -errno;
  struct parcel parcel = {req->origin};
  const struct msghdr message = parcel_message(&parcel);
  struct cmsghdr *rights = (struct cmsghdr *)(void *)parcel.control;
  *rights = (struct cmsghdr){
      .cmsg_len = CMSG_LEN(sizeof(int)), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
  memcpy(CMSG_DATA(rights), &pair[1], sizeof(int));
  const int err = sendmsg(channel, &message, MSG_DONTWAIT | MSG_NOSIGNAL) < 0 ? -errno : 0;
  close(pair[1]);
  if (err < 0)
    close(pair[0]);
  else
    relay_start(http_exchange_of(req), pair[0]);
  return err;
}

int http_relay_accept(struct http_server *s, int channel) {
  struct parcel parcel = {0};
  struct msghdr message = parcel_message(&parcel);
  if (recvmsg(channel, &message, MSG_DONTWAIT | MSG_CMSG_CLOEXEC) < 0) return -errno;
  const struct cmsghdr *rights = CMSG_FIRSTHDR(&message);
  if (!rights) return ERR_INVALID;
  int fd;
  memcpy(&fd, CMSG_DATA(rights), sizeof fd);
  const int err = http_server_adopt(s, fd, &parcel.origin);
  if (err < 0) close(fd);
  return err;
}
