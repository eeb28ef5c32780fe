/* replication.c: the metrics of replication, by remote. Every host gives the same gauges. */
#include "config/config.h"
#include "server/admin/metrics/metrics.h"
#include "server/replicate/report.h"

enum { LAG, WAITING, REFUSED, POINT_AGE, VERSIONS, BYTES, FAILURES, ROWS };

static const char *const rows[ROWS][3] = {
    {"kofn_replication_lag_seconds", "gauge",
     "Age of the oldest change that is not replicated yet"},
    {"kofn_replication_waiting_changes", "gauge", "Changes waiting to be replicated to the remote"},
    {"kofn_replication_refused_objects", "gauge", "Objects that could not be replicated"},
    {"kofn_replication_point_age_seconds", "gauge",
     "Age of the oldest change that the last recovery point lacks"},
    {"kofn_replication_versions_total", "counter", "Versions that this host has replicated"},
    {"kofn_replication_bytes_total", "counter", "Bytes that this host has replicated"},
    {"kofn_replication_failures_total", "counter", "Failed replication attempts of this host"},
};

/* A rule may name a remote that has left the configuration. The alert on lag must see that too. */
static void missing_remotes_sample(const struct replicator *r, struct byte_writer *out) {
  json_auto_t *lags = json_object();
  struct report_cursor at = {0};
  const char *name;
  json_t *lag;
  for (struct target_report t; report_next(r, &at, &t);) {
    if (!t.to->enabled || s3_remote_find(r->s3->config, t.to->remote)) continue;
    const json_int_t most = json_integer_value(json_object_get(lags, t.to->remote));
    json_object_set_new(lags, t.to->remote, json_integer(MAX(most, (json_int_t)t.lag_seconds)));
  }
  json_object_foreach(lags, name, lag) {
    metric_sample(out, rows[LAG][0], "remote", name, (uint64_t)json_integer_value(lag));
  }
}

void admin_replication_metrics(struct worker *w, struct byte_writer *out) {
  const struct replicator *r = w->replicator;
  const struct config *config = w->s3.config;
  uint64_t values[CONFIG_REMOTES_MAX][ROWS] = {{0}};
  struct report_cursor at = {0};
  for (unsigned i = 0; r && i < r->remote_count; i++) {
    const struct site *site = &r->remotes[i].site;
    if (site->config->catalog_bucket)
      values[i][LAG] = report_age(r, report_catalog(r, i)->failing_since_ms);
    /* A change may have waited for as long as this host has been unable to look. */
    values[i][LAG] = MAX(values[i][LAG], watch_stale_ms(&r->watch) / 1000);
    if (site->has_points)
      values[i][POINT_AGE] = MAX(report_point_age(r, i), watch_stale_ms(&r->watch) / 1000);
    values[i][WAITING] = r->watch.feeds[i].waiting;
    values[i][VERSIONS] = site->stats.versions;
    values[i][BYTES] = site->stats.bytes;
    values[i][FAILURES] = site->stats.failures;
  }
  for (struct target_report t; r && report_next(r, &at, &t);) {
    const struct config_remote *remote = s3_remote_find(config, t.to->remote);
    if (!remote) continue;
    uint64_t *of = values[remote - config->remotes];
    of[LAG] = MAX(of[LAG], t.lag_seconds);
    of[REFUSED] += t.refused;
  }
  for (size_t row = 0; row < ROWS; row++) {
    metric_head(out, rows[row][0], rows[row][1], rows[row][2]);
    for (unsigned i = 0; r && i < r->remote_count; i++)
      metric_sample(out, rows[row][0], "remote", config->remotes[i].name, values[i][row]);
    if (r && row == LAG) missing_remotes_sample(r, out);
  }
}
