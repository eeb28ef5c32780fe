/* empty_headers.h: x-amz-* headers without a value, which S3 treats as if they were not sent. Pure.
 *
 * Tools write such headers of settings that nobody made: `--acl ''`, a tagging of no tags. They are
 * taken out once, when the signature, which covers them as sent, was checked; whoever looks a
 * header up behind that need not think of them. The fields of a form go the same way. */
#ifndef KOFN_SERVER_S3_FORMAT_EMPTY_HEADERS_H
#define KOFN_SERVER_S3_FORMAT_EMPTY_HEADERS_H

#include "server/http/http.h"

/* Moves what was sent to the front of `headers` (names in lower case), in its order, and returns
 * how many that are. */
unsigned s3_empty_drop(struct http_header *headers, unsigned count);

#endif
