/* metrics.h: the page of metrics for Prometheus. */
#ifndef KOFN_SERVER_ADMIN_METRICS_METRICS_H
#define KOFN_SERVER_ADMIN_METRICS_METRICS_H

#include "server/admin/health/health.h"
#include "server/admin/metrics/prometheus.h"

/* Polls the drives, and writes the whole page. `healthy` is the verdict of a recent status. */
_waits_ void admin_metrics_write(struct worker *w, bool healthy, struct byte_writer *out);

/* These write its parts. */
void admin_health_metrics(const struct worker *w, const struct health *p, struct byte_writer *out);
void admin_verdict_metric(const struct health *p, bool healthy, struct byte_writer *out);
void admin_moves_metrics(const struct worker *w, const struct state_poll *c,
                         struct byte_writer *out);
void admin_tls_metrics(struct worker *w, struct byte_writer *out);
void admin_webhook_metrics(struct worker *w, struct byte_writer *out);
void admin_replication_metrics(struct worker *w, struct byte_writer *out);
void admin_traffic_metrics(struct worker *w, struct byte_writer *out);
void admin_machine_metrics(struct worker *w, struct byte_writer *out);

#endif
