/* metrics.c: the page of counters and gauges. Every figure is counted, none is assumed. */
#include "server/admin/metrics/metrics.h"

#include "codec/xor/blocks.h"
#include "config/base/fd_limit.h"

static void metrics_process(struct worker *w, struct byte_writer *out) {
  struct object_layer_stats o;
  struct http_stats h;
  struct s3_stats s;
  struct env_uv_stats e;
  host_stats_sum(w->host, &o, &h, &s, &e);
  const struct {
    const char *name, *type, *help;
    uint64_t value;
  } rows[] = {
      {"kofn_puts_total", "counter", "Objects written", o.puts},
      {"kofn_gets_total", "counter", "Objects read", o.gets},
      {"kofn_heads_total", "counter", "Objects looked up without their data", o.heads},
      {"kofn_deletes_total", "counter", "Objects deleted", o.deletes},
      {"kofn_lists_total", "counter", "List pages", o.lists},
      {"kofn_degraded_writes_total", "counter", "Writes acknowledged with fewer than k+m chunks",
       o.degraded_writes},
      {"kofn_decoded_stripes_total", "counter", "Stripes rebuilt by the codec while reading",
       o.decoded_stripes},
      {"kofn_unit_crc_failures_total", "counter",
       "Stripe units that failed their checksum or authentication in a read", o.crc_failures},
      {"kofn_damaged_chunks_total", "counter", "Times that a drive found its chunk damaged or gone",
       o.damaged_chunks},
      {"kofn_confirmed_writes_total", "counter",
       "Writes that took a second round because a drive was slow or had just gone", o.confirms},
      {"kofn_delayed_changes_total", "counter",
       "Changes of buckets, users or quotas that waited a second for another host", o.cache_waits},
      {"kofn_roll_forwards_total", "counter", "Interrupted writes that a read has completed",
       o.roll_forwards},
      {"kofn_resolves_total", "counter",
       "Consensus rounds that decided the outcome of a key's writes", o.resolves},
      {"kofn_unavailable_total", "counter", "Requests refused for lack of drives", o.unavailable},
      {"kofn_hedges_total", "counter", "Reads sent to another drive because one was slow",
       o.hedges},
      {"kofn_object_bytes_in_total", "counter", "Object bytes received", o.bytes_in},
      {"kofn_object_bytes_out_total", "counter", "Object bytes sent", o.bytes_out},
      {"kofn_http_connections_open", "gauge", "Open S3 connections", h.connections_open},
      {"kofn_http_requests_total", "counter", "S3 requests with valid headers", h.requests},
      {"kofn_http_bad_requests_total", "counter", "Requests refused by the HTTP layer",
       h.bad_requests},
      {"kofn_s3_errors_4xx_total", "counter", "S3 responses 400 to 499", s.errors_4xx},
      {"kofn_s3_errors_5xx_total", "counter", "S3 responses 500 to 599", s.errors_5xx},
      {"kofn_s3_unauthorized_total", "counter", "Requests refused by the authenticator",
       s.unauthorized},
      {"kofn_access_log_lost_total", "counter", "Lines that the access log could not write",
       log_file_lost(w->host->logs.access)},
      {"kofn_audit_log_lost_total", "counter", "Lines that could not be written to the audit log",
       log_file_lost(w->host->logs.audit)},
      {"kofn_http_received_bytes_total", "counter", "HTTP bytes from S3 clients", h.bytes_in},
      {"kofn_http_sent_bytes_total", "counter", "HTTP bytes to S3 clients", h.bytes_out},
      {"kofn_buffer_bytes", "gauge", "Stripe buffers in memory", e.buffer_bytes},
      {"kofn_buffer_bytes_max", "gauge", "Limit of the stripe buffers", e.buffer_bytes_max},
      {"kofn_buffer_bytes_peak", "gauge", "Peak memory of the stripe buffers since the start",
       e.buffer_bytes_peak},
      {"kofn_buffer_waits_total", "counter", "Waits for a stripe buffer", e.buffer_waits},
      {"kofn_buffer_timeouts_total", "counter", "Waits for a stripe buffer that ended in SlowDown",
       e.buffer_timeouts},
      {"kofn_file_descriptors_max", "gauge", "Limit of open files and sockets", fd_limit()},
      {"kofn_file_descriptor_shortages_total", "counter",
       "Attempts to open a file or a connection that found no free descriptor",
       fd_limit_failures()},
  };
  for (size_t i = 0; i < ARRAY_LEN(rows); i++)
    metric_single(out, rows[i].name, rows[i].type, rows[i].help, rows[i].value);
}

struct drive_figures {
  uint64_t busy_s;
  struct stall stall;
  struct drive_stats stats;
};
#define FIGURE(member) offsetof(struct drive_figures, member)

static void metrics_drives(struct worker *w, struct byte_writer *out) {
  const struct cluster_map *map = w->objects.map;
  metric_head(out, "kofn_drive_up", "gauge", "1 while the drive answers this host");
  for (unsigned d = 0; d < map->drive_count; d++)
    if (!map->drives[d].gone)
      metric_sample(out, "kofn_drive_up", "drive", map->drives[d].name, admin_drive_up(w, d));
  static const struct {
    const char *name, *type, *help;
    size_t offset;
  } rows[] = {
      {"kofn_drive_busy_seconds", "gauge",
       "How long the drive's oldest running operation has taken", FIGURE(busy_s)},
      {"kofn_drive_slow_operations_total", "counter", "Operations that took the drive 2 s or more",
       FIGURE(stall.slow_jobs)},
      {"kofn_drive_loop_takeovers_total", "counter",
       "Reads that blocked an event loop until another thread took it over",
       FIGURE(stall.takeovers)},
      {"kofn_drive_rows", "gauge", "Metadata records in the index of a drive of this host",
       FIGURE(stats.rows)},
      {"kofn_drive_undecided_rows", "gauge", "Writes whose outcome the drive does not know yet",
       FIGURE(stats.undecided)},
      {"kofn_drive_heal_entries", "gauge", "Keys whose last write missed a drive",
       FIGURE(stats.heal_entries)},
      {"kofn_drive_free_bytes", "gauge", "Free space of the drive's file system",
       FIGURE(stats.free_bytes)},
      {"kofn_drive_index_used_bytes", "gauge", "Pages of the drive's index that are in use",
       FIGURE(stats.index_used_bytes)},
      {"kofn_drive_index_limit_bytes", "gauge",
       "Size limit of the drive's index; new objects are refused at nine tenths of it",
       FIGURE(stats.index_limit_bytes)},
      {"kofn_heal_entries_total", "counter",
       "Metadata records and chunks that the drive has healed", FIGURE(stats.healed)},
      {"kofn_heal_bytes_total", "counter", "Bytes of the chunks that the drive has rebuilt",
       FIGURE(stats.healed_bytes)},
      {"kofn_purge_waiting", "gauge", "Records of deletions that the drive still keeps",
       FIGURE(stats.purge_entries)},
      {"kofn_purge_rows_total", "counter", "Deletion records that the drive has purged",
       FIGURE(stats.purged)},
      {"kofn_drive_batches_total", "counter", "Transactions of the drive's index",
       FIGURE(stats.batches)},
      {"kofn_drive_batch_ops_total", "counter", "Changes in the transactions of the drive's index",
       FIGURE(stats.batch_ops)},
  };
  for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
    metric_head(out, rows[i].name, rows[i].type, rows[i].help);
    for (unsigned d = 0; d < map->drive_count; d++) {
      struct drive_lanes *lanes = cluster_lanes(w->host->cluster, (uint16_t)d);
      if (!lanes || map->drives[d].gone) continue;
      struct drive_figures s = {.stall = lanes_stall(lanes)};
      s.busy_s = s.stall.busy_ms / 1000;
      drive_stats_get(lanes_drive(lanes), &s.stats);
      uint64_t value = *(const uint64_t *)(const void *)((const char *)&s + rows[i].offset);
      metric_sample(out, rows[i].name, "drive", map->drives[d].name, value);
    }
  }
}

static void metrics_pools(struct worker *w, struct byte_writer *out) {
  const struct cluster_map *map = w->objects.map;
  metric_head(out, "kofn_pool_drives_in_sight", "gauge",
              "Drives of the pool's worst partition that answer this host");
  for (unsigned i = 0; i < map->pool_count; i++)
    if (!pool_is_removed(map, i))
      metric_sample(out, "kofn_pool_drives_in_sight", "pool", map->pools[i].name,
                    admin_pool_up(w, i));
  metric_head(out, "kofn_xor_kernel", "gauge", "1 for the XOR kernel in use");
  for (unsigned i = 0; xor_kernel_at(i); i++)
    metric_sample(out, "kofn_xor_kernel", "kernel", xor_kernel_at(i),
                  strcmp(xor_kernel_at(i), xor_kernel_name()) == 0);
}

static void metrics_limits(struct worker *w, struct byte_writer *out) {
  metric_head(out, "kofn_limit_refusals_total", "counter",
              "Requests throttled by a per-user or per-address limit");
  for (enum throttle_limit limit = 0; limit < THROTTLE_LIMITS; limit++)
    metric_sample(out, "kofn_limit_refusals_total", "limit", throttle_field(limit),
                  throttle_refusals(w->host->throttle, limit));
}

static void metrics_codec(struct byte_writer *out) {
  struct codec_stats s;
  codec_stats(&s);
  metric_head(out, "kofn_codec_encodes_total", "counter",
              "Stripes encoded, by XOR or by the general codec");
  metric_sample(out, "kofn_codec_encodes_total", "path", "xor", s.encode_xor);
  metric_sample(out, "kofn_codec_encodes_total", "path", "general", s.encode_general);
  metric_head(out, "kofn_codec_decodes_total", "counter",
              "Stripes decoded, by XOR or by the general codec");
  metric_sample(out, "kofn_codec_decodes_total", "path", "xor", s.decode_xor);
  metric_sample(out, "kofn_codec_decodes_total", "path", "general", s.decode_general);
  metric_head(out, "kofn_codec_plans_total", "counter",
              "Decode plans found in the cache, or built");
  metric_sample(out, "kofn_codec_plans_total", "cache", "hit", s.plan_hits);
  metric_sample(out, "kofn_codec_plans_total", "cache", "miss", s.plan_misses);
}

_waits_ void admin_metrics_write(struct worker *w, bool healthy, struct byte_writer *out) {
  _cleanup_(health_freep) struct health *health = admin_health_query(w, POLL_PATIENT);
  metrics_process(w, out);
  metrics_drives(w, out);
  metrics_pools(w, out);
  admin_verdict_metric(health, healthy, out);
  admin_health_metrics(w, health, out);
  admin_moves_metrics(w, health->poll, out);
  metrics_limits(w, out);
  metrics_codec(out);
  admin_tls_metrics(w, out);
  admin_webhook_metrics(w, out);
  admin_replication_metrics(w, out);
  admin_traffic_metrics(w, out);
  admin_machine_metrics(w, out);
}
