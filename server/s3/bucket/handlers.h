/* handlers.h: the S3 operations on the service and on buckets, for the routing table.
 *
 * struct s3_route (request/route.h) says what a handler may expect and what it must do. */
#ifndef KOFN_SERVER_S3_BUCKET_HANDLERS_H
#define KOFN_SERVER_S3_BUCKET_HANDLERS_H

#include "server/s3/request/op.h"

void s3_service_list(struct s3_op *op);
void s3_bucket_put(struct s3_op *op);
void s3_bucket_head(struct s3_op *op);
void s3_bucket_delete(struct s3_op *op);
void s3_bucket_location(struct s3_op *op);
void s3_bucket_list(struct s3_op *op);
void s3_bucket_versions(struct s3_op *op);
void s3_bucket_versioning_get(struct s3_op *op);
void s3_bucket_versioning_put(struct s3_op *op);

/* These serve every row of meta/settings_table.h. */
void s3_bucket_setting_get(struct s3_op *op);
void s3_bucket_setting_put(struct s3_op *op);
void s3_bucket_setting_delete(struct s3_op *op);
/* Checks the target bucket, and goes on with s3_bucket_setting_put. */
void s3_bucket_logging_put(struct s3_op *op);
void s3_bucket_policy_put(struct s3_op *op);

/* Is CreateBucket for a backup user (meta/import.h). */
void s3_bucket_put_backup(struct s3_op *op);

#endif
