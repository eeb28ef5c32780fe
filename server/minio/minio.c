/* minio.c: see minio.h. */
#include "server/minio/minio.h"

#include "config/config.h"
#include "server/minio/admin/routes.h"
#include "server/minio/health.h"
#include "server/s3/request/virtual_host.h"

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
