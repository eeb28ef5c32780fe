/* cors.h: a bucket's CORS rules: their document, and what they say of a request. Pure but for
 * the headers that are added. Source: S3 user guide, "Using cross-origin resource sharing"; Fetch
 * standard, "CORS protocol". */
#ifndef KOFN_SERVER_S3_FORMAT_CORS_H
#define KOFN_SERVER_S3_FORMAT_CORS_H

#include "server/http/http.h"

#define S3_CORS_RULES_MAX 100
#define S3_CORS_ELEMENTS_MAX 4096
#define S3_CORS_BYTES_MAX (64u << 10)

struct s3_cors;
/* Parses the rules, or returns ERR_INVALID or -ENOMEM. */
_must_check_ int s3_cors_parse(struct slice xml, struct s3_cors **ret_cors);
void s3_cors_free(struct s3_cors *cors); /* NULL is allowed */
/* Writes the answer of GetBucketCors. */
void s3_cors_write(const struct s3_cors *cors, struct byte_writer *w);

/* Adds the headers of the first rule that allows the origin and method; false where none does.
 * `preflight`: the headers that are asked for must be allowed as well. The rules take the place of
 * s3_cors_open_answer. */
bool s3_cors_answer(const struct s3_cors *cors, struct http_request *req, bool preflight);

/* Returns whether the request has an Origin that one of `origins` (server.cors_origins, or NULL)
 * matches. */
bool s3_cors_open_to(const char *origins, const struct http_request *req);
/* Adds the headers that allow such a request everything. It suits http_request.review, with
 * `origins` as its argument. */
void s3_cors_open_answer(struct http_request *req, const void *origins);

#endif
