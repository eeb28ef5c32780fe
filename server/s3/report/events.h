/* events.h: the log lines about requests: failures, failed sign-ins and the audit.
 *
 * Every failure of the server gets its line. Lines that any client can cause at will have a budget,
 * so that no client can fill the disk with them or push out the lines that matter. */
#ifndef KOFN_SERVER_S3_REPORT_EVENTS_H
#define KOFN_SERVER_S3_REPORT_EVENTS_H

#include "server/s3/report/logs.h"
#include "server/s3/request/outcome.h"

#define S3_EVENTS_WINDOW_MS 10000
#define S3_EVENTS_SIGN_INS_MAX 10  /* lines of one loop in a window */
#define S3_EVENTS_REFUSALS_MAX 100 /* likewise: 501, and SlowDown by a limit */

struct s3_budget {
  uint64_t since_ms;
  unsigned spent;
  uint64_t skipped; /* since the last line */
};

struct s3_events {
  struct s3_budget sign_ins, refusals;
  uint64_t sign_ins_failed, answers_broken; /* Other threads may read these. */
};

/* Logs an outcome with an error. Those that are the client's own affair have the level debug. */
void s3_events_error(struct s3_events *e, const struct s3_outcome *o);
/* Counts and logs a failed sign-in at the port `what`. `known` says that the key exists. */
void s3_events_sign_in(struct s3_events *e, const char *what, const struct http_request *req,
                       struct slice access_key, bool known, const char *reason);
/* Logs the outcome of a write if it changes what others may do. */
void s3_events_audit(struct s3_logs *logs, const struct s3_outcome *o);

#endif
