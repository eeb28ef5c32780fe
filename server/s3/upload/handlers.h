/* handlers.h: the S3 operations on multipart uploads, for the routing table.
 *
 * struct s3_route (request/route.h) says what a handler may expect and what it must do. */
#ifndef KOFN_SERVER_S3_UPLOAD_HANDLERS_H
#define KOFN_SERVER_S3_UPLOAD_HANDLERS_H

#include "server/s3/request/op.h"

void s3_upload_create(struct s3_op *op);
void s3_upload_part(struct s3_op *op);
void s3_upload_part_copy(struct s3_op *op);
void s3_upload_complete(struct s3_op *op);
void s3_upload_abort(struct s3_op *op);
void s3_upload_parts(struct s3_op *op);
void s3_bucket_uploads(struct s3_op *op);

#endif
