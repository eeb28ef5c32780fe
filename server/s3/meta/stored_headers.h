/* stored_headers.h: what is stored with an object beside its bytes: from the headers of a request, the
 * fields of a form, or another object. Used by the handlers that write objects. */
#ifndef KOFN_SERVER_S3_META_STORED_HEADERS_H
#define KOFN_SERVER_S3_META_STORED_HEADERS_H

#include "server/s3/request/op.h"

enum s3_attr_parts {
  S3_ATTRS_META = 1,  /* Content-*, Cache-Control, Expires, x-amz-meta-* */
  S3_ATTRS_TAGS = 2,  /* x-amz-tagging */
  S3_ATTRS_CLASS = 4, /* x-amz-storage-class */
  S3_ATTRS_ACL = 8,   /* x-amz-acl, x-amz-grant-*; nothing for `private` */
  S3_ATTRS_ALL = 15,
  S3_ATTRS_OWNER = 16,  /* who wrote it, where it is the writer's: for s3_attrs_copy alone */
  S3_ATTRS_LOCK = 32,   /* x-amz-object-lock-* */
  S3_ATTRS_RETAIN = 64, /* what the bucket says where those say nothing: not for copies */
  /* For s3_attrs_copy alone: the bytes are written anew, so how they were encrypted stays behind.
   * Without it that comes along: the attributes of data that stays where it is change. */
  S3_ATTRS_REWRITTEN = 128,
};

/* Adds to op->write.attrs, always with how the data is encrypted (encryption.h). Names of `headers` are
 * lower case; they and their values outlive the write. 0, or an S3 error, op->refusal with its
 * words. */
_must_check_ int s3_attrs_collect(struct s3_op *op, const struct http_header *headers,
                                  unsigned count, unsigned parts);
/* Adds those of another object (copied into the op). The storage class does not come along to data
 * that is written again; what is true of the bytes themselves always does. */
_must_check_ int s3_attrs_copy(struct s3_op *op, const struct row *row, unsigned parts);
/* A copy of `s` that lives as long as the op, and does not move; data == NULL: no room. */
struct slice s3_attrs_keep(struct s3_op *op, struct slice s);
bool s3_attrs_have_checksum(const struct row *row);
/* Writes the stored checksum and its type for GetObjectAttributes, which tells a composite
 * checksum without its number of parts. */
void s3_attrs_checksums_xml(const struct row *row, struct byte_writer *w);
/* An attribute that is sent as a header of its own name. */
bool s3_attr_is_header(struct slice name);

#endif
