/* minio.c: see minio.h. */
#include "server/minio/minio.h"

#include "config/config.h"
#include "server/admin/handlers.h"
#include "server/admin/request/queue.h"
#include "server/http/query.h"
#include "server/minio/admin/routes.h"
#include "server/s3/request/virtual_host.h"

/* Each check needs no key, but polls all drives. A loop answers further ones with 503. */
#define MAINTENANCE_CHECKS_MAX 4

static bool has_credentials(const struct http_request *req) {
  struct slice left = req->query, name, value;
  while (http_query_next(&left, &name, &value))
    if (slice_eq(name, SLICE_LIT("X-Amz-Signature")) || slice_eq(name, SLICE_LIT("Signature")))
      return true;
  return http_header_find(req, "authorization").data;
}

static _waits_ struct admin_reply maintenance_serve(struct admin_call *call) {
  json_auto_t *words = nullptr;
  const int status = admin_check_stop(call->worker, &words) == STOP_APPROVED ? 200 : 412;
  http_respond(call->req, status, (struct slice){nullptr, 0});
  return ADMIN_ANSWERED;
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
  const bool maintenance = cluster && admin_param_is_true(req, "maintenance");
  json_auto_t *obstacle = cluster ? admin_quorum_obstacle(w, writes) : nullptr;
  int status = !obstacle ? 200 : maintenance ? 412 : 503;
  if (status == 200 && !slice_eq(check, SLICE_LIT("live")) && admin_is_starting(w)) status = 503;
  if (status == 200 && maintenance &&
      w->admin_queues[QUEUE_HEALTH].running.count >= MAINTENANCE_CHECKS_MAX)
    status = 503;
  if (status == 200 && maintenance)
    admin_enqueue(
        &(struct admin_call){w, req, QUEUE_HEALTH, "maintenance check", maintenance_serve});
  else
    http_respond(req, status, (struct slice){nullptr, 0});
  return true;
}

static const struct {
  const char *prefix;
  bool (*takes)(struct worker *w, struct http_request *req);
} parts[] = {
    {MINIO_HEALTH_PREFIX, minio_health_takes},
    {MADMIN_PREFIX, madmin_takes},
    {MADMIN_KMS_PREFIX, madmin_takes_unoffered},
    {"/minio/v2/metrics/", madmin_takes_unoffered},
    {"/minio/metrics/v3", madmin_takes_unoffered},
    {"/minio/prometheus/metrics", madmin_takes_unoffered},
};

/* Under BUCKET.domain the whole path is a key. */
static bool host_names_bucket(const struct worker *w, const struct http_request *req) {
  char name[S3_BUCKET_NAME_MAX + 1];
  return s3_host_bucket(http_header_find(req, "host"), w->host->config->server.domain, name).data;
}

bool minio_takes(struct worker *w, struct http_request *req) {
  if (!slice_starts_with(req->path, SLICE_LIT("/minio/"))) return false;
  for (size_t i = 0; i < ARRAY_LEN(parts); i++)
    if (slice_starts_with(req->path, slice_str(parts[i].prefix)))
      return !host_names_bucket(w, req) && parts[i].takes(w, req);
  return false;
}
