/* list.h: parameters and elements that the lists of objects, versions, uploads and parts share. */
#ifndef KOFN_SERVER_S3_REQUEST_LIST_H
#define KOFN_SERVER_S3_REQUEST_LIST_H

#include "server/s3/request/op.h"

#define S3_LIST_KEYS_MAX 1000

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
void s3_list_owner(struct byte_writer *w, const struct s3_op *op);

/* XML cannot hold a key that is not UTF-8, and the next page must start exactly behind that key.
 * Without encoding-type=url its marker is therefore escaped: the key's valid start, then the rest
 * as "[kofn-bytes:HEX]". A key that itself ends in this form is escaped too. */
bool s3_list_marker_needs_escape(bool url, struct slice key);
void s3_list_marker_write(struct byte_writer *w, bool url, const char *name, struct slice key);
/* Returns the key that a client's marker stands for: `marker` itself, or a slice of `buf`. */
struct slice s3_list_marker_read(bool url, struct slice marker, uint8_t buf[OBJECT_KEY_BYTES_MAX]);

#endif
