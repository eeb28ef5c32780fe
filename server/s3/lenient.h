/* lenient.h: rewrites a request that only MinIO accepts into the S3 request that it means.
 *
 *   s3_lenient_matters -> the bucket's dialect -> headers -> authentication -> query and headers
 *
 * Routing, policies and handlers all see the rewritten request, and nothing else. An x-amz- header
 * that lacks a signature is discarded or refused. The exception is a checksum, which like
 * Content-MD5 can only make an upload fail. dialect/lenient_xml.h does the same for bodies. */
#ifndef KOFN_SERVER_S3_LENIENT_H
#define KOFN_SERVER_S3_LENIENT_H

#include "server/s3/request/op.h"

/* Returns whether the request may need rewriting. Most do not, and need no early look-up.
 * This function and s3_lenient_finish read op->key. */
bool s3_lenient_matters(const struct s3_op *op);
/* Runs before authentication, and may use op->state until s3_lenient_finish. */
void s3_lenient_begin(struct s3_op *op);
/* Runs after authentication, in place of s3_params_parse and with its errors. */
_must_check_ int s3_lenient_finish(struct s3_op *op);
/* Runs after authorization. Refuses a discarded ACL if a policy or the bucket would read it. */
_must_check_ enum s3_error s3_lenient_check(struct s3_op *op);

#endif
