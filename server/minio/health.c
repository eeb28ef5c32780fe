/* health.c: see health.h. */
#include "server/minio/health.h"

#include "config/config.h"
#include "server/admin/handlers.h"
#include "server/http/query.h"

static bool has_credentials(const struct http_request *req) {
  struct slice left = req->query, name, value;
  while (http_query_next(&left, &name, &value))
    if (slice_eq(name, SLICE_LIT("X-Amz-Signature")) || slice_eq(name, SLICE_LIT("Signature")))
      return true;
  return http_header_find(req, "authorization").data;
}

static int cluster_status(struct worker *w, const struct http_request *req, bool for_write) {
  json_auto_t *obstacle = admin_quorum_obstacle(w, for_write);
  const bool maintenance = admin_param_is_true(req, "maintenance");
  if (!obstacle && maintenance) obstacle = admin_stop_obstacle(w);
  return !obstacle ? 200 : maintenance ? 412 : 503;
}

bool minio_health_takes(struct worker *w, struct http_request *req) {
  const size_t skip = strlen(MINIO_HEALTH_PREFIX);
  const struct slice check = slice_of(req->path.data + skip, req->path.len - skip);
  const bool writes = slice_eq(check, SLICE_LIT("cluster"));
  const bool cluster = writes || slice_eq(check, SLICE_LIT("cluster/read"));
  if (!cluster && !slice_eq(check, SLICE_LIT("live")) && !slice_eq(check, SLICE_LIT("ready")))
    return false;
  if ((req->method != HTTP_M_GET && req->method != HTTP_M_HEAD) || has_credentials(req))
    return false;
  if (cluster && w->host->config->server.metrics_auth && !req->origin.local) return false;
  int status = cluster ? cluster_status(w, req, writes) : 200;
  if (status == 200 && !slice_eq(check, SLICE_LIT("live")) && admin_is_starting(w)) status = 503;
  http_respond(req, status, (struct slice){NULL, 0});
  return true;
}
