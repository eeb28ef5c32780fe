/* preface.c: waits for the first bytes from a trusted proxy, before the transport gets the socket.
 *
 *   accept -> peek -> take the PROXY protocol's preface, if there is one -> http_conn_open
 *
 * Only the preface leaves the socket, so a TLS handshake can follow it as well as a request. */
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "config/base/log_limit.h"
#include "server/http/conn.h"

/* A part of a preface keeps the socket readable, so polling pauses between two looks. */
#define PREFACE_PAUSE_MS 20

struct http_preface {
  struct http_conn *conn;
  int fd;
  uv_poll_t poll;
  struct env_timer pause;
  uint64_t deadline_ms; /* 0 until the first byte */
};

static void on_closed(uv_handle_t *handle) {
  struct http_preface *p = container_of(handle, struct http_preface, poll);
  struct http_conn *conn = p->conn;
  int fd = p->fd;
  free(TAKE(conn->preface));
  if (conn->dead) {
    close(fd);
    http_conn_events.closed(&conn->transport);
  } else {
    http_conn_open(conn, fd);
  }
}

static void preface_refuse(struct http_conn *conn, const char *why) {
  char ip[IP_TEXT_BYTES];
  HTTP_COUNT(conn->server->stats.bad_requests, 1);
  log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, why, "http", "the PROXY protocol header from %s %s",
              ip_format(&conn->origin.ip, ip), why);
  http_conn_kill(conn, ERR_CLIENT_GONE, true);
}

/* The bytes behind a preface are the client's, so their headers count only if it is trusted too. */
static void preface_believe(struct http_conn *conn, struct http_origin said) {
  conn->speaker = said.ip;
  said.local = conn->origin.local && ip_is_loopback(&said.ip);
  if (!ip_is_known(&said.ip)) said.ip = conn->origin.ip;
  conn->origin = said;
}

static void preface_await_rest(struct http_preface *p, bool disconnected) {
  struct http_server *s = p->conn->server;
  if (!p->deadline_ms) p->deadline_ms = http_server_now(s) + s->limits.header_timeout_ms;
  if (disconnected || http_server_now(s) >= p->deadline_ms) {
    preface_refuse(p->conn, "is incomplete");
    return;
  }
  uv_poll_stop(&p->poll);
  env_timer_start(s->env, &p->pause, PREFACE_PAUSE_MS);
}

static void on_readable(uv_poll_t *poll, int status, int events) {
  struct http_preface *p = container_of(poll, struct http_preface, poll);
  uint8_t bytes[HTTP_PREFACE_BYTES_MAX];
  ssize_t n = status < 0 ? 0 : recv(p->fd, bytes, sizeof bytes, MSG_PEEK);
  if (n < 0 && (errno == EAGAIN || errno == EINTR)) return;
  if (n <= 0) {
    http_conn_kill(p->conn, ERR_CLIENT_GONE, false);
    return;
  }
  struct http_origin said;
  int len = http_origin_parse_preface(slice_of(bytes, (size_t)n), &said);
  if (len == ERR_NOT_FOUND) {
    http_preface_end(p);
  } else if (len < 0) {
    preface_refuse(p->conn, len == ERR_TOO_LARGE ? "is too long" : "is malformed");
  } else if (len == 0) {
    preface_await_rest(p, events & UV_DISCONNECT);
  } else if (recv(p->fd, bytes, (size_t)len, 0) != len) {
    http_conn_kill(p->conn, ERR_CLIENT_GONE, true);
  } else {
    preface_believe(p->conn, said);
    http_preface_end(p);
  }
}

static void preface_poll(struct env_timer *pause) {
  struct http_preface *p = container_of(pause, struct http_preface, pause);
  if (uv_poll_start(&p->poll, UV_READABLE | UV_DISCONNECT, on_readable) < 0)
    http_conn_kill(p->conn, ERR_CLIENT_GONE, true);
}

int http_preface_start(struct http_conn *conn, int fd) {
  struct http_preface *p = malloc(sizeof *p);
  if (!p) return -ENOMEM;
  *p = (struct http_preface){.conn = conn, .fd = fd, .pause.fire = preface_poll};
  int err = uv_poll_init(env_uv_loop(conn->server->env_uv), &p->poll, fd);
  if (err < 0) {
    free(p);
    return err;
  }
  conn->preface = p;
  conn->since_ms = http_server_now(conn->server);
  preface_poll(&p->pause);
  return 0;
}

void http_preface_end(struct http_preface *p) {
  env_timer_stop(p->conn->server->env, &p->pause);
  if (!uv_is_closing((uv_handle_t *)&p->poll)) uv_close((uv_handle_t *)&p->poll, on_closed);
}
