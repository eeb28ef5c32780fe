/* health.h: MinIO's health checks. They answer with a status alone.
 *
 *   live, ready    200 while the host serves
 *   cluster        200 if every pool has a write quorum, else 503
 *   cluster/read   200 if every pool can be read, else 503
 *
 * With ?maintenance=true the last two answer 412 if the host must not stop now. All but `live`
 * answer 503 while the host applies its catalog. */
#ifndef KOFN_SERVER_MINIO_HEALTH_H
#define KOFN_SERVER_MINIO_HEALTH_H

#include "server/host/host.h"

#define MINIO_HEALTH_PREFIX "/minio/health/"

/* Takes a GET or HEAD of those paths that has no credentials (see minio_takes). */
bool minio_health_takes(struct worker *w, struct http_request *req);

#endif
