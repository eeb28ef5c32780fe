/* server.c: the listener, its connections, their deadlines, and the way down.
 *
 * One timer sweeps the deadlines of all connections; it runs only while there are any. Connections
 * and exchanges (a request with its answer) come from small free lists. `waker` is active while a
 * connection is queued, so that the loop does not sleep over work. */
#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "config/base/hex.h"
#include "server/http/conn.h"

#define SWEEP_MS_MIN 10u
#define SWEEP_MS_MAX 1000u

uint64_t http_server_now(struct http_server *s) {
  return env_now_ms(s->env);
}

const char *http_server_date(struct http_server *s) {
  uint64_t wall_ms = env_wall_ms(s->env);
  if (wall_ms / 1000 != s->date_second || s->date[0] == 0) {
    s->date_second = wall_ms / 1000;
    http_date_format(wall_ms, s->date);
  }
  return s->date;
}

/* splitmix64: ids need not be secret, only different from each other and from another loop's. */
static void next_id(struct http_server *s, char out[17]) {
  uint64_t z = s->id_state += 0x9e3779b97f4a7c15u;
  z = (z ^ z >> 30) * 0xbf58476d1ce4e5b9u;
  z = (z ^ z >> 27) * 0x94d049bb133111ebu;
  z ^= z >> 31;
  for (size_t i = 0; i < 8; i++) hex_byte((uint8_t)(z >> (56 - 8 * i)), HEX_UPPER, out + 2 * i);
  out[16] = 0;
}

/* ---- exchanges ---- */

static void exchange_destroy(struct http_exchange *ex) {
  free(ex->head);
  byte_writer_free(&ex->head_out);
  byte_writer_free(&ex->req.out);
  free(ex);
}

struct http_exchange *http_exchange_new(struct http_conn *conn) {
  struct http_server *s = conn->server;
  struct list *spare = list_pop_front(&s->spare_exchanges);
  struct http_exchange *ex;
  if (spare) {
    ex = container_of(spare, struct http_exchange, spare_link);
    s->spare_exchange_count--;
  } else {
    ex = calloc(1, sizeof *ex);
    if (!ex) return nullptr;
  }
  struct byte_writer out = ex->req.out, head_out = ex->head_out;
  uint8_t *head = ex->head;
  size_t head_cap = ex->head_cap;
  /* Clears all but the table of headers, which header_count guards. */
  size_t table = offsetof(struct http_exchange, req.headers);
  size_t behind = table + sizeof ex->req.headers;
  memset(ex, 0, table);
  memset((char *)ex + behind, 0, sizeof *ex - behind);
  ex->req.out = (struct byte_writer){.data = out.data, .cap = out.cap};
  ex->req.out.max = HTTP_OUT_HEADERS_BYTES_MAX;
  ex->head_out = (struct byte_writer){.data = head_out.data, .cap = head_out.cap};
  ex->head = head;
  ex->head_cap = head_cap;
  ex->req.conn = conn;
  ex->req.body.ops = &http_body_ops;
  ex->req.origin = conn->origin;
  ex->close_after = conn->relayed;
  if (!conn->origin.secure) { /* Otherwise the client's TLS has ended at a proxy. */
    ex->req.origin.tls_version = conn->transport.ops->tls_version(&conn->transport);
    ex->req.origin.secure = ex->req.origin.tls_version != 0;
    if (conn->transport.ops->tls_cipher)
      ex->tls_cipher = conn->transport.ops->tls_cipher(&conn->transport);
  }
  ex->req.started_ms = http_server_now(s);
  next_id(s, ex->req.id);
  return ex;
}

void http_exchange_free(struct http_server *s, struct http_exchange *ex) {
  if (!ex) return;
  if (ex->wait.timer.armed) env_timer_stop(s->env, &ex->wait.timer);
  if (ex->put_back.data) explicit_bzero(ex->put_back.data, ex->put_back.len);
  free(TAKE(ex->put_back.data));
  if (s->spare_exchange_count == HTTP_SPARE_EXCHANGES_MAX ||
      ex->head_cap + ex->head_out.cap + ex->req.out.cap > HTTP_SPARE_BYTES_MAX) {
    exchange_destroy(ex);
    return;
  }
  list_push_front(&s->spare_exchanges, &ex->spare_link);
  s->spare_exchange_count++;
}

/* ---- connections ---- */

static struct http_conn *conn_new(struct http_server *s, const struct transport_ops *transport) {
  struct list *spare = list_pop_front(&s->spare_conns);
  struct http_conn *conn;
  if (spare) {
    conn = container_of(spare, struct http_conn, link);
    s->spare_conn_count--;
    memset(conn, 0, sizeof *conn);
  } else {
    conn = calloc(1, sizeof *conn);
    if (!conn) return nullptr;
  }
  conn->server = s;
  conn->transport.ops = transport;
  conn->transport.events = &http_conn_events;
  list_push_back(&s->conns, &conn->link);
  s->conns_open++;
  HTTP_COUNT(s->stats.connections, 1);
  HTTP_COUNT(s->stats.connections_open, 1);
  return conn;
}

void http_conn_release(struct http_conn *conn) {
  struct http_server *s = conn->server;
  list_remove(&conn->wake_link);
  list_remove(&conn->link);
  free(TAKE(conn->buf));
  s->conns_open--;
  s->conns_throttled -= conn->throttled;
  HTTP_COUNT(s->stats.connections_open, -1);
  if (s->spare_conn_count < HTTP_SPARE_CONNS_MAX) {
    list_push_front(&s->spare_conns, &conn->link);
    s->spare_conn_count++;
  } else {
    free(conn);
  }
  if (s->draining && s->conns_open == 0) http_server_wake(s, nullptr);
}

static struct http_origin origin_of_socket(int fd) {
  struct sockaddr_storage peer = {0};
  socklen_t len = sizeof peer;
  if (getpeername(fd, (struct sockaddr *)&peer, &len) < 0) return (struct http_origin){0};
  struct ip ip = ip_of_socket(&peer);
  return (struct http_origin){.ip = ip, .local = ip_is_loopback(&ip)};
}

static void conn_reset(struct http_conn *conn, int fd) {
  conn->transport.ops = &transport_tcp;
  (void)transport_tcp.open(&conn->transport, env_uv_loop(conn->server->env_uv), fd);
  http_conn_kill(conn, ERR_CLIENT_GONE, true);
}

void http_conn_open(struct http_conn *conn, int fd) {
  struct http_server *s = conn->server;
  struct throttle_client client = {.ip = &conn->origin.ip};
  /* A proxy's own connections carry many clients. */
  conn->throttled =
      !ip_nets_contain(s->limits.trusted_proxies, client.ip) &&
      !throttle_spend(s->limits.throttle, THROTTLE_CONNECTIONS, client, http_server_now(s));
  s->conns_throttled += conn->throttled;
  if (conn->throttled && s->conns_throttled > HTTP_OVERFLOW_MAX)
    conn_reset(conn, fd);
  else if (conn->transport.ops->open(&conn->transport, env_uv_loop(s->env_uv), fd) < 0)
    http_conn_kill(conn, ERR_CLIENT_GONE, true);
  else
    http_conn_start(conn);
}

static int conn_accept(struct http_server *s, const struct transport_ops *transport, int fd,
                       const struct http_origin *relayed) {
  struct http_conn *conn = conn_new(s, transport);
  if (!conn) return -ENOMEM;
  /* Connections that wait to be told of their own limit take no other client's place. */
  unsigned served = s->conns_open - s->conns_throttled;
  if (served > s->limits.connections_max + HTTP_OVERFLOW_MAX) {
    conn_reset(conn, fd);
    return 0;
  }
  conn->overflow = served > s->limits.connections_max;
  conn->relayed = relayed;
  conn->origin = relayed ? *relayed : origin_of_socket(fd);
  conn->speaker = conn->origin.ip;
  if (!s->sweep.armed) env_timer_start(s->env, &s->sweep, s->sweep_ms);
  if (!http_conn_is_trusted(conn))
    http_conn_open(conn, fd);
  else if (http_preface_start(conn, fd) < 0)
    conn_reset(conn, fd);
  return 0;
}

static int on_connection(struct listener *l, int fd) {
  struct http_port *port = container_of(l, struct http_port, listener);
  return conn_accept(port->server, port->transport, fd, nullptr);
}

int http_server_adopt(struct http_server *s, int fd, const struct http_origin *origin) {
  return conn_accept(s, &transport_tcp, fd, origin);
}

static void on_sweep(struct env_timer *timer) {
  struct http_server *s = container_of(timer, struct http_server, sweep);
  uint64_t now = http_server_now(s);
  /* A connection is freed only in its own turn, so the list stands still here. */
  list_foreach(it, &s->conns) http_conn_check(container_of(it, struct http_conn, link), now);
  if (s->conns_open) env_timer_start(s->env, &s->sweep, s->sweep_ms);
}

/* ---- the loop's next turn ---- */

static void on_wake(uv_idle_t *idle) {
  struct http_server *s = container_of(idle, struct http_server, waker);
  struct list now;
  list_init(&now);
  list_splice_back(&now, &s->awake); /* Connections queued from here on wait for the next turn. */
  struct list *link;
  while ((link = list_pop_front(&now)))
    http_conn_turn(container_of(link, struct http_conn, wake_link));
  if (!list_empty(&s->awake)) return;
  uv_idle_stop(&s->waker);
  if (s->draining && s->conns_open == 0 && !s->drained_told) {
    s->drained_told = true;
    env_timer_stop(s->env, &s->sweep);
    if (s->drained) s->drained(s->drained_arg);
  }
}

void http_server_wake(struct http_server *s, struct http_conn *conn) {
  if (conn && !list_linked(&conn->wake_link)) list_push_back(&s->awake, &conn->wake_link);
  if (!uv_is_closing((uv_handle_t *)&s->waker)) uv_idle_start(&s->waker, on_wake);
}

/* ---- start and end ---- */

static void server_destroy(struct http_server *s) {
  struct list *link;
  while ((link = list_pop_front(&s->spare_conns))) free(container_of(link, struct http_conn, link));
  while ((link = list_pop_front(&s->spare_exchanges)))
    exchange_destroy(container_of(link, struct http_exchange, spare_link));
  free(s);
}

static void on_listener_closed(struct listener *l) {
  struct http_server *s = container_of(l, struct http_port, listener)->server;
  if (--s->handles_open == 0) server_destroy(s);
}

static void on_waker_closed(uv_handle_t *handle) {
  struct http_server *s = container_of(handle, struct http_server, waker);
  if (--s->handles_open == 0) server_destroy(s);
}

static uint64_t sweep_interval(const struct http_limits *limits) {
  uint64_t least = MIN(limits->header_timeout_ms, limits->idle_timeout_ms);
  least = MIN(least, limits->body_timeout_ms);
  return MAX((uint64_t)SWEEP_MS_MIN, MIN((uint64_t)SWEEP_MS_MAX, least / 4));
}

int http_server_listen(struct http_server *s, const char *address,
                       const struct transport_ops *transport) {
  assert(s->port_count < HTTP_PORTS_MAX);
  struct http_port *port = &s->ports[s->port_count];
  *port = (struct http_port){.server = s, .transport = transport};
  port->listener = (struct listener){.accepted = on_connection, .closed = on_listener_closed};
  port->listener.for_clients = !s->limits.uses_reserve;
  int err = listener_start(&port->listener, s->env_uv, address);
  if (err < 0) return err;
  s->port_count++;
  s->handles_open++;
  return 0;
}

int http_server_start(struct env_uv *env, const char *address,
                      const struct transport_ops *transport, const struct http_handler *handler,
                      const struct http_limits *limits, struct http_server **ret_server) {
  struct http_server *s = calloc(1, sizeof *s);
  if (!s) return -ENOMEM;
  s->env_uv = env;
  s->env = env_uv_env(env);
  s->handler = *handler;
  s->limits = *limits;
  s->sweep.fire = on_sweep;
  s->sweep_ms = sweep_interval(limits);
  list_init(&s->conns);
  list_init(&s->awake);
  list_init(&s->spare_conns);
  list_init(&s->spare_exchanges);
  env_random(s->env, &s->id_state, sizeof s->id_state);
  int err = http_server_listen(s, address, transport);
  if (err < 0) {
    free(s);
    return err;
  }
  uv_idle_init(env_uv_loop(env), &s->waker); /* cannot fail */
  s->handles_open++;
  *ret_server = s;
  return 0;
}

void http_server_pause(struct http_server *s, uint64_t ms) {
  for (unsigned i = 0; i < s->port_count; i++) listener_pause(&s->ports[i].listener, ms);
}

void http_server_leave_ports(struct http_server *s) {
  for (unsigned i = 0; i < s->port_count; i++) listener_close(&s->ports[i].listener);
}

void http_server_drain(struct http_server *s, void (*drained)(void *arg), void *arg) {
  s->drained = drained;
  s->drained_arg = arg;
  s->draining = true;
  for (unsigned i = 0; i < s->port_count; i++) {
    listener_flush(&s->ports[i].listener);
    listener_close(&s->ports[i].listener);
  }
  s->limits.idle_timeout_ms = MIN(s->limits.idle_timeout_ms, (uint64_t)HTTP_NOTICE_MS);
  s->sweep_ms = sweep_interval(&s->limits);
  env_timer_start(s->env, &s->sweep, s->sweep_ms);
  http_server_wake(s, nullptr);
}

void http_server_abort(struct http_server *s) {
  list_foreach(it, &s->conns)
      http_conn_kill(container_of(it, struct http_conn, link), ERR_CLIENT_GONE, true);
}

void http_server_free(struct http_server *s) {
  if (!s) return;
  assert(s->conns_open == 0);
  env_timer_stop(s->env, &s->sweep);
  http_server_leave_ports(s);
  uv_close((uv_handle_t *)&s->waker, on_waker_closed);
}

int http_server_port(const struct http_server *s) {
  return listener_port(&s->ports[0].listener);
}

void http_stats_get(const struct http_server *s, struct http_stats *ret) {
  const uint64_t *from = (const uint64_t *)&s->stats;
  uint64_t *to = (uint64_t *)ret;
  static_assert(sizeof *ret % sizeof *to == 0, "counters only");
  for (size_t i = 0; i < sizeof *ret / sizeof *to; i++)
    to[i] = __atomic_load_n(&from[i], __ATOMIC_RELAXED);
}
