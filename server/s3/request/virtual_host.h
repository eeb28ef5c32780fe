/* virtual_host.h: virtual-host style: the bucket that a Host header names. Pure. */
#ifndef KOFN_SERVER_S3_REQUEST_VIRTUAL_HOST_H
#define KOFN_SERVER_S3_REQUEST_VIRTUAL_HOST_H

#include "config/base/bytes.h"

/* What stands in front of "." and one of `domains` ("s3.example.com,localhost"; the longest that
 * fits), without a port. data == NULL: none does, so the path names the bucket. Borrows from
 * `host`. */
struct slice s3_host_bucket(struct slice host, const char *domains);

struct s3_op;
/* Appends the URL of the request's object: http://HOSTNAME/BUCKET/KEY. */
void s3_location(const struct s3_op *op, struct byte_writer *w);

#endif
