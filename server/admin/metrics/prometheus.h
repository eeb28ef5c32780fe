/* prometheus.h: writes Prometheus' text format, version 0.0.4.
 *
 * All text goes through here, so that no name of a drive or a pool can end a line or a label. */
#ifndef KOFN_SERVER_ADMIN_METRICS_PROMETHEUS_H
#define KOFN_SERVER_ADMIN_METRICS_PROMETHEUS_H

#include "config/base/bytes.h"
#include "config/base/histogram.h"

/* Makes a list of labels from names and values in turn. */
#define LABELS(...) ((const char *const[]){__VA_ARGS__, nullptr})

/* Writes the HELP and TYPE lines of a metric. `type` is "counter", "gauge" or "histogram". */
void metric_head(struct byte_writer *out, const char *name, const char *type, const char *help);
/* Writes one sample. If `label` is NULL, it has no label and `text` is ignored. */
void metric_sample(struct byte_writer *out, const char *name, const char *label, const char *text,
                   uint64_t value);
void metric_labelled(struct byte_writer *out, const char *name, const char *const *labels,
                     uint64_t value);
void metric_signed(struct byte_writer *out, const char *name, const char *const *labels,
                   double value);
void metric_histogram(struct byte_writer *out, const char *name, const char *const *labels,
                      const struct histogram *h);
/* Writes the head and the only sample of a metric without labels. */
void metric_single(struct byte_writer *out, const char *name, const char *type, const char *help,
                   uint64_t value);

#endif
