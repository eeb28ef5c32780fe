/* understood.h: refuses a request that fits one of the routes but means something else.
 *
 * The routes look only at the method, the path and S3's sub-resources. An operation of another
 * store or of a later S3 would therefore pass for a list, a read or a write of the object.
 * Parameters that change nothing stay allowed, as they are in S3. */
#ifndef KOFN_SERVER_S3_UNDERSTOOD_H
#define KOFN_SERVER_S3_UNDERSTOOD_H

#include "server/s3/request/op.h"

/* Checks the query and the headers against the route that was found for them. An error has its
 * message in op->refusal. */
_must_check_ enum s3_error s3_understood(struct s3_op *op, const struct s3_route *route);
/* Does the same for what has a meaning only in the dialect of op->bucket. */
_must_check_ enum s3_error s3_understood_in_bucket(struct s3_op *op);

#endif
