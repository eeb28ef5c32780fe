/* traffic.c: the metrics of requests, and of calls to drives and hosts, over all loops. */
#include <stdio.h>

#include "server/admin/metrics/metrics.h"

#define DURATION "kofn_s3_request_duration_seconds"
#define ERRORS "kofn_s3_request_errors_total"
#define RESPONSES "kofn_s3_responses_total"

/* The drives of this host, or the other hosts. */
struct callees {
  const char *label, *duration, *duration_help, *running, *running_help;
  /* Returns NULL if the drive or host with this index is not one of them. */
  const struct call_stats *(*stats)(const struct worker *w, unsigned index, const char **ret_name);
};

static void traffic_operations(const struct s3_counts *sum, struct byte_writer *out) {
  const struct s3_operation_counts *first = sum->operations, *end = first + S3_COUNTS_OPERATIONS;
  metric_head(out, DURATION, "histogram",
              "Time from a request's headers to the end of its response");
  for (const struct s3_operation_counts *o = first; o < end; o++)
    if (o->name) metric_histogram(out, DURATION, LABELS("operation", o->name), &o->took);
  metric_head(out, ERRORS, "counter", "S3 responses with an error, by operation");
  for (const struct s3_operation_counts *o = first; o < end; o++) {
    if (!o->name) continue;
    metric_labelled(out, ERRORS, LABELS("operation", o->name, "class", "4xx"), o->errors_4xx);
    metric_labelled(out, ERRORS, LABELS("operation", o->name, "class", "5xx"), o->errors_5xx);
  }
}

/* Codes that alerts watch are there from the start, because rate() misses a series' first step. */
static void traffic_statuses(const struct s3_counts *sum, struct byte_writer *out) {
  metric_head(out, RESPONSES, "counter",
              "S3 responses by status; 499: the client disconnected first");
  for (unsigned s = 0; s < S3_COUNTS_STATUSES; s++) {
    char code[12];
    if (!sum->by_status[s] && s != 200 && s != 403 && s != 500 && s != 503 && s != 507) continue;
    snprintf(code, sizeof code, "%u", s);
    metric_sample(out, RESPONSES, "code", code, sum->by_status[s]);
  }
}

static void traffic_answers(const struct host *h, struct byte_writer *out) {
  _cleanup_free_ struct s3_counts *sum = xcalloc(1, sizeof *sum);
  for (unsigned i = 0; i < h->worker_count; i++) s3_counts_add(sum, &h->workers[i].report.counts);
  traffic_operations(sum, out);
  traffic_statuses(sum, out);
}

static void traffic_totals(const struct host *h, struct byte_writer *out) {
  static const struct {
    const char *name, *type, *help;
    size_t offset;
  } rows[] = {
      {"kofn_s3_requests_in_flight", "gauge", "S3 requests in progress",
       offsetof(struct worker, s3.running)},
      {"kofn_s3_broken_answers_total", "counter",
       "Responses that failed after a 2xx status was sent",
       offsetof(struct worker, report.events.answers_broken)},
      {"kofn_sign_in_failures_total", "counter", "Requests with wrong or malformed credentials",
       offsetof(struct worker, report.events.sign_ins_failed)},
      {"kofn_bucket_log_stored_total", "counter", "Bucket access log lines that were stored",
       offsetof(struct worker, report.bucket_logs.lines_stored)},
      {"kofn_bucket_log_lost_total", "counter", "Bucket access log lines that were dropped",
       offsetof(struct worker, report.bucket_logs.lines_lost)},
  };
  for (size_t r = 0; r < ARRAY_LEN(rows); r++) {
    uint64_t sum = 0;
    for (unsigned i = 0; i < h->worker_count; i++) {
      const void *counter = (const char *)&h->workers[i] + rows[r].offset;
      sum += __atomic_load_n((const uint64_t *)counter, __ATOMIC_RELAXED);
    }
    metric_single(out, rows[r].name, rows[r].type, rows[r].help, sum);
  }
}

/* ---- drives and peers ---- */

static const struct call_stats *drive_calls(const struct worker *w, unsigned d,
                                            const char **ret_name) {
  const struct map_drive *drive = &cluster_members(w->host->cluster)->drives[d];
  *ret_name = drive->name;
  return w->local[d] && !drive->gone ? peer_local_stats(w->local[d]) : nullptr;
}

static const struct call_stats *peer_calls(const struct worker *w, unsigned h,
                                           const char **ret_name) {
  const struct map_host *host = &cluster_members(w->host->cluster)->hosts[h];
  *ret_name = host->id;
  return w->peer_hosts[h] && !host->gone ? peer_host_stats(w->peer_hosts[h]) : nullptr;
}

/* Returns the name of the callee, or NULL if it is none. */
static const char *calls_sum(const struct host *h, const struct callees *c, unsigned index,
                             struct call_stats *sum) {
  const char *name = nullptr;
  memset(sum, 0, sizeof *sum);
  for (unsigned i = 0; i < h->worker_count; i++) {
    const struct call_stats *one = c->stats(&h->workers[i], index, &name);
    if (!one) return nullptr;
    sum->running += __atomic_load_n(&one->running, __ATOMIC_RELAXED);
    for (unsigned k = 0; k < CALL_KINDS; k++) histogram_add(&sum->took[k], &one->took[k]);
  }
  return name;
}

static void traffic_calls(const struct host *h, const struct callees *c, unsigned count,
                          struct byte_writer *out) {
  static const char *const kinds[CALL_KINDS] = {[CALL_READ] = "read",   [CALL_FETCH] = "fetch",
                                                [CALL_STAGE] = "stage", [CALL_ACCEPT] = "accept",
                                                [CALL_LIST] = "list",   [CALL_OTHER] = "other"};
  struct call_stats sum;
  metric_head(out, c->duration, "histogram", c->duration_help);
  for (unsigned i = 0; i < count; i++) {
    const char *name = calls_sum(h, c, i, &sum);
    for (unsigned k = 0; name && k < CALL_KINDS; k++)
      metric_histogram(out, c->duration, LABELS(c->label, name, "operation", kinds[k]),
                       &sum.took[k]);
  }
  metric_head(out, c->running, "gauge", c->running_help);
  for (unsigned i = 0; i < count; i++) {
    const char *name = calls_sum(h, c, i, &sum);
    if (name) metric_sample(out, c->running, c->label, name, sum.running);
  }
}

void admin_traffic_metrics(struct worker *w, struct byte_writer *out) {
  static const struct callees drives = {"drive",
                                        "kofn_drive_operation_duration_seconds",
                                        "Latency of calls to a drive of this host",
                                        "kofn_drive_operations_in_flight",
                                        "Calls that the drive has not answered yet",
                                        drive_calls};
  static const struct callees peers = {"peer",
                                       "kofn_peer_operation_duration_seconds",
                                       "Latency of calls to another host's drives",
                                       "kofn_peer_operations_in_flight",
                                       "Calls that the host has not answered yet",
                                       peer_calls};
  struct host *h = w->host;
  if (!host_look_begin(h)) return;
  traffic_answers(h, out);
  traffic_totals(h, out);
  traffic_calls(h, &drives, w->objects.map->drive_count, out);
  traffic_calls(h, &peers, w->objects.map->host_count, out);
  host_look_end(h);
}
