/* body.h: reads a small request body (XML, JSON) into memory and verifies it. */
#ifndef KOFN_SERVER_S3_REQUEST_BODY_H
#define KOFN_SERVER_S3_REQUEST_BODY_H

#include "config/base/base.h"

#define S3_XML_BODY_BYTES_MAX (64u << 10)
#define S3_BODIES_BYTES_MAX (32u << 20) /* whole bodies that one loop holds at a time */

struct s3_op;

struct s3_whole_body {
  uint8_t *buf; /* owned */
  size_t buf_len;
  struct slice verified; /* the body once it is read and checked; until then data is NULL */
  void (*next)(struct s3_op *op, struct slice body);
};

/* Reads a body of at most `max_bytes`, checks it against Content-MD5, x-amz-content-sha256, the
 * checksums and S3's schemas, and calls `cb`: inside this call if there is no body or it has been
 * read before. On an error it answers the request instead. `body` lives as long as the op, and is
 * empty if the request has none. A later call gets the same body. */
void s3_body_read(struct s3_op *op, size_t max_bytes,
                  void (*cb)(struct s3_op *op, struct slice body));

#endif
