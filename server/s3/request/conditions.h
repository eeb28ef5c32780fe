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
/* For somebody who wants the object if it has changed since `date_ms`. A date to come says nothing,
 * as in S3: the clock of who sent it is ahead, and would hide what changes until then. */
bool s3_unchanged_since(uint64_t mtime_ms, uint64_t date_ms, uint64_t now_ms);
/* 0: go on; 304 or 412. RFC 9110, 13.2.2. */
int s3_conditions(const struct http_request *req, struct slice etag, uint64_t mtime_ms,
                  uint64_t now_ms);
/* The conditions of a write or delete. 0, or an S3 error. */
int s3_write_conditions(struct s3_op *op, struct write_conditions *ret);
/* 0; or -1: unsatisfiable (416). A malformed or multiple range means the whole object. */
int s3_range_parse(struct slice header, uint64_t size, struct s3_range *ret);

#endif
