/* recent.c: what all hosts keep in memory about the recent past.
 *
 *   GET /admin/v1/traffic?range=24h or 5m
 *   GET /admin/v1/warnings */
#include "config/util/clock.h"
#include "server/admin/handlers.h"
#include "server/admin/request/broadcast.h"
#include "server/host/traffic.h"

#define WARNINGS_MAX 200 /* of all hosts together */

static json_t *hosts_json(const struct broadcast *b) {
  json_t *list = json_array();
  for (const struct host_answer *a = b->hosts; a < b->hosts + b->count; a++)
    json_array_append_new(list, json_pack("{s:s, s:s}", "host", a->id, "state",
                                          a->err < 0 ? broadcast_failure(a->err) : "ok"));
  return list;
}

/* ---- traffic ---- */

static json_t *point_json(const struct traffic_point *p) {
  if (!p->known) return json_null();
  const struct traffic_counts *c = &p->sum;
  const uint64_t requests = traffic_request_count(c);
  json_t *median = requests ? json_real(traffic_quantile_ms(c, 0.5)) : nullptr;
  json_t *tail = requests ? json_real(traffic_quantile_ms(c, 0.99)) : nullptr;
  return json_pack("{s:i, s:I, s:I, s:I, s:I, s:I, s:o?, s:o?}", "hosts", (int)p->hosts, "requests",
                   (json_int_t)requests, "errors_4xx", (json_int_t)c->errors_4xx, "errors_5xx",
                   (json_int_t)c->errors_5xx, "bytes_in", (json_int_t)c->bytes_in, "bytes_out",
                   (json_int_t)c->bytes_out, "p50_ms", median, "p99_ms", tail);
}

_waits_ struct admin_reply admin_traffic(struct worker *w, struct http_request *req) {
  char name[8];
  enum traffic_range range = TRAFFIC_DAY;
  if (admin_param_text(req, "range", name, sizeof name) != ERR_NOT_FOUND)
    while (range < TRAFFIC_RANGES && strcmp(traffic_scales[range].name, name) != 0) range++;
  if (range == TRAFFIC_RANGES) return admin_message(400, "the range must be 24h or 5m");
  const struct traffic_scale *scale = &traffic_scales[range];
  _cleanup_(byte_writer_free) struct byte_writer request = broadcast_request(OBSERVE_TRAFFIC);
  const json_int_t end_ms = (json_int_t)realtime_ms();
  const uint32_t span_ms = (scale->points - 1) * scale->step_ms +
                           traffic_request(w->host->traffic, monotonic_ms(), range, &request);
  _cleanup_(broadcast_freep) struct broadcast *b = broadcast_send(w, &request, nullptr);
  _cleanup_free_ struct traffic_point *points = xcalloc(scale->points, sizeof *points);
  for (struct host_answer *a = b->hosts; a < b->hosts + b->count; a++)
    if (a->err == 0) a->err = traffic_merge(a->bytes, range, points);
  json_t *list = json_array();
  for (unsigned i = 0; i < scale->points; i++) json_array_append_new(list, point_json(&points[i]));
  return admin_json(
      200, json_pack("{s:I, s:I, s:i, s:o, s:o}", "start_ms", end_ms - span_ms, "end_ms", end_ms,
                     "step_ms", (int)scale->step_ms, "hosts", hosts_json(b), "points", list));
}

/* ---- warnings ---- */

struct warning {
  const char *host;
  uint64_t time_ms, count;
  bool is_error;
  struct slice text;
};

/* Returns how many it has read. They borrow from the answer. */
static size_t warnings_read(struct host_answer *a, struct warning out[LOG_WARNINGS_MAX]) {
  struct byte_reader r = byte_reader_of(a->bytes);
  size_t count = 0;
  for (; count < LOG_WARNINGS_MAX && byte_reader_left(&r); count++) {
    out[count].host = a->id;
    out[count].time_ms = get_u64(&r);
    out[count].count = get_u64(&r);
    out[count].is_error = get_u8(&r) != 0;
    out[count].text = get_str16(&r);
  }
  if (r.failed) a->err = ERR_INVALID;
  return r.failed ? 0 : count;
}

static int newest_first(const void *a, const void *b) {
  const struct warning *x = a, *y = b;
  return (x->time_ms < y->time_ms) - (x->time_ms > y->time_ms);
}

static json_t *warning_json(const struct warning *w) {
  return json_pack("{s:s, s:I, s:I, s:s, s:o}", "host", w->host, "time_ms", (json_int_t)w->time_ms,
                   "count", (json_int_t)w->count, "level", w->is_error ? "error" : "warn", "text",
                   admin_words("%.*s", (int)w->text.len, (const char *)w->text.data));
}

_waits_ struct admin_reply admin_warnings(struct worker *w, struct http_request *req) {
  _cleanup_(byte_writer_free) struct byte_writer request = broadcast_request(OBSERVE_WARNINGS);
  _cleanup_(broadcast_freep) struct broadcast *b = broadcast_send(w, &request, nullptr);
  _cleanup_free_ struct warning *all = xcalloc(b->count, LOG_WARNINGS_MAX * sizeof *all);
  size_t count = 0;
  for (unsigned h = 0; h < b->count; h++) count += warnings_read(&b->hosts[h], all + count);
  qsort(all, count, sizeof *all, newest_first);
  json_t *list = json_array();
  for (size_t i = 0; i < MIN(count, WARNINGS_MAX); i++)
    json_array_append_new(list, warning_json(&all[i]));
  return admin_json(200, json_pack("{s:o, s:o}", "hosts", hosts_json(b), "warnings", list));
}
