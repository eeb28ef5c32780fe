/* stored_headers.h: collects what is stored beside an object's bytes, from a request's headers, a
 * form's fields or another object. */
#ifndef KOFN_SERVER_S3_META_STORED_HEADERS_H
#define KOFN_SERVER_S3_META_STORED_HEADERS_H

#include "server/s3/format/tags.h"
#include "server/s3/request/op.h"

enum s3_attr_parts {
  S3_ATTRS_META = 1,  /* Content-*, Cache-Control, Expires, x-amz-meta-* */
  S3_ATTRS_TAGS = 2,  /* x-amz-tagging */
  S3_ATTRS_CLASS = 4, /* x-amz-storage-class */
  S3_ATTRS_ACL = 8,   /* x-amz-acl, x-amz-grant-*; nothing for `private` */
  S3_ATTRS_ALL = 15,
  S3_ATTRS_OWNER = 16,  /* the writer, if it owns the object; for s3_attrs_copy only */
  S3_ATTRS_LOCK = 32,   /* x-amz-object-lock-* */
  S3_ATTRS_RETAIN = 64, /* the bucket's default retention; not for copies */
  /* Tells s3_attrs_copy that the bytes are written again, so that it leaves out how they were
   * encrypted and where they came from. Without this flag the data stays, and so do those. */
  S3_ATTRS_REWRITTEN = 128,
};

/* Adds the chosen attributes to op->write.attrs, and always the encryption (encryption.h).
 * `headers` have lower-case names and must outlive the write. An error has its message in
 * op->refusal. */
_must_check_ enum s3_error s3_attrs_collect(struct s3_op *op, const struct http_header *headers,
                                            unsigned count, unsigned parts);
/* Adds those of another object (copied into the op). The storage class does not come along to data
 * that is written again; what is true of the bytes themselves always does. */
_must_check_ enum s3_error s3_attrs_copy(struct s3_op *op, const struct row *row, unsigned parts);
/* Adds one attribute, whose texts must outlive the write. The error is S3E_METADATA_TOO_LARGE. */
_must_check_ enum s3_error s3_attrs_add(struct s3_op *op, struct slice name, struct slice value);
/* Adds the tags in their stored form, unless there are none. */
_must_check_ enum s3_error s3_attrs_add_tags(struct s3_op *op, const struct s3_tags *tags);
/* Returns a copy of `s` that lives as long as the op and does not move, or data == NULL if there is
 * no room. */
struct slice s3_attrs_keep(struct s3_op *op, struct slice s);
bool s3_attrs_have_checksum(const struct row *row);
/* Writes the stored checksum and its type for GetObjectAttributes, which tells a composite
 * checksum without its number of parts. */
void s3_attrs_checksums_xml(const struct row *row, struct byte_writer *w);
/* Returns whether an attribute is sent as a header of the same name. */
bool s3_attr_is_header(struct slice name);

#endif
