/* webhooks.c: the metrics of notifications. The senders run on the admin port's loop. */
#include "config/config.h"
#include "server/admin/metrics/metrics.h"
#include "server/notify/sender.h"

static const struct {
  const char *name, *type, *help;
  size_t offset;
} rows[] = {
    {"kofn_webhook_delivered_total", "counter", "Events that this host delivered",
     offsetof(struct sender_stats, delivered)},
    {"kofn_webhook_failures_total", "counter", "POSTs of this host that failed",
     offsetof(struct sender_stats, failures)},
    {"kofn_webhook_dropped_total", "counter", "Events that this host dropped for their age",
     offsetof(struct sender_stats, dropped)},
    {"kofn_webhook_sending", "gauge", "1 on the host that delivers to the webhook",
     offsetof(struct sender_stats, sending)},
    {"kofn_webhook_oldest_seconds", "gauge",
     "Age of the oldest waiting event, on the host that delivers",
     offsetof(struct sender_stats, oldest_s)},
};

void admin_webhook_metrics(struct worker *w, struct byte_writer *out) {
  const struct config *config = w->s3.config;
  for (size_t r = 0; r < ARRAY_LEN(rows); r++) {
    metric_head(out, rows[r].name, rows[r].type, rows[r].help);
    for (unsigned i = 0; i < config->webhook_count && w->senders[i]; i++) {
      struct sender_stats stats = sender_stats(w->senders[i]);
      uint64_t value;
      memcpy(&value, (const char *)&stats + rows[r].offset, sizeof value);
      metric_sample(out, rows[r].name, "webhook", config->webhooks[i].name, value);
    }
  }
}
