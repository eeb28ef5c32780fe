/* report.c: see report.h. */
#include "server/s3/report/report.h"

#include <stdatomic.h>

#include "server/s3/meta/versions.h"
#include "server/s3/report/access_log.h"
#include "server/s3/report/last_use.h"
#include "server/s3/report/past.h"
#include "server/s3/report/trace.h"

#define STATUS_CLIENT_GONE 499 /* as nginx has it */

/* An op whose client has left ends with a 500 that is never sent, and nothing has failed. */
static bool client_left(const struct s3_outcome *o) {
  return o->op->gone || o->op->log.cause == ERR_CLIENT_GONE;
}

/* Returns whether a known caller has changed something, or may have. The keys of a DeleteObjects
 * are judged one by one, because it succeeds even if all of them are denied. */
static bool is_write(const struct s3_outcome *o) {
  const struct s3_op *op = o->op;
  if (!op->identity || !op->log.signed_in || !op->route || op->route->on == S3_ON_SERVICE ||
      op->route->method == HTTP_M_GET || op->route->method == HTTP_M_HEAD ||
      o->subject == &op->log.source)
    return false;
  if (!o->subject && strcmp(op->route->name, "DeleteObjects") == 0) return false;
  return o->status < 300 || (o->status >= STATUS_CLIENT_GONE && o->status != 501 &&
                             op->log.authorized && !op->log.throttled);
}

static void report_access(struct s3_report *r, const struct s3_outcome *o) {
  const struct s3_settings *settings = o->subject ? o->subject->settings : o->op->settings;
  const bool bucket_logs = settings && settings->logging;
  if (!r->logs->history && !r->logs->access && !bucket_logs && !s3_trace_is_on(r->logs->trace))
    return;
  struct s3_record record;
  s3_record_fill(&record, o);
  s3_trace_add(r->logs->trace, &record, o);
  s3_past_add(r->logs->history, &record, is_write(o));
  struct log_file *access = r->logs->access;
  if (access) {
    struct s3_log_line line = {.json = atomic_load(&r->logs->access_json)};
    log_file_add(access, s3_access_line(&record, o, true, &line));
    byte_writer_free(&line.w);
  }
  const struct bucket_info *bucket = o->subject ? o->subject->bucket : &o->op->bucket;
  if (bucket_logs) {
    struct s3_log_line line = {.json = false};
    s3_bucket_logs_add(&r->bucket_logs, bucket, settings->logging,
                       s3_access_line(&record, o, false, &line));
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
  const uint64_t second = op->log.started_ns / 1000000000 + 1;
  if (op->identity && op->log.signed_in && op->identity->used_s != second) {
    op->identity->used_s = second;
    s3_last_use_note(r->logs->last_use, op->identity, env_wall_ms(o->s3->objects->env));
  }
  report_access(r, o);
  if (!op->log.source.settings) return;
  o->subject = &op->log.source;
  report_access(r, o);
}

void s3_report_deletion(const struct s3_change *change, const char *operation) {
  const struct s3 *s3 = change->s3;
  char version[S3_VERSION_ID_BYTES] = "";
  if (!s3->report) return;
  if (change->version) s3_version_text(change->version, version);
  const struct s3_record record = {.time_ms = env_wall_ms(s3->objects->env),
                                   .bytes_sent = S3_LOG_NO_NUMBER,
                                   .size = S3_LOG_NO_NUMBER,
                                   .status = 204,
                                   .signed_in = true,
                                   .bucket = slice_str(change->bucket->name),
                                   .key = change->key,
                                   .version = slice_str(version),
                                   .user = slice_str(change->actor),
                                   .operation = slice_str(operation),
                                   .host_id = s3->objects->map->hosts[s3->objects->map->self].id};
  s3_trace_add(s3->report->logs->trace, &record, nullptr);
  s3_past_add(s3->report->logs->history, &record, true);
}

void s3_report_start(struct s3_report *r, struct s3 *s3, struct s3_logs *logs) {
  r->logs = logs;
  s3_bucket_logs_start(&r->bucket_logs, s3);
  s3->report = r;
  s3->ended = report_outcome;
}
