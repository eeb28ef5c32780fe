/* authorize.h: decides whether the caller may do what it asks.
 *
 * may.h has the order in which policies, ownership and ACLs count.
 *
 * A handler that touches more than the request's own resource, such as the source of a copy or each
 * key of a DeleteObjects, asks for that here. Source: AWS IAM user guide, "Policy evaluation
 * logic". */
#ifndef KOFN_SERVER_S3_AUTHORIZE_AUTHORIZE_H
#define KOFN_SERVER_S3_AUTHORIZE_AUTHORIZE_H

#include "server/s3/request/op.h"

/* Decides whether the op's caller may do `action` ("s3:GetObject") with this key, or with the
 * bucket if the key is empty. `cb` runs once, with 0, ERR_REFUSED or an error of the object layer;
 * the client may have gone by then. It runs inside this call if the settings are cached and the
 * object need not be read. A NULL `version` means the newest. `bucket` and `version` are copied,
 * and `key` must live until cb. */
void s3_may(struct s3_op *op, const struct bucket_info *bucket, struct slice key,
            const struct object_version *version, const char *action,
            void (*cb)(void *arg, int err), void *arg);
/* Returns whether an answer about the request's own object, `row`, may show what `action` reads. */
bool s3_may_see(struct s3_op *op, const struct row *row, const char *action);
/* Returns whether ListBuckets shows this bucket: the caller owns it, or its key or a named policy
 * lets it list this one or all. The caller is not anonymous. */
bool s3_may_know_bucket(struct s3_op *op, const struct bucket_info *bucket);
/* MinIO answers 403 in place of an empty list of buckets, and in place of NoSuchBucket, unless the
 * caller has the right for the request. These return false where kofn must do the same. */
bool s3_may_list_no_buckets(struct s3_op *op);
bool s3_may_know_missing_bucket(struct s3_op *op, const char *bucket, struct slice key,
                                const char *action);

/* Authorizes the request for its route's action and those of actions.h, after the bucket was looked
 * up. Calls `next`, or answers with the error; inside this call if nothing has to be read. */
void s3_authorize(struct s3_op *op, void (*next)(struct s3_op *op));
/* These authorize tags that only the handler learns of: those of a copy's source, in their stored
 * form, and those in the body of CreateBucket. An error has its message in op->refusal. */
_must_check_ enum s3_error s3_authorize_copied_tags(struct s3_op *op, struct slice tags);
_must_check_ enum s3_error s3_authorize_bucket_tags(struct s3_op *op);
/* Answers a CORS preflight (OPTIONS), which clients do not sign. */
void s3_preflight(struct s3_op *op);

#endif
