/* revision.h: lets the console replace a setting only if it is still the one that a form shows.
 *
 * S3 has no conditional write of settings. A request with this header learns the revision of what
 * it has read or written, and a write is refused unless the header names the current one. */
#ifndef KOFN_SERVER_HTTP_REVISION_H
#define KOFN_SERVER_HTTP_REVISION_H

#include "server/http/http.h"

#define REVISION_HEADER "x-kofn-revision"

/* A short value, such as a retention or an expiry, is its own revision. */
struct revision {
  char text[33];
};

/* `holder` tells apart equal values of different objects, and may be empty. The revision of two
 * empty texts is "none". */
struct revision revision_of(struct slice holder, struct slice value);
/* Returns true also if the request names no revision. */
bool revision_is_expected(const struct http_request *req, struct revision current);
void revision_answer(struct http_request *req, struct revision r);

#endif
