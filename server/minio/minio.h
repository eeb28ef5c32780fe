/* minio.h: the paths below /minio/ that MinIO's tools and health checks ask the S3 port for.
 *
 * A bucket may be named minio. Each part therefore takes only what is plainly meant for it, and
 * leaves every other request to S3. */
#ifndef KOFN_SERVER_MINIO_MINIO_H
#define KOFN_SERVER_MINIO_MINIO_H

#include "server/host/host.h"

/* Any worker calls this for each request on the S3 port. If it returns true, it has answered or
 * will answer. Otherwise it has left the request untouched. */
bool minio_takes(struct worker *w, struct http_request *req);

#endif
