/* placeholder.c: answers on the host's ports during a move. The liveness checks succeed, and every
 * other request gets 503, which S3 clients retry. */
#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/config.h"
#include "server/cmd/server/steps.h"
#include "server/http/http.h"
#include "server/minio/health.h"
#include "server/xml/write.h"
#include "storage/loop/env_uv_fiber.h"

#define MOVING "kofn is migrating MinIO's data, and serves when that is verified"
#define BUFFER_BYTES (1u << 20)
#define ANSWER_BYTES_MAX 4096
#define CONNECTIONS_MAX 1024

static bool liveness_answered(struct http_request *req, const char *path) {
  const bool asked = slice_eq(req->path, slice_str(path)) &&
                     (req->method == HTTP_M_GET || req->method == HTTP_M_HEAD);
  http_close_after(req); /* The connection would not reach the real host. */
  if (asked)
    http_respond(req, 200, SLICE_LIT(""));
  else
    http_header_add(req, "Retry-After", "5");
  return asked;
}

static void error_describe(void *arg, int status, const char *code, const char *message,
                           const char *request_id, struct byte_writer *body) {
  xml_open(body, "Error", NULL);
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

/* The progress names a bucket, so other machines do not get it. */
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

static _waits_ void placeholder_serve(void *arg) {
  const struct attempt *a = arg;
  const struct config *s = a->move->config;
  struct tls *tls = a->move->tls;
  const struct transport_ops *required = tls ? &tls->required.ops : &transport_tcp;
  const struct transport_ops *optional = tls ? &tls->optional.ops : &transport_tcp;
  const struct http_handler client = {client_answer, error_describe};
  const struct http_handler admin = {admin_answer, error_describe, a->shared};
  const struct http_limits limits = {s->server.header_timeout_ms,
                                     s->server.idle_timeout_ms,
                                     s->server.body_timeout_ms,
                                     CONNECTIONS_MAX,
                                     .alone = true,
                                     .trusted_proxies = &s->server.trusted_proxies};
  const struct {
    const char *address;
    const struct transport_ops *transport;
    const struct http_handler *handler;
  } ports[] = {{s->server.s3_listen, s->server.s3_tls_listen ? &transport_tcp : required, &client},
               {s->server.s3_tls_listen, required, &client},
               {s->server.admin_listen, optional, &admin},
               {s->server.console_listen, optional, &client}};
  for (size_t i = 0; i < ARRAY_LEN(ports); i++) {
    struct http_server *server;
    if (!ports[i].address || strcmp(ports[i].address, "off") == 0) continue;
    const int err = http_server_start(env_uv_of(fiber_env()), ports[i].address, ports[i].transport,
                                      ports[i].handler, &limits, &server);
    if (err < 0) log_warn("move", "cannot listen on %s: %s", ports[i].address, err_words(err));
  }
  while (fiber_sleep(TLS_REFRESH_MS) == 0)
    if (tls) tls_refresh(tls, time(NULL), false);
}

int placeholder_run(struct attempt *a) {
  struct cpu_lanes *lanes;
  struct env_uv *env;
  uv_loop_t loop;
  int err = uv_loop_init(&loop);
  if (err == 0) err = cpu_lanes_start(1, &lanes);
  if (err == 0) err = env_uv_open(&loop, lanes, BUFFER_BYTES, &env);
  if (err == 0) env_uv_run_fiber(env, placeholder_serve, a);
  log_warn("move", "cannot answer the liveness check: %s", err_words(err));
  return CMD_FAILED;
}
