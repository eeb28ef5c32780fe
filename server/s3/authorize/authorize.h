/* authorize.h: decides whether the caller may do what it asks.
 *
 *   explicit deny (bucket policy, key) > allow (bucket policy, key) > owner > ACL > no
 *
 * A handler that touches more than the request's own resource, such as the source of a copy or each
 * key of a DeleteObjects, asks for that here. Source: AWS IAM user guide, "Policy evaluation
 * logic". */
#ifndef KOFN_SERVER_S3_AUTHORIZE_AUTHORIZE_H
#define KOFN_SERVER_S3_AUTHORIZE_AUTHORIZE_H

#include "server/s3/request/op.h"

/* Decides whether the op's caller may do `action` ("s3:GetObject") with this key, or with the
 * bucket if the key is empty. `cb` runs once, now or later, with 0, ERR_REFUSED or an error of the
 * object layer; the client may have gone by then. A NULL `version` means the newest. `bucket` and
 * `version` are copied, and `key` must live until cb. */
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
