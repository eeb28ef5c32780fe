/* report.h: counts and logs the answers of one loop.
 *
 *   struct s3_outcome -> counts -> failures and audit -> trace -> history -> access log
 *                     -> its bucket's log */
#ifndef KOFN_SERVER_S3_REPORT_REPORT_H
#define KOFN_SERVER_S3_REPORT_REPORT_H

#include "server/s3/meta/changes.h"
#include "server/s3/report/bucket_log.h"
#include "server/s3/report/counts.h"
#include "server/s3/report/events.h"
#include "server/s3/report/logs.h"

struct s3_report {
  struct s3_logs *logs; /* the host's */
  struct s3_counts counts;
  struct s3_events events;
  struct s3_bucket_logs bucket_logs;
};

/* Has `s3` tell the zeroed `r` of every answer from now on. */
void s3_report_start(struct s3_report *r, struct s3 *s3, struct s3_logs *logs);
/* Gives the trace and the history a deletion that kofn has made itself. */
void s3_report_deletion(const struct s3_change *change, const char *operation);

#endif
