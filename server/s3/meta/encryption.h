/* encryption.h: applies what format/sse.h decides to the requests that write and read data.
 *
 *   writing: s3_attrs_collect (calls s3_sse_collect) -> s3_sse_put -> s3_sse_answer
 *   reading: s3_sse_look -> object_get_cipher -> s3_sse_answer
 *
 * The key in use stands in op->sse and is wiped with the op. */
#ifndef KOFN_SERVER_S3_META_ENCRYPTION_H
#define KOFN_SERVER_S3_META_ENCRYPTION_H

#include "server/s3/request/op.h"

/* Sets op->sse from the headers (or a form's fields) and the bucket's rule, and adds the attribute.
 * An error has its message in op->refusal. */
_must_check_ enum s3_error s3_sse_collect(struct s3_op *op, const struct http_header *headers,
                                          unsigned count);
/* Gives a PUT its cipher key, and an ETag where S3 does not use the MD5. */
void s3_sse_put(struct s3_op *op, struct object_put_args *args);
/* Returns the key, or NULL without encryption. */
const uint8_t *s3_sse_key(const struct s3_sse *sse);
/* Finds the key of an object from its attribute (data == NULL if it has none) and the request's
 * headers that begin with `prefix`. An error has its message in op->refusal. */
_must_check_ enum s3_error s3_sse_look(struct s3_op *op, struct slice attr, const char *prefix,
                                       struct s3_sse *ret);
/* Adds the answer's headers about op->sse. */
void s3_sse_answer(struct s3_op *op);

/* PutBucketEncryption's body: 0 with the section's text in `w`, or an S3 error. */
_must_check_ enum s3_error s3_sse_take_rule(struct s3_op *op, struct slice body,
                                            struct byte_writer *w);

#endif
