/* wire.c: see wire.h. Requests say HTTP/1.0, so that no answer comes in chunks. */
#include "tests/sites/wire.h"

#include "codec/sum/crc32c.h"
#include "server/http/conn.h"

#define CUT_POLL_MS 500

/* One direction. */
struct stream {
  struct byte_writer sent;
  size_t arrived;
  bool closed, close_arrived;
};

struct connection {
  struct list link;
  struct process *client, *server;
  const struct line *line;
  struct stream request, answer;
  bool reset;
  bool outlives_client; /* The server does not notice when the client has gone. */
  struct sim_event carry, serve;
  void (*wake)(void *arg); /* NULL once the client has closed */
  void *arg;

  struct transport *transport; /* NULL once the server has closed */
  size_t read;
  uint64_t sent_ms, read_ms;
  bool observed;
  bool reading, closing;
};

/* The listener and the idle handle of one HTTP server. */
struct port {
  struct list link;
  struct process *process;
  struct http_port *http;
  unsigned long number;
  struct sim_event idle;
};

static struct list connections = {&connections, &connections}, ports = {&ports, &ports};
static struct connection *accepting;
static struct {
  struct slice beginning;
  struct connection *connection;
} held;

void (*wire_observer)(const struct exchange *e);

static struct sim_host *host_of(const struct process *p) {
  return p->killed ? nullptr : p->gw->host;
}

static void connection_release(struct connection *c) {
  if (c->wake || c->transport) return;
  SIM_CHECK(c != held.connection);
  sim_stop(OUTSIDE, &c->carry);
  sim_stop(OUTSIDE, &c->serve);
  list_remove(&c->link);
  byte_writer_free(&c->request.sent);
  byte_writer_free(&c->answer.sent);
  free(c);
}

/* ---- the way between the two ends ---- */

static void serve_fire(struct sim_event *e) {
  struct connection *c = container_of(e, struct connection, serve);
  struct transport *t = c->transport;
  while (c->reading && !c->closing && !c->reset && c->read < c->request.arrived) {
    const uv_buf_t buffer = t->events->buffer(t);
    const size_t len = MIN(buffer.len, c->request.arrived - c->read);
    if (len) memcpy(buffer.base, c->request.sent.data + c->read, len);
    if (!c->read) c->read_ms = now_ms();
    c->read += len;
    t->events->received(t, len ? (ssize_t)len : UV_ENOBUFS);
  }
  if (c->reading && !c->closing && (c->reset || c->request.close_arrived))
    t->events->received(t, c->reset ? UV_ECONNRESET : UV_EOF);
  if (!c->closing) return;
  sim_stop(OUTSIDE, e);
  c->transport = nullptr;
  t->events->closed(t);
  connection_release(c);
}

static void serve_soon(struct connection *c) {
  if (c->transport && !c->serve.heap_at)
    sim_after(OUTSIDE, &c->serve, host_of(c->server), 0, serve_fire);
}

static void ends_wake(struct connection *c) {
  serve_soon(c);
  if (c->wake) c->wake(c->arg);
}

/* Returns whether bytes are left. */
static bool stream_advance(struct stream *s, size_t bytes) {
  s->arrived = MIN(s->arrived + bytes, s->sent.len);
  s->close_arrived = s->closed && s->arrived == s->sent.len;
  return s->arrived < s->sent.len;
}

static uint64_t line_delay_us(const struct line *line) {
  return line->delay_ms * (SIM_MS / 2 + below(SIM_MS));
}

static void carry_fire(struct sim_event *e) {
  struct connection *c = container_of(e, struct connection, carry);
  if (c->reset || c == held.connection) return;
  if ((c->line->cuts && !(c->line->spared && c->line->spared == host_of(c->client))) ||
      world.lines[c->client->site].isolates) {
    sim_after(OUTSIDE, e, nullptr, below(CUT_POLL_MS * SIM_MS), carry_fire);
    return;
  }
  if (chance(c->line->breaks)) {
    c->reset = true;
    if (c->answer.arrived < c->answer.sent.len) COUNT(lost_answers);
  } else {
    const bool more = stream_advance(&c->request, c->line->segment_bytes);
    if (stream_advance(&c->answer, c->line->segment_bytes) || more)
      sim_after(OUTSIDE, e, nullptr, line_delay_us(c->line), carry_fire);
  }
  ends_wake(c);
}

static void carry_soon(struct connection *c) {
  if (!c->carry.heap_at) sim_after(OUTSIDE, &c->carry, nullptr, line_delay_us(c->line), carry_fire);
}

static void stream_write(struct connection *c, struct stream *s, struct slice bytes) {
  put_bytes(&s->sent, bytes);
  SIM_CHECK(!s->sent.failed);
  sim_note(OUTSIDE, crc32c(0, bytes.data, bytes.len));
  carry_soon(c);
}

void wire_kill(struct process *p) {
  p->killed = true;
  list_foreach(it, &connections) {
    struct connection *c = container_of(it, struct connection, link);
    if ((c->client != p || c->outlives_client) && c->server != p) continue;
    c->reset = true;
    ends_wake(c);
  }
}

/* ---- the server's end ---- */

/* Every client is on the server's own machine. */
static int transport_open(struct transport *t, uv_loop_t *loop, int fd) {
  struct http_conn *conn = container_of(t, struct http_conn, transport);
  conn->origin.local = true;
  accepting->transport = t;
  t->state = TAKE(accepting);
  return 0;
}

static int transport_read_start(struct transport *t) {
  struct connection *c = t->state;
  c->reading = true;
  serve_soon(c);
  return 0;
}

static void transport_read_stop(struct transport *t) {
  ((struct connection *)t->state)->reading = false;
}

static void answer_observe(struct connection *c, const uv_buf_t *head) {
  const char *line = (const char *)c->request.sent.data;
  const char *end = line ? memmem(line, c->request.sent.len, " HTTP/", 6) : nullptr;
  if (!wire_observer || c->observed || !end) return;
  c->observed = true;
  wire_observer(&(struct exchange){
      c->client, c->server, text("%.*s", (int)MIN(end - line, 500), line),
      (int)strtol(head->base + strlen("HTTP/1.1 "), nullptr, 10), c->sent_ms, c->read_ms});
}

static int transport_write(struct transport *t, struct transport_write *w, uv_buf_t *bufs,
                           unsigned count) {
  struct connection *c = t->state;
  answer_observe(c, bufs);
  if (c->reset) return UV_EPIPE;
  for (unsigned i = 0; i < count; i++)
    stream_write(c, &c->answer, slice_of(bufs[i].base, bufs[i].len));
  w->queued_bytes = 0;
  if (c->server->site != SITE_OUTSIDE) return 0;
  /* The foreign store runs on kofn's HTTP server, which would give it away. */
  char *name = memmem(c->answer.sent.data, MIN(c->answer.sent.len, 256), "Server: kofn", 12);
  if (name) memset(name + strlen("Server: "), 'x', strlen("kofn"));
  return 0;
}

static size_t transport_unsent(struct transport *t) {
  return 0;
}

static int transport_shutdown(struct transport *t) {
  struct connection *c = t->state;
  c->answer.closed = true;
  carry_soon(c);
  return 0;
}

static void transport_close(struct transport *t, bool reset) {
  struct connection *c = t->state;
  c->closing = true;
  c->reset |= reset;
  transport_shutdown(t);
  ends_wake(c);
}

static uint8_t transport_tls_version(const struct transport *t) {
  return 0;
}

const struct transport_ops wire_transport = {
    transport_open,   transport_read_start,           transport_read_stop, transport_write,
    transport_unsent, .shutdown = transport_shutdown, transport_close,     transport_tls_version};

REPLACE(int, listener_start, struct listener *l, struct env_uv *loop, const char *address) {
  struct port *port = xcalloc(1, sizeof *port);
  port->process = process_of_loop(loop);
  port->number = strtoul(strrchr(address, ':') + 1, nullptr, 10);
  port->http = container_of(l, struct http_port, listener);
  port->http->transport = &wire_transport;
  port->http->server->waker.data = port;
  list_push_back(&ports, &port->link);
  return 0;
}

REPLACE(void, listener_flush, struct listener *l) {}

REPLACE(void, listener_close, struct listener *l) {}

REPLACE(int, getpeername, int fd, __SOCKADDR_ARG address, socklen_t *len) {
  return -1;
}

static void idle_fire(struct sim_event *e) {
  struct port *port = container_of(e, struct port, idle);
  uv_idle_t *idle = &port->http->server->waker;
  sim_after(OUTSIDE, e, host_of(port->process), 1, idle_fire);
  idle->idle_cb(idle);
}

REPLACE(int, uv_idle_init, uv_loop_t *loop, uv_idle_t *idle) {
  return 0;
}

REPLACE(int, uv_idle_start, uv_idle_t *idle, uv_idle_cb cb) {
  struct port *port = idle->data;
  idle->idle_cb = cb;
  if (!port->idle.heap_at) sim_after(OUTSIDE, &port->idle, host_of(port->process), 0, idle_fire);
  return 0;
}

REPLACE(int, uv_idle_stop, uv_idle_t *idle) {
  sim_stop(OUTSIDE, &((struct port *)idle->data)->idle);
  return 0;
}

REPLACE(void, uv_close, uv_handle_t *handle, uv_close_cb cb) {}

/* ---- the client's end ---- */

static struct port *port_find(const char *address) {
  const struct slice site = slice_of(address, strcspn(address, "-."));
  const unsigned long number = strtoul(strrchr(address, ':') + 1, nullptr, 10);
  const int host = address[site.len] == '-' ? address[site.len + 1] - '0' : -1;
  struct port *found = nullptr;
  unsigned count = 0;
  list_foreach(it, &ports) {
    struct port *port = container_of(it, struct port, link);
    const struct process *p = port->process;
    if (!p->killed && port->number == number && slice_eq(site, slice_str(site_names[p->site])) &&
        (host < 0 || host == (int)p->gw->host->index) && below(++count) == 0)
      found = port;
  }
  return found;
}

struct connection *wire_connect(struct process *from, const char *address, void (*wake)(void *arg),
                                void *arg) {
  const struct port *port = from && !from->killed ? port_find(address) : nullptr;
  if (!port) return nullptr;
  const bool near = from == world.story || port->number == ADMIN_PORT;
  struct connection *c = accepting = xcalloc(1, sizeof *c);
  *c = (struct connection){.client = from,
                           .server = port->process,
                           .line = near ? &line_sound : &world.lines[port->process->site],
                           .wake = wake,
                           .arg = arg,
                           .sent_ms = now_ms()};
  c->request.sent.max = c->answer.sent.max = BODY_BYTES_MAX;
  list_push_back(&connections, &c->link);
  COUNT(requests);
  SIM_CHECK(port->http->listener.accepted(&port->http->listener, -1) == 0 && c->transport);
  return c;
}

void wire_send(struct connection *c, struct slice bytes) {
  stream_write(c, &c->request, bytes);
  if (!held.beginning.len || held.connection || !c->client->server ||
      !slice_starts_with(slice_of(c->request.sent.data, c->request.sent.len), held.beginning))
    return;
  held.connection = c;
  c->outlives_client = true;
}

void wire_hold(struct slice beginning) {
  held.beginning = beginning;
}

struct process *wire_held_sender(void) {
  return held.connection ? held.connection->client : nullptr;
}

void wire_release(void) {
  carry_soon(held.connection);
  held.connection = nullptr;
  held.beginning.len = 0;
}

struct text head_find(struct slice head, const char *name) {
  const size_t len = strlen(name);
  const char *at = (const char *)head.data;
  for (size_t left = head.len; left > len + 2;) {
    const size_t line = (size_t)((const char *)memchr(at, '\r', left) - at);
    if (at[len] == ':' && strncasecmp(at, name, len) == 0)
      return text("%.*s", (int)(line - len - 2), at + len + 2);
    at += line + 2;
    left -= line + 2;
  }
  return (struct text){""};
}

struct arrival wire_arrival(const struct connection *c) {
  const uint8_t *bytes = c->answer.sent.data;
  const uint8_t *end = bytes ? memmem(bytes, c->answer.arrived, "\r\n\r\n", 4) : nullptr;
  struct arrival a = {0};
  if (end) {
    a.head = slice_of(bytes, (size_t)(end + 4 - bytes));
    a.body = slice_of(end + 4, c->answer.arrived - a.head.len);
    a.status = (int)strtol((const char *)bytes + strlen("HTTP/1.1 "), nullptr, 10);
    const struct text length = head_find(a.head, "content-length");
    a.whole =
        c->request.sent.data[0] == 'H' || a.status == 204 ||
        (length.s[0] ? a.body.len == strtoull(length.s, nullptr, 10) : c->answer.close_arrived);
  }
  a.broken = !a.whole && (c->reset || c->answer.close_arrived);
  return a;
}

static void connection_trace(const struct connection *c) {
  const struct arrival a = wire_arrival(c);
  const char *line = (const char *)c->request.sent.data;
  const char *end = line ? memmem(line, c->request.sent.len, " HTTP/", 6) : nullptr;
  const struct text from =
      c->client->server ? text("%s-%u", site_names[c->client->site], c->client->gw->host->index)
                        : text(c->client == world.story ? "story" : "command");
  if (!end) return;
  TRACE("    %s -> %s-%u %.*s: %d%s", from.s, site_names[c->server->site],
        c->server->gw->host->index, (int)(end - line), line, a.status, a.whole ? "" : ", broken");
  if (biased("bodies") && a.body.len && (a.body.data[0] == '<' || a.body.data[0] == '{'))
    TRACE("      %.*s", (int)a.body.len, (const char *)a.body.data);
}

void wire_close(struct connection *c) {
  if (!c) return;
  if (OUTSIDE->trace) connection_trace(c);
  c->wake = nullptr;
  c->request.closed = !c->outlives_client;
  carry_soon(c);
  connection_release(c);
}
