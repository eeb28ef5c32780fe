/* delete_list.h: the <Delete> document of DeleteObjects. Pure.
 *
 * Keys may hold control characters, which XML 1.0 cannot: some clients send them all the same, raw
 * or as references. They travel through the XML reader as characters of a private plane. */
#ifndef KOFN_SERVER_S3_OBJECT_DELETE_LIST_H
#define KOFN_SERVER_S3_OBJECT_DELETE_LIST_H

#include "server/s3/format/error.h"
#include "storage/object/object.h"

#define S3_DELETE_KEYS_MAX 1000
#define S3_DELETE_BODY_BYTES_MAX (4u << 20)

struct s3_delete_item {
  struct slice key;
  struct slice version; /* data == NULL: none */
  struct write_conditions conditions;
  enum s3_error refused; /* an S3 error: this key alone */
};

/* Zeroed is empty. */
struct s3_delete_list {
  struct s3_delete_item *items;
  unsigned count;
  bool quiet;
  uint8_t *bytes; /* what the slices point into */
};

/* Parses the document and copies what it needs. Returns ERR_INVALID if it is malformed or has no
 * keys or more than 1000, or -ENOMEM. */
_must_check_ int s3_delete_read(struct slice body, struct s3_delete_list *ret);
void s3_delete_free(struct s3_delete_list *list);

#endif
