/* console.c: the console's routes, and whether a host serves it. */
#include "config/base/invariant.h"
#include "config/config.h"
#include "config/url.h"
#include "server/admin/admin.h"
#include "server/admin/handlers.h"
#include "server/console/access.h"
#include "server/console/op.h"
#include "server/minio/minio.h"
#include "server/s3/meta/new_bucket.h"
#include "server/s3/request/authenticate.h"

#define NEIGHBOUR_PORTS 3 /* A host has three ports, and people number them in a row. */

static struct admin_reply console_admin(struct console *c, struct http_request *req,
                                        struct s3_identity *key) {
  if (!key->access_key[0])
    return admin_message(403, "this needs an access key of the user root, or an operator's");
  admin_handle_as(c->worker, req, key);
  return ADMIN_ANSWERED;
}

static _waits_ struct admin_reply console_quota(struct console *c, struct http_request *req,
                                                struct s3_identity *key) {
  return admin_quota_own(c->worker, req, key);
}

/* Any user may name a pool in CreateBucket, so any user may see the choice. */
static struct admin_reply console_pools(struct console *c, struct http_request *req,
                                        struct s3_identity *key) {
  const struct cluster_map *map = c->worker->objects.map;
  json_t *list = json_array();
  for (const struct map_pool *p = map->pools; p < map->pools + map->pool_count; p++)
    if (s3_new_bucket_pool(map, slice_str(p->name)) >= 0)
      json_array_append_new(list, json_pack("{s:s, s:i, s:i}", "name", p->name, "k", p->profile.k,
                                            "m", p->profile.m));
  return admin_json(200, json_pack("{s:o, s:s, s:b}", "pools", list, "default",
                                   map->pools[map->pool_default].name, "may_create",
                                   access_creates_buckets(&c->worker->s3, key) != EXTENT_NONE));
}

static const struct route {
  const char *prefix;
  console_route_fn *run;
} routes[] = {
    {"/s3", console_relay},        {"/host", console_admin},    {"/share", console_share},
    {"/zip", console_zip},         {"/pools", console_pools},   {"/quota", console_quota},
    {"/buckets", console_buckets}, {"/object", console_object}, {"/rights", console_rights}};

static _waits_ struct admin_reply route_serve(struct admin_call *call) {
  const struct route *route = call->route;
  struct console *c = console_of(call->worker);
  const struct admin_reply refusal = console_admit(c, call->req, call->req->user, &call->key);
  if (refusal.status) return refusal;
  INVARIANT(call->key); /* Without one, the admin port would ask for its own credentials. */
  return route->run(c, call->req, call->key);
}

static struct slice behind(struct slice s, size_t len) {
  return slice_of(s.data + len, s.len - len);
}

static void console_api(struct console *c, struct http_request *req, struct slice path) {
  for (size_t i = 0; i < ARRAY_LEN(routes) && path.len > SESSION_TOKEN_LEN; i++) {
    const struct slice rest = behind(path, SESSION_TOKEN_LEN), prefix = slice_str(routes[i].prefix);
    if (!slice_starts_with(rest, prefix)) continue;
    /* Logs quote path and target, and must not learn the pass. */
    req->path = behind(rest, prefix.len);
    req->target = behind(req->target, (size_t)(req->path.data - req->target.data));
    req->user = (void *)(uintptr_t)path.data;
    admin_enqueue(&(struct admin_call){c->worker, req, QUEUE_SESSION, routes[i].prefix, route_serve,
                                       &routes[i]});
    return;
  }
  admin_send(req, admin_message(404, "no such page"));
}

/* MinIO's console answers 200 for any path, so health checks that ask the wrong port are common. */
static bool console_health(const struct console *c, struct http_request *req) {
  return slice_starts_with(req->path, SLICE_LIT(MINIO_HEALTH_PREFIX)) &&
         minio_health_takes(c->worker, req);
}

static void console_handle(void *arg, struct http_request *req) {
  const struct slice api = SLICE_LIT("/api/");
  http_header_add(req, "X-Content-Type-Options", "nosniff");
  http_header_add(req, "Cross-Origin-Resource-Policy", "same-origin");
  http_header_add(req, "Cache-Control", "no-store");
  if (slice_eq(req->path, SLICE_LIT("/api/session")))
    console_session(arg, req);
  else if (slice_starts_with(req->path, api))
    console_api(arg, req, behind(req->path, api.len));
  else if (!console_health(arg, req))
    console_file(req);
}

static void console_describe(void *arg, int status, const char *code, const char *message,
                             const char *request_id, struct byte_writer *body) {
  const struct slice none = {nullptr, 0};
  s3_error_body(body, code, message, none, request_id, none);
}

static struct http_handler console_handler(struct host_console *port, struct worker *worker) {
  struct console *c = container_of(port, struct console, port);
  c->worker = worker;
  return (struct http_handler){console_handle, console_describe, c};
}

/* Finds another host on this machine whose ports lie around the console's. It may have used that
 * port since before there was a console, and could not start if this host took it first. */
static const char *console_neighbour(const struct cluster_map *map, const char *address) {
  char own[URL_AUTHORITY_BYTES_MAX], other[URL_AUTHORITY_BYTES_MAX];
  uint16_t wanted, port;
  if (config_parse_address(address, own, &wanted) < 0 ||
      config_parse_address(map->hosts[map->self].address, own, &port) < 0)
    return nullptr;
  for (unsigned h = 0; h < map->host_count; h++) {
    if (h == map->self || config_parse_address(map->hosts[h].address, other, &port) < 0) continue;
    if (strcmp(own, other) == 0 && abs(port - wanted) <= NEIGHBOUR_PORTS) return map->hosts[h].id;
  }
  return nullptr;
}

struct host_console *console_new(const struct config *config, const struct cluster_map *map) {
  const char *address = config->server.console_listen;
  const bool optional = strcmp(address, CONFIG_CONSOLE_LISTEN) == 0;
  const char *neighbour = optional ? console_neighbour(map, address) : nullptr;
  if (neighbour)
    log_warn("server", "no console: host %s may need %s; set server.console_listen to another port",
             neighbour, address);
  if (neighbour || strcmp(address, "off") == 0) return nullptr;
  struct console *c = xcalloc(1, sizeof *c);
  uint8_t hash[SHA256_LEN];
  hmac_sha256(slice_str(map->hosts[map->self].id), slice_str(address), hash);
  snprintf(c->cookie_name, sizeof c->cookie_name, S3_CONSOLE_COOKIE "%08x", load_be32(hash));
  c->config = config;
  c->port = (struct host_console){address, optional, console_handler};
  return &c->port;
}

void console_free(struct host_console *console) {
  if (!console) return;
  struct console *c = container_of(console, struct console, port);
  sessions_free(&c->sessions);
  free(c);
}
