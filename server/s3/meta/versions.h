/* versions.h: the names of versions in requests and answers.
 *
 * A version id is 32 hex digits, or "null" for what was written while versioning was not enabled.
 * Buckets that never had versioning answer without any. */
#ifndef KOFN_SERVER_S3_META_VERSIONS_H
#define KOFN_SERVER_S3_META_VERSIONS_H

#include "server/s3/request/op.h"

#define S3_VERSION_ID_BYTES 33

/* ?versionId of the request. 0 with *ret_named telling whether there is one (the "null" version of
 * a bucket without versioning is the object itself: none), or an S3 error and op->refusal. */
_must_check_ int s3_version_asked(struct s3_op *op, struct object_version *ret_version,
                                  bool *ret_named);
/* Starts a HEAD of the version that the request names, or of what the key holds; `arg` is op, and
 * op->running.get the operation. 0, or an S3 error and op->refusal: nothing was started. */
_must_check_ int s3_version_look(struct s3_op *op, const struct object_get_ops *ops);
/* ERR_INVALID for what is no version id. */
_must_check_ int s3_version_parse(struct slice id, struct object_version *ret_version);
void s3_version_id(bool keep, const struct id128 *op_id, char id[S3_VERSION_ID_BYTES]);
/* x-amz-version-id, where the bucket has or had versioning. */
void s3_version_header(struct s3_op *op, bool keep, const struct id128 *op_id);
/* The same for what was just written: S3 names no "null" version then, but that of a copy. */
void s3_version_written(struct s3_op *op, bool keep, const struct id128 *op_id);
/* What was found is a delete marker: the headers that say so. */
void s3_version_marker_headers(struct s3_op *op, int err, const struct row *marker);

#endif
