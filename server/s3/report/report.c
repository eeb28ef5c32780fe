/* report.c: see report.h. */
#include "server/s3/report/report.h"

#include <stdatomic.h>

#include "server/s3/report/access_log.h"
#include "server/s3/report/trace.h"

#define STATUS_CLIENT_GONE 499 /* as nginx has it */

/* An op whose client has left ends with a 500 that is never sent, and nothing has failed. */
static bool client_left(const struct s3_outcome *o) {
  return o->op->gone || o->op->log.cause == ERR_CLIENT_GONE;
}

static void report_access(struct s3_report *r, const struct s3_outcome *o) {
  s3_trace_add(r->logs->trace, o);
  if (r->logs->access) {
    struct s3_log_line line = {.json = atomic_load(&r->logs->access_json)};
    log_file_add(r->logs->access, s3_access_line(o, true, &line));
    byte_writer_free(&line.w);
  }
  const struct s3_settings *settings = o->subject ? o->subject->settings : o->op->settings;
  const struct bucket_info *bucket = o->subject ? o->subject->bucket : &o->op->bucket;
  if (settings && settings->logging) {
    struct s3_log_line line = {.json = false};
    s3_bucket_logs_add(&r->bucket_logs, bucket, settings->logging, s3_access_line(o, false, &line));
    byte_writer_free(&line.w);
  }
}

static void report_outcome(struct s3_outcome *o) {
  struct s3_report *r = o->s3->report;
  const struct s3_op *op = o->op;
  if (o->subject) {
    report_access(r, o);
    return;
  }
  if (o->status >= 500 && client_left(o)) {
    o->status = STATUS_CLIENT_GONE;
    o->error_code = "ClientClosedRequest";
    o->body_bytes = 0;
  }
  s3_counts_note(&r->counts, op->route ? op->route->name : nullptr, o->status,
                 op->log.started_ns ? s3_op_clock_ns() - op->log.started_ns : 0);
  if ((o->error_code || op->log.cause) && !client_left(o)) s3_events_error(&r->events, o);
  if (o->req->method != HTTP_M_GET && o->req->method != HTTP_M_HEAD) s3_events_audit(r->logs, o);
  report_access(r, o);
  if (!op->log.source.settings) return;
  o->subject = &op->log.source;
  report_access(r, o);
}

void s3_report_start(struct s3_report *r, struct s3 *s3, struct s3_logs *logs) {
  r->logs = logs;
  s3_bucket_logs_start(&r->bucket_logs, s3);
  s3->report = r;
  s3->ended = report_outcome;
}
