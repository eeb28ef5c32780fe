/* versions.h: the names of versions in requests and answers.
 *
 * A version id is 32 hex digits, a foreign one (storage/protocol/row.h), or "null" for what was
 * written while versioning was not enabled. Buckets that never had versioning answer without
 * any. */
#ifndef KOFN_SERVER_S3_META_VERSIONS_H
#define KOFN_SERVER_S3_META_VERSIONS_H

#include "server/s3/request/op.h"

#define S3_VERSION_ID_BYTES (VERSION_ID_BYTES_MAX + 1)

/* Reads ?versionId, and says in *ret_named whether it names a version. In a bucket without
 * versioning "null" means the object itself and names none. An error has its message in
 * op->refusal. */
_must_check_ enum s3_error s3_version_asked(struct s3_op *op, struct object_version *ret_version,
                                            bool *ret_named);
/* Starts a HEAD of the version that the request names, or of the newest, or answers with a refusal.
 * `ops` get the op, and op->running.get is the operation. */
void s3_version_look(struct s3_op *op, const struct object_get_ops *ops);
/* Is the second of such `ops`, for a get that is closed and never read. */
void s3_version_unread(void *arg, int err, bool sent_any);
/* Parses a version id, or returns ERR_INVALID. */
_must_check_ int s3_version_parse(struct slice id, struct object_version *ret_version);
/* Also refuses an id that no version of this bucket can have. */
_must_check_ int s3_version_parse_in(const struct bucket_info *bucket, struct slice id,
                                     struct object_version *ret_version);
/* Returns the version that a row or an item of a list is. */
struct object_version s3_version_of_row(const struct row *row);
struct object_version s3_version_of_item(const struct object_version_item *item);
void s3_version_text(const struct object_version *version, char id[S3_VERSION_ID_BYTES]);
/* Adds x-amz-version-id of a stored version if the bucket has or had versioning. */
void s3_version_show(struct s3_op *op, const struct row *row);
/* Does the same for the version that the request has written. */
void s3_version_header(struct s3_op *op, bool keep, const struct id128 *op_id);
/* Adds it for a write, where S3 leaves out a "null" version except for a copy. */
void s3_version_written(struct s3_op *op, bool keep, const struct id128 *op_id);
/* Adds the headers that tell the client that a delete marker was found. */
void s3_version_marker_headers(struct s3_op *op, int err, const struct row *marker);

#endif
