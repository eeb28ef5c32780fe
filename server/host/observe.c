/* observe.c: see observe.h. */
#include "server/host/observe.h"

#include "config/base/err.h"
#include "config/util/clock.h"
#include "server/host/traffic.h"
#include "server/replicate/state/damage.h"
#include "server/s3/report/trace.h"

#define LOAD(counter) __atomic_load_n(&(counter), __ATOMIC_RELAXED)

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
    default:
      return ERR_PROTOCOL;
  }
}
