/* empty_headers.h: drops x-amz-* headers without a value, which S3 treats as absent.
 *
 * Tools send such headers for options that the user left empty, as in `--acl ''`. The dispatch
 * drops them once, after it has checked the signature that covers them, so later code need not
 * think of them. The fields of a form are treated in the same way. */
#ifndef KOFN_SERVER_S3_FORMAT_EMPTY_HEADERS_H
#define KOFN_SERVER_S3_FORMAT_EMPTY_HEADERS_H

#include "server/http/http.h"

/* Moves the headers that stay to the front, in order, and returns their number. Names are in lower
 * case. */
unsigned s3_empty_drop(struct http_header *headers, unsigned count);

#endif
