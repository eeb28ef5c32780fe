/* part_list.h: the list of parts that completes an upload, held against what was uploaded. Pure.
 *
 *   <CompleteMultipartUpload> -> s3_parts_read -> s3_parts_choose -> what the object is made of
 *
 * Any subset of the parts will do, in ascending order; every one but the last has 5 MiB or more.
 * The object's ETag is the MD5 of the parts' MD5s with their number behind it, and so is its
 * COMPOSITE checksum; a FULL_OBJECT checksum is that of all bytes, combined from the parts'.
 *
 * A released host stores a part without a checksum if the upload names no algorithm, or one that
 * the host does not know. An upload with such a part completes, and its object has no checksum.
 *
 * Source: Amazon S3 API reference, CompleteMultipartUpload; user guide, "Checking object
 * integrity". */
#ifndef KOFN_SERVER_S3_UPLOAD_PART_LIST_H
#define KOFN_SERVER_S3_UPLOAD_PART_LIST_H

#include "codec/sum/checksum.h"
#include "server/s3/format/error.h"
#include "server/xml/read.h"
#include "storage/object/upload/upload.h"
#include "storage/protocol/upload_key.h"

#define S3_PARTS_BYTES_MAX (5u << 20) /* of the document */
#define S3_PART_BYTES_MIN (5u << 20)
#define S3_OBJECT_BYTES_MAX (PART_NUMBER_MAX * OBJECT_BYTES_MAX) /* 48.8 TiB */

/* What an upload was begun with. */
struct s3_upload_sum {
  bool on;                 /* the client named an algorithm */
  bool full;               /* FULL_OBJECT, else COMPOSITE */
  enum checksum_kind kind; /* of every part's note; the default unless `on` */
  bool by_default;         /* not `on`, and the object gets the default checksum */
  bool demanded;           /* the client must send each part's checksum, and list it at the end */
};
/* x-amz-checksum-algorithm and -type, either with data == NULL where it was not sent. ERR_INVALID
 * with words (static). */
_must_check_ int s3_upload_sum_parse(struct slice algorithm, struct slice type,
                                     struct s3_upload_sum *ret, const char **ret_words);
const char *s3_upload_sum_type(const struct s3_upload_sum *sum);
/* Whether the part's note is a whole checksum of the upload's algorithm. */
bool s3_part_has_sum(const struct upload_part *part, const struct s3_upload_sum *sum);

struct s3_part_listed {
  unsigned number;
  const struct xml_node *node;
};
/* Zeroed is empty. */
struct s3_parts {
  struct xml_doc doc;
  struct s3_part_listed *listed;
  unsigned count;
};
/* Parses the client's list. A client that sent a part again may list it again, and the last entry
 * of a number counts. */
_must_check_ enum s3_error s3_parts_read(struct slice xml, struct s3_parts *ret_parts);
void s3_parts_free(struct s3_parts *parts);
/* Returns S3E_NO_SUCH_UPLOAD if the object with this ETag was made of other parts. */
_must_check_ enum s3_error s3_parts_match(const struct s3_parts *list, const char *etag);

/* What a request says of the whole object; slices with data == NULL where it does not. */
struct s3_parts_claim {
  enum checksum_kind kind; /* of `value` */
  struct slice value, type, size;
  bool small_parts; /* Another store has made them, so they may have any size. */
};

/* Holds the list against the stored parts and fills `choice`, whose `chosen` the receiver frees. An
 * error has its message in `words`. */
_must_check_ enum s3_error s3_parts_choose(const struct s3_parts *list,
                                           const struct s3_parts_claim *claim,
                                           const struct s3_upload_sum *sum,
                                           const struct upload_part *parts, unsigned count,
                                           struct upload_choice *choice, char words[200]);

#endif
