/* query.h: splits and decodes a URL query ("a=1&b"). It neither allocates nor does I/O.
 *
 * Splitting and decoding are separate because signatures need the text as it was sent. Decode with
 * http_query_decode where '+' means a space, and with http_percent_decode where it means a plus. */
#ifndef KOFN_SERVER_HTTP_QUERY_H
#define KOFN_SERVER_HTTP_QUERY_H

#include "config/base/base.h"

#define HTTP_QUERY_NAME_BYTES_MAX 64 /* of a name that http_query_find can find */

/* Takes the next pair off the front of `left`, skipping empty ones, or returns false at the end.
 * Name and value are still encoded. ret_value->data is NULL if the pair has no '='. */
bool http_query_next(struct slice *left, struct slice *ret_name, struct slice *ret_value);
/* Returns the encoded value of the first pair whose decoded name is `wanted`; data is NULL if there
 * is no such pair or it has no '='. *ret_count is the number of pairs with that name. */
struct slice http_query_find(struct slice query, const char *wanted, unsigned *ret_count);
/* Percent-decodes the value of the only pair named `wanted` to out + *used, and advances *used.
 * data is NULL unless there is exactly one such value, well formed and within `cap`. */
struct slice http_query_sole(struct slice query, const char *wanted, uint8_t *out, size_t cap,
                             size_t *used);
/* Decodes percent escapes, and '+' as a space. Returns the length, ERR_INVALID for a malformed
 * escape, or ERR_TOO_LARGE. `out` must not overlap `raw`. */
_must_check_ int http_query_decode(struct slice raw, uint8_t *out, size_t cap);

#endif
