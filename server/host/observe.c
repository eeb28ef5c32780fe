/* observe.c: see observe.h. */
#include "server/host/observe.h"

#include "config/base/err.h"
#include "config/config.h"
#include "config/util/clock.h"
#include "server/host/traffic.h"
#include "server/replicate/state/damage.h"
#include "server/s3/report/last_use.h"
#include "server/s3/report/past.h"
#include "server/s3/report/trace.h"
#include "storage/cluster/report.h"
#include "storage/net/frame.h"

#define LOAD(counter) __atomic_load_n(&(counter), __ATOMIC_RELAXED)

static unsigned hosts_gone(const struct host *h) {
  const struct cluster_map *map = cluster_members(h->cluster);
  unsigned count = 0;
  for (unsigned i = 0; i < map->host_count; i++) count += map->hosts[i].gone;
  return count;
}

void observe_open(struct host *h) {
  const char *dir = h->config->server.state_dir;
  const struct cluster_map *map = cluster_members(h->cluster);
  h->traffic = traffic_new(monotonic_ms(), realtime_ms());
  h->logs.history = s3_past_open(dir, h->config->server.history_bytes, map->hosts[map->self].id);
  h->logs.last_use = s3_last_use_open(dir, hosts_gone(h));
  cluster_set_observe_answer(h->cluster, observe_answer, h);
}

void observe_close(struct host *h) {
  cluster_set_observe_answer(h->cluster, nullptr, nullptr);
  traffic_free(h->traffic);
  s3_past_close(TAKE(h->logs.history));
  s3_last_use_close(TAKE(h->logs.last_use));
}

void observe_tick(struct host *h) {
  struct traffic_counts sum = {0};
  for (const struct worker *w = h->workers; w < h->workers + h->worker_count; w++) {
    sum.bytes_in += LOAD(w->objects.stats.bytes_in);
    sum.bytes_out += LOAD(w->objects.stats.bytes_out);
    for (unsigned i = 0; i < S3_COUNTS_OPERATIONS; i++) {
      const struct s3_operation_counts *o = &w->report.counts.operations[i];
      if (!LOAD(o->name)) continue;
      sum.errors_4xx += LOAD(o->errors_4xx);
      sum.errors_5xx += LOAD(o->errors_5xx);
      for (unsigned b = 0; b < HISTOGRAM_BUCKETS; b++) sum.requests[b] += LOAD(o->took.counts[b]);
    }
  }
  traffic_record(h->traffic, monotonic_ms(), &sum);
}

static void warning_put(void *reply, const struct log_warning *w) {
  put_u64(reply, w->time_ms);
  put_u64(reply, w->count);
  put_u8(reply, w->level == LOG_ERROR);
  put_str16(reply, slice_str(w->text));
}

static int notice_hear(struct host *h, struct cache_notice notice) {
  return caches_hear(&h->trust, notice, cluster_members(h->cluster)->host_count, monotonic_ms());
}

static int notice_answer(struct host *h, struct byte_reader *request) {
  const unsigned kind = get_u8(request), host_count = get_u16(request);
  if (request->failed || kind >= CACHED_KINDS) return ERR_PROTOCOL;
  return notice_hear(h, (struct cache_notice){kind, host_count});
}

static void notice_answered(void *wait, int err, struct slice reply) {
  fiber_done(wait, err);
}

void observe_send_notice(struct object_layer *o, unsigned host, struct cache_notice notice,
                         struct fiber_wait *wait) {
  struct worker *w = container_of(o, struct worker, objects);
  _cleanup_(byte_writer_free) struct byte_writer request = {.max = FRAME_CONTROL_BYTES_MAX};
  observe_request_begin(&request);
  put_u8(&request, OBSERVE_CHANGE);
  put_u8(&request, (uint8_t)notice.kind);
  put_u16(&request, (uint16_t)notice.host_count);
  if (host == o->map->self)
    fiber_done(wait, notice_hear(w->host, notice));
  else
    peer_host_control(w->peer_hosts[host], slice_of(request.data, request.len), CACHES_FRESH_MS,
                      notice_answered, wait);
}

int observe_answer(void *host, struct byte_reader *request, struct byte_writer *reply) {
  struct host *h = host;
  switch (get_u8(request)) {
    case OBSERVE_TRACE:
      return s3_trace_poll(h->logs.trace, request, reply);
    case OBSERVE_TRAFFIC:
      return traffic_answer(h->traffic, monotonic_ms(), request, reply);
    case OBSERVE_WARNINGS:
      log_warnings_visit(warning_put, reply);
      return 0;
    case OBSERVE_DAMAGE:
      if (get_u16(request) != cluster_members(h->cluster)->self) damage_hear(h->config);
      return 0;
    case OBSERVE_HISTORY:
      return s3_past_poll(h->logs.history, request, reply);
    case OBSERVE_LAST_USE:
      return s3_last_use_answer(h->logs.last_use, hosts_gone(h), reply);
    case OBSERVE_CHANGE:
      return notice_answer(h, request);
    default:
      return ERR_PROTOCOL;
  }
}
