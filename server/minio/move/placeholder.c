/* placeholder.c: answers on the host's ports during a move, and hands them over to the real host.
 *
 *   health check, admin API, console -> 200 for liveness, and otherwise 503, at once
 *   S3 request -> held -> the real host serves: relayed to it (server/http/relay.h)
 *                      -> HOLD_MS have passed, or the start has failed: 503, which clients retry
 *
 * The parent opens the listening sockets, and the placeholder and then the real host accept on
 * them. A port is therefore never closed, and never has two servers. The placeholder is a child
 * process, which follows the parent's orders and ends after its last connection. */
#include <errno.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/config.h"
#include "server/http/relay.h"
#include "server/minio/minio.h"
#include "server/minio/move/steps.h"
#include "server/xml/write.h"
#include "storage/loop/env_uv_fiber.h"
#include "storage/loop/listen.h"

#define MOVING "kofn is migrating MinIO's data, and serves when that is done"
#define BUFFER_BYTES (1u << 20)
#define ANSWER_BYTES_MAX 4096
#define CONNECTIONS_MAX 1024
#define HELD_MAX 256  /* The other connections stay free for health checks. */
#define HOLD_MS 25000 /* AWS's SDK for Java waits 30 s for an answer; most clients wait 60 s. */
#define POLL_MS 10
#define PATIENCE_MS 5000 /* of the parent with the placeholder */

enum port { PORT_S3, PORT_S3_TLS, PORT_ADMIN, PORT_CONSOLE, PORTS };
enum channel_end { OF_PARENT, OF_PLACEHOLDER };

/* The parent announces each later stage in a message of one byte. It may skip some. */
enum stage {
  STAGE_HOLD,
  STAGE_PAUSE, /* Accept no more, and confirm that. */
  STAGE_RELAY, /* The real host serves. */
  STAGE_END,   /* No host will answer. */
};

/* Returns NULL for a port that is not used. */
static const char *port_address(const struct config *s, enum port port) {
  const char *const addresses[PORTS] = {s->server.s3_listen, s->server.s3_tls_listen,
                                        s->server.admin_listen, s->server.console_listen};
  return addresses[port] && strcmp(addresses[port], "off") != 0 ? addresses[port] : nullptr;
}

static void stage_send(int channel, enum stage stage) {
  send(channel, &(uint8_t){stage}, 1, MSG_DONTWAIT | MSG_NOSIGNAL);
}

/* ---- the answers ---- */

struct placeholder {
  const struct attempt *attempt;
  int channel;
  enum stage stage;
  struct http_server *servers[PORTS];
  unsigned held_count;
  struct http_request *held[HELD_MAX];
};

static bool liveness_answered(struct http_request *req, const char *path) {
  const bool asked = slice_eq(req->path, slice_str(path)) &&
                     (req->method == HTTP_M_GET || req->method == HTTP_M_HEAD);
  http_close_after(req); /* The client's next connection may reach the real host. */
  if (asked)
    http_respond(req, 200, SLICE_LIT(""));
  else
    http_header_add(req, "Retry-After", "5");
  return asked;
}

static void error_describe(void *arg, int status, const char *code, const char *message,
                           const char *request_id, struct byte_writer *body) {
  xml_open(body, "Error", nullptr);
  xml_text(body, "Code", slice_str(code));
  xml_text(body, "Message", slice_str(message));
  xml_close(body, "Error");
}

static void client_answer(void *arg, struct http_request *req) {
  if (liveness_answered(req, MINIO_HEALTH_PREFIX "live")) return;
  _cleanup_(byte_writer_free) struct byte_writer body = {.max = ANSWER_BYTES_MAX};
  error_describe(arg, 503, "ServiceUnavailable", MOVING, req->id, &body);
  http_header_add(req, "Content-Type", "application/xml");
  http_respond(req, 503, slice_of(body.data, body.len));
}

static void client_hold(void *arg, struct http_request *req) {
  struct placeholder *p = arg;
  const bool is_check = slice_starts_with(req->path, SLICE_LIT(MINIO_HEALTH_PREFIX));
  if (p->held_count == HELD_MAX || (is_check && p->stage != STAGE_RELAY))
    client_answer(p, req);
  else
    p->held[p->held_count++] = req;
}

/* The token does not exist yet. This machine gets the progress without it. */
static void admin_answer(void *arg, struct http_request *req) {
  const struct move_shared *shared = arg;
  if (liveness_answered(req, "/health/live")) return;
  char progress[MOVE_PROGRESS_BYTES] = "";
  if (req->origin.local)
    memcpy(progress, shared->progress[shared->progress_at], sizeof progress - 1);
  json_auto_t *doc =
      json_pack("{s:b, s:s++}", "moving", true, "error", MOVING, progress[0] ? "; " : "", progress);
  _cleanup_free_ char *text = json_dumps(doc, 0);
  http_header_add(req, "Content-Type", "application/json");
  http_respond(req, 503, slice_str(text));
}

static void held_advance(struct placeholder *p) {
  const uint64_t now_ms = env_now_ms(fiber_env());
  unsigned kept = 0;
  for (unsigned i = 0; i < p->held_count; i++) {
    struct http_request *req = p->held[i];
    const int err = p->stage == STAGE_RELAY ? http_relay_send(req, p->channel) : -EAGAIN;
    if (err == 0) continue;
    if (err != -EAGAIN || p->stage == STAGE_END || now_ms - req->started_ms >= HOLD_MS)
      client_answer(p, req);
    else
      p->held[kept++] = req;
  }
  p->held_count = kept;
}

/* ---- the child ---- */

static void servers_start(struct placeholder *p) {
  const struct config *s = p->attempt->move->config;
  struct tls *tls = p->attempt->move->tls;
  const struct transport_ops *required = tls ? &tls->required.ops : &transport_tcp;
  const struct transport_ops *optional = tls ? &tls->optional.ops : &transport_tcp;
  const struct http_limits limits = {s->server.header_timeout_ms, s->server.idle_timeout_ms,
                                     s->server.body_timeout_ms, CONNECTIONS_MAX,
                                     .trusted_proxies = &s->server.trusted_proxies};
  const struct {
    const struct transport_ops *transport;
    struct http_handler handler;
  } ports[PORTS] = {
      {s->server.s3_tls_listen ? &transport_tcp : required, {client_hold, error_describe, p}},
      {required, {client_hold, error_describe, p}},
      {optional, {admin_answer, error_describe, p->attempt->shared}},
      {optional, {client_answer, error_describe, p}}};
  for (enum port i = 0; i < PORTS; i++) {
    const char *address = port_address(s, i);
    if (!address) continue;
    const int err = http_server_start(env_uv_of(fiber_env()), address, ports[i].transport,
                                      &ports[i].handler, &limits, &p->servers[i]);
    if (err < 0) log_warn("move", "cannot listen on %s: %s", address, err_words(err));
  }
}

static void stage_follow(struct placeholder *p) {
  uint8_t stage;
  if (recv(p->channel, &stage, 1, MSG_DONTWAIT) != 1) return;
  p->stage = stage;
  for (enum port i = 0; i < PORTS; i++) {
    if (!p->servers[i]) continue;
    if (stage == STAGE_PAUSE) http_server_pause(p->servers[i], UINT32_MAX);
    if (stage == STAGE_RELAY) http_server_leave_ports(p->servers[i]);
    if (stage == STAGE_END) http_server_drain(p->servers[i], nullptr, nullptr);
  }
  if (stage == STAGE_PAUSE) stage_send(p->channel, STAGE_PAUSE);
}

static bool has_connections(const struct placeholder *p) {
  struct http_stats stats = {0};
  for (enum port i = 0; i < PORTS && stats.connections_open == 0; i++)
    if (p->servers[i]) http_stats_get(p->servers[i], &stats);
  return stats.connections_open > 0;
}

static _waits_ void placeholder_serve(void *arg) {
  struct placeholder *p = arg;
  struct tls *tls = p->attempt->move->tls;
  servers_start(p);
  for (unsigned turn = 1; p->stage < STAGE_RELAY || has_connections(p); turn++) {
    fiber_sleep(POLL_MS);
    stage_follow(p);
    held_advance(p);
    if (tls && turn % (TLS_REFRESH_MS / POLL_MS) == 0) tls_refresh(tls, time(nullptr), false);
  }
  _exit(CMD_OK);
}

int placeholder_run(struct attempt *a) {
  struct placeholder p = {a, a->move->channel[OF_PLACEHOLDER]};
  struct cpu_lanes *lanes;
  struct env_uv *env;
  uv_loop_t loop;
  int err = uv_loop_init(&loop);
  if (err == 0) err = cpu_lanes_start(1, &lanes);
  if (err == 0) err = env_uv_open(&loop, lanes, BUFFER_BYTES, &env);
  if (err == 0) env_uv_run_fiber(env, placeholder_serve, &p);
  log_warn("move", "cannot answer the liveness check: %s", err_words(err));
  return CMD_FAILED;
}

/* ---- the parent ---- */

bool placeholder_prepare(struct move *m) {
  if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, m->channel) < 0) {
    log_warn("move", "cannot answer the liveness check: %s", err_words(-errno));
    return false;
  }
  for (enum port i = 0; i < PORTS; i++)
    if (port_address(m->config, i)) listen_early(port_address(m->config, i));
  return true;
}

static bool has_ended(struct move *m) {
  if (m->placeholder && waitpid(m->placeholder, nullptr, WNOHANG) != 0) {
    m->placeholder = 0;
    close(m->channel[OF_PARENT]);
    close(m->channel[OF_PLACEHOLDER]);
  }
  return !m->placeholder;
}

/* Otherwise a client could get the placeholder's 503 after the real host has said it is ready. */
void placeholder_pause(struct move *m) {
  uint8_t confirmation;
  if (has_ended(m)) return;
  stage_send(m->channel[OF_PARENT], STAGE_PAUSE);
  for (unsigned ms = 0; ms < PATIENCE_MS && !has_ended(m); ms += POLL_MS) {
    if (recv(m->channel[OF_PARENT], &confirmation, 1, MSG_DONTWAIT) == 1) return;
    usleep(POLL_MS * 1000);
  }
}

_waits_ void placeholder_relieve(void *move, struct http_server *s3) {
  struct move *m = move;
  if (has_ended(m)) return;
  stage_send(m->channel[OF_PARENT], STAGE_RELAY);
  while (fiber_sleep(POLL_MS) == 0 && !has_ended(m))
    while (http_relay_accept(s3, m->channel[OF_PARENT]) == 0) continue;
}

void placeholder_stop(struct move *m) {
  listen_release_all();
  if (has_ended(m)) return;
  stage_send(m->channel[OF_PARENT], STAGE_END);
  for (unsigned ms = 0; !has_ended(m); ms += POLL_MS) {
    if (ms == PATIENCE_MS) kill(m->placeholder, SIGKILL);
    usleep(POLL_MS * 1000);
  }
}
