# Alert rules for Prometheus. They assume one job per cluster. docs/run/monitoring.md says what to do about each.
groups:
  - name: kofn
    rules:
      - alert: KofnUnavailable
        expr: max by (job) (kofn_status) >= 2
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Some reads or writes fail. `kofn status` says why."
      - alert: KofnDegraded
        expr: max by (job) (min_over_time(kofn_status[10m])) >= 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The cluster is not healthy. `kofn status` says why."
      - alert: KofnHostDown
        expr: up == 0 and on (job, instance) last_over_time(kofn_build_info[7d])
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer Prometheus."
      # A target that vanishes, such as a pending pod, has no `up` series.
      - alert: KofnNoMetrics
        expr: >-
          (group by (job) (last_over_time(kofn_build_info[7d])) unless on (job) kofn_build_info)
          or absent_over_time(kofn_build_info[7d])
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus gets metrics from no host of the cluster, so the other alerts cannot fire."
      - alert: KofnDriveLost
        expr: min by (job, drive) (kofn_drive_up) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Drive {{ $labels.drive }} does not answer. `kofn status` says why."
      # The second metric exists only for pools with parity.
      - alert: KofnSpareChunksGone
        expr: min by (job, pool) (kofn_pool_reads_survive) < 1 and on (job, pool) kofn_pool_objects_degraded
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Pool {{ $labels.pool }} has objects with no redundancy left. Do not stop another host."
      - alert: KofnWorkStalled
        expr: max by (job, task) (kofn_task_stalled_seconds) > 900
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.task }} task does not advance. `kofn status` says why."
      - alert: KofnDriveFilling
        expr: 1 - kofn_drive_free_bytes / kofn_drive_size_bytes > 0.8
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Drive {{ $labels.drive }} is {{ $value | humanizePercentage }} full."
      - alert: KofnIndexFilling
        expr: kofn_drive_index_used_bytes / kofn_drive_index_limit_bytes > 0.8
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The index of drive {{ $labels.drive }} is {{ $value | humanizePercentage }} full."
      - alert: KofnDriveFull
        expr: kofn_drive_full == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Drive {{ $labels.drive }} refuses new data."
      - alert: KofnScrubFindings
        expr: increase(kofn_scrub_findings[60m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "The scrub of drive {{ $labels.drive }} has found missing or damaged data."
      - alert: KofnQuotaFilling
        expr: >-
          max by (job, bucket, user) (
          kofn_bucket_used_bytes / kofn_bucket_quota_bytes > 0.9
          or kofn_bucket_objects / kofn_bucket_quota_objects > 0.9
          or kofn_user_used_bytes / kofn_user_quota_bytes > 0.9
          or kofn_user_objects / kofn_user_quota_objects > 0.9)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ with $labels.bucket }}Bucket {{ . }}{{ else }}User {{ $labels.user }}{{ end }}
            has used {{ $value | humanizePercentage }} of its quota.
      # 501 only says that a client tried a feature that kofn lacks.
      - alert: KofnServerErrors
        expr: >-
          sum by (job, instance) (rate(kofn_s3_responses_total{code=~"5..", code!="501"}[5m]))
          / sum by (job, instance) (rate(kofn_s3_responses_total[5m])) > 0.01
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} fails {{ $value | humanizePercentage }} of its requests."
      # The time of a GET or PUT depends on its size and on the client's line, so these operations stand in.
      - alert: KofnSlowRequests
        expr: >-
          histogram_quantile(0.99, sum by (job, operation, le) (rate(
          kofn_s3_request_duration_seconds_bucket{operation=~"Head.*|ListObjects|DeleteObject"}[10m]))) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The p99 latency of {{ $labels.operation }} is {{ $value | humanizeDuration }}."
      - alert: KofnCertificateExpiring
        expr: kofn_tls_certificate_expiry_seconds - time() < 14 * 86400
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.file }} on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}."
      - alert: KofnClockOff
        expr: max by (job, peer) (abs(kofn_clock_offset_seconds)) > 30
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The clock of host {{ $labels.peer }} is off by {{ $value | humanizeDuration }}."
      - alert: KofnClocksInDoubt
        expr: max by (job) (kofn_clocks_in_doubt) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Lifecycle rules and retention expiry are paused: the clocks are in doubt. See `kofn status`."
      - alert: KofnReplicationBehind
        expr: max by (job, remote) (kofn_replication_lag_seconds) > 900
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Replication to {{ $labels.remote }} is {{ $value | humanizeDuration }} behind."
      - alert: KofnReplicationRefused
        expr: max by (job, remote) (kofn_replication_refused_objects) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Objects are not replicated to {{ $labels.remote }}. `kofn replicate status` names them."
      - alert: KofnLogLinesLost
        expr: >-
          rate(kofn_access_log_lost_total[10m]) + rate(kofn_audit_log_lost_total[10m])
          + rate(kofn_bucket_log_lost_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} loses lines of its access, audit or bucket logs."
