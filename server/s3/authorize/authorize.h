/* authorize.h: whether the one who asks may do it.
 *
 *   explicit deny (bucket policy, key) > allow (bucket policy, key) > owner > public-read ACL > no
 *
 * A handler that touches more than the request's own resource (the source of a copy, each key of a
 * DeleteObjects) asks for that here. Source: AWS IAM user guide, "Policy evaluation logic". */
#ifndef KOFN_SERVER_S3_AUTHORIZE_AUTHORIZE_H
#define KOFN_SERVER_S3_AUTHORIZE_AUTHORIZE_H

#include "server/s3/request/op.h"

/* May the op's asker do `action` ("s3:GetObject") with this key (empty: the bucket)? `cb` runs
 * once, now or later, with 0, ERR_REFUSED, ERR_NO_SUCH_KEY-hiding left to the caller, or an error
 * of the object layer. `version` NULL: the newest. `bucket` and it are copied; `key` must live
 * until then. The op may have gone. */
void s3_may(struct s3_op *op, const struct bucket_info *bucket, struct slice key,
            const struct object_version *version, const char *action,
            void (*cb)(void *arg, int err), void *arg);
/* Like s3_may, for a key of DeleteObjects. Policies see its `etag` as s3:if-match. */
void s3_may_if_match(struct s3_op *op, const struct bucket_info *bucket, struct slice key,
                     const struct object_version *version, struct slice etag, const char *action,
                     void (*cb)(void *arg, int err), void *arg);

/* Authorizes the request for its route's action, after the bucket was looked up. Calls `next`, now
 * or later, or answers with the error. */
void s3_authorize(struct s3_op *op, void (*next)(struct s3_op *op));
/* Decides without a bucket: returns whether the client's access key permits the action. */
bool s3_authorize_bare(struct s3_op *op);
/* Answers a CORS preflight (OPTIONS), which clients do not sign. */
void s3_preflight(struct s3_op *op);

#endif
