/* handlers.h: the S3 operations on objects, for the routing table.
 *
 * struct s3_route (request/route.h) says what a handler may expect and what it must do. */
#ifndef KOFN_SERVER_S3_OBJECT_HANDLERS_H
#define KOFN_SERVER_S3_OBJECT_HANDLERS_H

#include "server/s3/request/op.h"

void s3_object_put(struct s3_op *op);
void s3_object_post(struct s3_op *op);
void s3_object_copy(struct s3_op *op);
void s3_object_get(struct s3_op *op); /* GET and HEAD */
void s3_object_delete(struct s3_op *op);
void s3_objects_delete(struct s3_op *op);
void s3_object_attributes(struct s3_op *op);
void s3_get_object_acl(struct s3_op *op);
void s3_put_object_acl(struct s3_op *op);
void s3_object_annotations(struct s3_op *op);
void s3_object_tagging_get(struct s3_op *op);
void s3_object_tagging_put(struct s3_op *op);
void s3_object_tagging_delete(struct s3_op *op);
void s3_object_retention_get(struct s3_op *op);
void s3_object_retention_put(struct s3_op *op);
void s3_object_hold_get(struct s3_op *op);
void s3_object_hold_put(struct s3_op *op);
/* Serves the DELETE and the HEAD of docs/internals/history.md. */
void s3_object_history(struct s3_op *op);

#endif
