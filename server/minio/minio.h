/* minio.h: the paths below /minio/ that MinIO's tools and health checks ask the S3 port for.
 *
 * A bucket may be named minio. Each part therefore takes only what is plainly meant for it, and
 * leaves every other request to S3. The health checks answer with a status alone:
 *
 *   live, ready    200 while the host serves
 *   cluster        200 if every pool has a write quorum, else 503
 *   cluster/read   200 if every pool can be read, else 503
 *
 * With ?maintenance=true the last two answer 412 if the host must not stop now. All but `live`
 * answer 503 while the host applies its catalog. */
#ifndef KOFN_SERVER_MINIO_MINIO_H
#define KOFN_SERVER_MINIO_MINIO_H

#include "server/host/host.h"

#define MINIO_HEALTH_PREFIX "/minio/health/"

/* Any worker calls this for each request on the S3 port. If it returns true, it has answered or
 * will answer. Otherwise it has left the request untouched. */
bool minio_takes(struct worker *w, struct http_request *req);
/* Does the same for a GET or HEAD below MINIO_HEALTH_PREFIX that has no credentials. */
bool minio_health_takes(struct worker *w, struct http_request *req);

#endif
