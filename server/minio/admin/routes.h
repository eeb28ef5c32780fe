/* routes.h: the part of MinIO's admin API that init scripts use through `mc admin`.
 *
 *   row of routes.c -> S3's limits and signature -> the body -> the row's action -> its handler
 *
 * Every other request below /minio/admin/v3/ is refused by its name. The handlers translate between
 * MinIO's documents and ours, and have no state of their own. */
#ifndef KOFN_SERVER_MINIO_ADMIN_ROUTES_H
#define KOFN_SERVER_MINIO_ADMIN_ROUTES_H

#include "server/host/host.h"

#define MADMIN_PREFIX "/minio/admin/v"
#define MADMIN_KMS_PREFIX "/minio/kms/v1/"

/* Takes a request whose path begins with MADMIN_PREFIX, a digit and a slash. If there is a bucket
 * named minio, it hands those back to S3 that do not plainly come from an admin client. */
bool madmin_takes(struct worker *w, struct http_request *req);
/* Takes a request for MinIO's KMS or metrics in the same way, and answers what to use instead. */
bool madmin_takes_unoffered(struct worker *w, struct http_request *req);

#endif
