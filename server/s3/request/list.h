/* list.h: parameters and elements that the lists of objects, versions, uploads and parts share. */
#ifndef KOFN_SERVER_S3_REQUEST_LIST_H
#define KOFN_SERVER_S3_REQUEST_LIST_H

#include "server/s3/request/op.h"

#define S3_LIST_KEYS_MAX 1000
#define S3_LIST_ENCODINGS "encoding-type is url, or absent."

enum s3_list_kind { S3_LIST_V1, S3_LIST_V2, S3_LIST_VERSIONS, S3_LIST_UPLOADS };

/* What every list of keys is asked. `marker` may point into the struct, so it is never copied. */
struct s3_list_query {
  enum s3_list_kind kind;
  bool url;
  unsigned max;
  struct slice prefix, delimiter, marker;
  uint8_t marker_bytes[OBJECT_KEY_BYTES_MAX];
};
/* An error has its message in op->refusal. */
_must_check_ enum s3_error s3_list_query_read(struct s3_op *op, enum s3_list_kind kind,
                                              struct s3_list_query *q);
/* Writes the elements from <Delimiter> to <IsTruncated>. */
void s3_list_query_write(struct byte_writer *w, const struct s3_op *op,
                         const struct s3_list_query *q, bool truncated);

/* max-keys: absent or empty means S3_LIST_KEYS_MAX, and more is cut to that. ERR_INVALID for what
 * is no number from 0 to 2147483647. */
_must_check_ int s3_list_max_keys(struct slice text, unsigned *ret_max);
/* encoding-type: absent, empty or "url". */
_must_check_ int s3_list_encoding(const struct s3_op *op, bool *ret_url);
/* Returns where a list continues after a marker or start-after. A common prefix that holds the
 * marker is not shown again. */
struct slice s3_list_marker(struct slice marker, struct slice prefix, struct slice delimiter);
/* A key, prefix or delimiter, percent-encoded where the client asked for that. */
void s3_list_text(struct byte_writer *w, bool url, const char *name, struct slice text);
void s3_list_prefix(struct byte_writer *w, bool url, struct slice prefix); /* <CommonPrefixes> */
/* <StorageClass>, which is always there. */
void s3_list_class(struct byte_writer *w, struct slice class);
/* <ChecksumAlgorithm> and <ChecksumType>, if the object has a checksum. */
void s3_list_sum(struct byte_writer *w, struct row_sum sum);

/* XML cannot hold a key that is not UTF-8, and the next page must start exactly behind that key.
 * Without encoding-type=url its marker is therefore escaped: the key's valid start, then the rest
 * as "[kofn-bytes:HEX]". A key that itself ends in this form is escaped too. */
bool s3_list_marker_needs_escape(bool url, struct slice key);
void s3_list_marker_write(struct byte_writer *w, bool url, const char *name, struct slice key);

#endif
