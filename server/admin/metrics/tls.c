/* tls.c: the metrics of the certificates and handshakes of this host. */
#include "config/config.h"
#include "server/admin/metrics/metrics.h"

static void metrics_certificates(struct worker *w, struct byte_writer *out) {
  static const struct {
    const char *name, *help;
  } rows[] = {
      /* promtool refuses a name with the word "days". */
      {"kofn_tls_certificate_daysleft", "Whole days until the certificate in service expires"},
      {"kofn_tls_certificate_expiry_seconds",
       "When the certificate expires, in seconds since 1970"},
      {"kofn_tls_certificate_refused",
       "1 while the new certificate files are refused and the old certificate is served"},
  };
  const struct config *config = w->host->config;
  for (size_t row = 0; row < ARRAY_LEN(rows); row++) {
    metric_head(out, rows[row].name, "gauge", rows[row].help);
    for (unsigned i = 0; i < config->server.tls_count; i++) {
      const struct tls_cert_state s = admin_certificate(w, i);
      const int64_t values[ARRAY_LEN(rows)] = {s.days_left, s.not_after_s, s.refusal[0] != 0};
      metric_sample(out, rows[row].name, "file", config->server.tls[i].cert_file,
                    (uint64_t)MAX(values[row], 0));
    }
  }
}

void admin_tls_metrics(struct worker *w, struct byte_writer *out) {
  if (!w->host->tls) return;
  const struct tls_stats *stats = &w->host->tls->stats;
  metrics_certificates(w, out);
  metric_head(out, "kofn_tls_handshakes_total", "counter", "Handshakes on the S3 and admin ports");
  metric_sample(out, "kofn_tls_handshakes_total", "result", "full", stats->full);
  metric_sample(out, "kofn_tls_handshakes_total", "result", "resumed", stats->resumed);
  metric_sample(out, "kofn_tls_handshakes_total", "result", "failed", stats->failed);
  metric_single(out, "kofn_tls_kernel_connections_total", "counter",
                "Connections whose responses the kernel encrypts", stats->kernel);
}
