/* access_log.h: makes the access log's line about one answer.
 *
 * The fields and their order are those of S3, so that its tools read the text.
 * Source: Amazon S3 user guide, "Amazon S3 server access log format". */
#ifndef KOFN_SERVER_S3_REPORT_ACCESS_LOG_H
#define KOFN_SERVER_S3_REPORT_ACCESS_LOG_H

#include "server/s3/format/log_line.h"
#include "server/s3/request/outcome.h"

/* With `reason`, a 403 gets that as a further field. It names users' policies and groups, so it is
 * not for the owners of buckets.
 *
 * Fills an empty line and returns it; it is empty if memory ran out. The caller frees line->w. */
struct slice s3_access_line(const struct s3_outcome *o, bool reason, struct s3_log_line *line);
/* Does the same with the reason, and adds the field access_key. */
struct slice s3_trace_line(const struct s3_outcome *o, struct s3_log_line *line);

#endif
