/* copy_source.h: what x-amz-copy-source names: parsed, looked up, and readable by who asks.
 *
 *   s3_copy_source_read -> s3_copy_source_need -> (copy.h) -> s3_copy_source_check
 *
 * Source: Amazon S3 API reference, CopyObject and UploadPartCopy. */
#ifndef KOFN_SERVER_S3_OBJECT_COPY_SOURCE_H
#define KOFN_SERVER_S3_OBJECT_COPY_SOURCE_H

#include "server/s3/request/op.h"

struct s3_copy_source {
  char bucket[S3_BUCKET_NAME_MAX + 1];
  uint8_t key_bytes[OBJECT_KEY_BYTES_MAX];
  struct slice key;            /* in key_bytes: the struct is never copied */
  struct slice version;        /* borrowed; data == NULL: none */
  struct object_version asked; /* where `named` */
  bool named;
  struct bucket_info info; /* once it was looked up */
  void (*next)(struct s3_op *op);
  struct s3_op *op;
};

/* Pure: 0, or an S3 error. */
_must_check_ int s3_copy_source_parse(struct slice header, struct s3_copy_source *ret);
/* Returns the name of the x-amz-copy-source-if-* header that is false for the source, or NULL.
 * Their precedence is that of RFC 9110, 13.2.2. */
const char *s3_copy_conditions(const struct http_request *req, struct slice etag, uint64_t mtime_ms,
                               uint64_t now_ms);

/* The request's header: 0, or an S3 error with op->refusal. */
_must_check_ int s3_copy_source_read(struct s3_op *op, struct s3_copy_source *source);
/* Looks the bucket up and whether the source may be read: calls `next`, later, or answers. */
void s3_copy_source_need(struct s3_op *op, struct s3_copy_source *source,
                         void (*next)(struct s3_op *op));
/* Of the source that was found: its conditions hold, `get` can read it, and the answer's headers
 * say which it is.
 * 0, or an S3 error. */
_must_check_ int s3_copy_source_check(struct s3_op *op, const struct s3_copy_source *source,
                                      struct object_get *get, const struct row *row);

#endif
