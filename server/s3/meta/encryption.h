/* encryption.h: applies what format/sse.h decides to the requests that write and read data.
 *
 *   writing: s3_attrs_collect (calls s3_sse_collect) -> s3_sse_put -> s3_sse_answer
 *   reading: s3_sse_object -> s3_sse_answer
 *
 * The keys in use stand in op->sse and are wiped with the op. */
#ifndef KOFN_SERVER_S3_META_ENCRYPTION_H
#define KOFN_SERVER_S3_META_ENCRYPTION_H

#include "server/s3/request/op.h"
#include "storage/object/upload/upload.h"

/* Sets op->sse from the headers (or a form's fields) and the bucket's rule, and adds the attribute.
 * An error has its message in op->refusal. */
_must_check_ enum s3_error s3_sse_collect(struct s3_op *op, const struct http_header *headers,
                                          unsigned count);
/* Gives a PUT its cipher key, and an ETag where S3 does not use the MD5. */
void s3_sse_put(struct s3_op *op, struct object_put_args *args);
/* Returns the key to write with, or NULL without encryption. */
const struct object_key *s3_sse_key(const struct s3_op *op);

/* The errors of the next three functions have their message in op->refusal. */

/* Sets op->sse and the key to write with from an upload's attribute, which may be empty. */
_must_check_ enum s3_error s3_sse_upload(struct s3_op *op, struct slice attr);
/* Sets op->sse from the row of the request's object, checks its seal and gives `get` the key. */
_must_check_ enum s3_error s3_sse_object(struct s3_op *op, struct object_get *get,
                                         const struct row *row);
/* Does the same for the source of a copy, but leaves op->sse alone. */
_must_check_ enum s3_error s3_sse_source(struct s3_op *op, const struct bucket_info *bucket,
                                         struct slice name, struct object_get *get,
                                         const struct row *row);
/* Adds the finished attribute of a sealed upload to its choice of parts. It follows s3_sse_upload,
 * which SSE-C may skip. The error is -ENOMEM. */
_must_check_ int s3_sse_complete(struct s3_op *op, struct slice attr,
                                 const struct upload_part *parts, struct upload_choice *choice);
/* Adds the answer's headers about op->sse. */
void s3_sse_answer(struct s3_op *op);

/* PutBucketEncryption's body: 0 with the section's text in `w`, or an S3 error. */
_must_check_ enum s3_error s3_sse_take_rule(struct s3_op *op, struct slice body,
                                            struct byte_writer *w);

#endif
