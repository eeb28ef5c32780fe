/* lifecycle_header.h: the headers that a bucket's lifecycle rules add to answers. */
#ifndef KOFN_SERVER_S3_META_LIFECYCLE_HEADER_H
#define KOFN_SERVER_S3_META_LIFECYCLE_HEADER_H

#include "server/s3/request/op.h"

/* Adds x-amz-expiration if a rule expires the op's object. `stored` is its tags, as stored. */
void s3_lifecycle_header(struct s3_op *op, uint64_t size, uint64_t mtime_ms, struct slice stored);
/* Adds x-amz-abort-date and x-amz-abort-rule-id if a rule aborts uploads of the op's key. */
void s3_lifecycle_abort_header(struct s3_op *op, uint64_t begun_ms);
/* Adds the S3_LIFECYCLE_MINIMUM header that is stored with the rules. Returns the rules alone. */
struct slice s3_lifecycle_minimum_header(struct s3_op *op, struct slice stored);

#endif
