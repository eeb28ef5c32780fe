/* conditions.h: conditional requests (If-Match and its relatives) and byte ranges. No I/O. */
#ifndef KOFN_SERVER_S3_REQUEST_CONDITIONS_H
#define KOFN_SERVER_S3_REQUEST_CONDITIONS_H

#include "server/s3/request/op.h"

/* One range of a GET, resolved against the size. */
struct s3_range {
  bool partial;
  uint64_t offset, len;
};

/* True where the list of entity tags in `header` ("*", quoted, bare, weak, &quot;) holds `etag`. */
bool s3_etag_matches(struct slice header, struct slice etag);
/* Removes quotes (also &quot; and &#34;) around one entity tag. */
struct slice s3_etag_bare(struct slice header);
/* Judges If-Modified-Since. As in S3, a date in the future is ignored: the client's clock is ahead,
 * and would hide all changes until then. */
bool s3_unchanged_since(uint64_t mtime_ms, uint64_t date_ms, uint64_t now_ms);
/* Judges the conditions of a read by RFC 9110, 13.2.2. Returns 304, 412, or 0 to go on. */
int s3_conditions(const struct http_request *req, struct slice etag, uint64_t mtime_ms,
                  uint64_t now_ms);
/* Reads the conditions of a write or delete. */
enum s3_error s3_write_conditions(struct s3_op *op, struct write_conditions *ret);
/* Parses a range, or returns -1 if it is unsatisfiable (416). A malformed or multiple range means
 * the whole object. */
int s3_range_parse(struct slice header, uint64_t size, struct s3_range *ret);

#endif
