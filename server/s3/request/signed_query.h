/* signed_query.h: a signed parameter that stands for a header wins over an unsigned header. */
#ifndef KOFN_SERVER_S3_REQUEST_SIGNED_QUERY_H
#define KOFN_SERVER_S3_REQUEST_SIGNED_QUERY_H

#include "server/s3/request/op.h"

/* `names` is the value of SignedHeaders. */
bool s3_header_is_signed(struct slice names, struct slice name);
/* Adds a parameter as a header, whose name is in lower case. An existing header stays in its place,
 * unless a signature of version 4 omits it. Returns false if there are too many headers. */
_must_check_ bool s3_header_from_query(struct s3_op *op, struct http_header header);

#endif
