/* virtual_host.h: virtual-host style: the bucket that a Host header names. Pure. */
#ifndef KOFN_SERVER_S3_REQUEST_VIRTUAL_HOST_H
#define KOFN_SERVER_S3_REQUEST_VIRTUAL_HOST_H

#include "config/base/bytes.h"
#include "server/s3/request/params.h"

/* Finds the bucket in a Host header: what precedes the longest matching name of `domains`
 * ("s3.example.com,localhost"). The port and a trailing dot do not count. Copies the bucket's name
 * to `ret_name` in lower case and returns that copy. Returns data == NULL for path style: no domain
 * matches, or what precedes it is not a valid bucket name ("s3.localhost").
 *
 * Whether the bucket exists does not matter. Otherwise a request for a deleted or misspelled bucket
 * would act on the bucket that its key starts with. */
struct slice s3_host_bucket(struct slice host, const char *domains,
                            char ret_name[S3_BUCKET_NAME_MAX + 1]);

struct s3_op;
/* Appends the URL of the request's object: http://HOSTNAME/BUCKET/KEY. */
void s3_location(const struct s3_op *op, struct byte_writer *w);

#endif
