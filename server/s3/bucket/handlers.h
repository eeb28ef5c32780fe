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

/* settings.c */
void s3_get_tagging(struct s3_op *op);
void s3_get_policy(struct s3_op *op);
void s3_get_cors(struct s3_op *op);
void s3_get_ownership(struct s3_op *op);
void s3_get_public_access(struct s3_op *op);
void s3_get_lifecycle(struct s3_op *op);
void s3_get_bucket_acl(struct s3_op *op);
void s3_get_policy_status(struct s3_op *op);
void s3_get_accelerate(struct s3_op *op);
void s3_get_logging(struct s3_op *op);
void s3_put_off(struct s3_op *op);
void s3_get_notification(struct s3_op *op);
void s3_get_encryption(struct s3_op *op);
void s3_get_website(struct s3_op *op);
void s3_get_replication(struct s3_op *op);
void s3_get_object_lock(struct s3_op *op);
void s3_get_request_payment(struct s3_op *op);
void s3_put_tagging(struct s3_op *op);
void s3_put_policy(struct s3_op *op);
void s3_put_cors(struct s3_op *op);
void s3_put_ownership(struct s3_op *op);
void s3_put_public_access(struct s3_op *op);
void s3_put_lifecycle(struct s3_op *op);
void s3_put_encryption(struct s3_op *op);
void s3_put_object_lock(struct s3_op *op);
void s3_put_bucket_acl(struct s3_op *op);
void s3_delete_tagging(struct s3_op *op);
void s3_delete_policy(struct s3_op *op);
void s3_delete_cors(struct s3_op *op);
void s3_delete_ownership(struct s3_op *op);
void s3_delete_public_access(struct s3_op *op);
void s3_delete_lifecycle(struct s3_op *op);
void s3_delete_encryption(struct s3_op *op);
void s3_delete_nothing(struct s3_op *op);

#endif
