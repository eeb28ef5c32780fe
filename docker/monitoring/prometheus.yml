# A whole configuration for Prometheus. List the admin port of every host, and set server.public_metrics there.
# docs/run/monitoring.md also shows how to scrape with an access key instead.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [alerts.yml]
scrape_configs:
  - job_name: kofn
    static_configs:
      - targets: ["127.0.0.1:9002"]
