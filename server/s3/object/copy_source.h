/* copy_source.h: parses x-amz-copy-source, looks the source up, and checks that the caller may read
 * it.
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
  int key_refusal;      /* as in struct s3_op */
  struct slice encoded; /* the header without its version; empty if it is not URL-encoded */
  /* If `key` has been normalised, policies see the header again as if it had named that key. */
  struct byte_writer respelled;
  struct slice sent;
  struct bucket_info info; /* once it was looked up */
  void (*next)(struct s3_op *op);
  struct s3_op *op;
};

/* Parses the header's value, without I/O. */
_must_check_ enum s3_error s3_copy_source_parse(struct slice header, struct s3_copy_source *ret);
/* Returns the name of the x-amz-copy-source-if-* header that is false for the source, or NULL.
 * Their precedence is that of RFC 9110, 13.2.2. */
const char *s3_copy_conditions(const struct http_request *req, struct slice etag, uint64_t mtime_ms,
                               uint64_t now_ms);

/* Parses the request's header. An error has its message in op->refusal. */
_must_check_ enum s3_error s3_copy_source_read(struct s3_op *op, struct s3_copy_source *source);
/* Looks the bucket up and whether the source may be read: calls `next`, later, or answers. */
void s3_copy_source_need(struct s3_op *op, struct s3_copy_source *source,
                         void (*next)(struct s3_op *op));
/* Checks the conditions on the found source, gives `get` its key, and adds the answer's headers
 * about the source. */
_must_check_ enum s3_error s3_copy_source_check(struct s3_op *op,
                                                const struct s3_copy_source *source,
                                                struct object_get *get, const struct row *row);

#endif
