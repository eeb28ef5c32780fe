/* access_log.h: makes the access log's line about one answer.
 *
 * The fields and their order are those of S3, so that its tools read the text.
 * Source: Amazon S3 user guide, "Amazon S3 server access log format". */
#ifndef KOFN_SERVER_S3_REPORT_ACCESS_LOG_H
#define KOFN_SERVER_S3_REPORT_ACCESS_LOG_H

#include "server/s3/format/log_line.h"
#include "server/s3/request/outcome.h"

/* What filters look at, and the history keeps. It borrows from its outcome, and cannot be moved. */
struct s3_record {
  uint64_t time_ms, total_ms; /* since the request began */
  uint64_t bytes_sent, size;  /* or S3_LOG_NO_NUMBER */
  int status;
  struct ip ip;
  bool signed_in; /* `user` and `access_key` are proven, and not only claimed */
  struct slice bucket, key, version, user, access_key, parent_key, request_id, operation;
  struct slice error_code, reason, method, path, query, user_agent, host_header;
  const char *host_id, *protocol;
  char operation_text[96];
};

void s3_record_fill(struct s3_record *r, const struct s3_outcome *o);
/* Fills an empty line and returns it; it is empty if memory ran out. The caller frees line->w.
 * Without `o`, the fields that only an outcome has are empty.
 *
 * `whole` adds the reason and the access keys. Those are not for the owners of buckets, since a
 * reason names users' policies and groups. */
struct slice s3_access_line(const struct s3_record *r, const struct s3_outcome *o, bool whole,
                            struct s3_log_line *line);

#endif
