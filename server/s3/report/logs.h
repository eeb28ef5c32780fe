/* logs.h: the access log, the audit log and the trace of a host, which all its loops share. */
#ifndef KOFN_SERVER_S3_REPORT_LOGS_H
#define KOFN_SERVER_S3_REPORT_LOGS_H

#include "config/base/config_types.h"
#include "config/base/log.h"
#include "config/base/log_file.h"

#define S3_AUDIT_LINE_BYTES_MAX (128u << 10) /* The largest policy fits, however it is escaped. */

struct s3_logs {
  struct log_file *_Atomic access, *_Atomic audit; /* NULL: not configured. A reload swaps them. */
  _Atomic bool access_json;                        /* changes while the host runs */
  struct s3_trace *trace;
  struct s3_past *history; /* The host opens and closes these two. NULL: there is none. */
  struct s3_last_use *last_use;
};

/* Opens the configured files, and logs its errors. The caller closes `logs` also after one. */
_must_check_ int s3_logs_open(struct s3_logs *logs, const struct config *config);
void s3_logs_close(struct s3_logs *logs);
/* Adds an event to the file of server.audit_log, if there is one. */
void s3_logs_audit(struct s3_logs *logs, const struct log_event *e);

#endif
