{{- /* This file makes no manifest. It refuses values that values.schema.json cannot judge. */}}
{{- $v := .Values }}
{{- $name := include "kofn.name" . }}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,51}$" $name) }}
  {{- fail (print "the name " $name " must be a letter and at most 51 letters, digits and dashes; rename the release")}}
{{- end }}
{{- if not $v.image.repository }}
  {{- fail "image.repository: set it to where you have pushed the image" }}
{{- end }}
{{- if regexMatch ":[^/]*$" $v.image.repository }}
  {{- fail "image.repository: put what follows the colon into image.tag" }}
{{- end }}

{{- range $key, $least := dict "clusterSecret" 16 "secondSecret" 16 "rootAccessKey" 3 "rootSecretKey" 8 }}
  {{- $given := get $v.secrets $key }}
  {{- if $v.secrets.existing }}
    {{- if $given }}{{ fail (printf "secrets.%s: set either this or secrets.existing" $key) }}{{ end }}
  {{- else if and (lt (len $given) $least) (or $given (ne $key "secondSecret")) }}
    {{- fail (printf "secrets.%s: use at least %d characters, or name a Secret in secrets.existing" $key $least) }}
  {{- end }}
{{- end }}
{{- if ne (empty $v.encryption.secret) (empty $v.encryption.keys) }}
  {{- fail "encryption: set both encryption.secret and encryption.keys" }}
{{- end }}
{{- range list "hosts" "pools" "encryption" }}
  {{- if hasKey $v.config . }}{{ fail (printf "config.%s: use the chart's value %s" . .) }}{{ end }}
{{- end }}
{{- $server := $v.config.server | default dict }}
{{- if and $v.console.expose (not (or $v.tls.secret $server.trusted_proxies $server.allow_plain_basic)) }}
  {{- fail "console.expose: signing in needs tls.secret, or trusted_proxies or allow_plain_basic in config.server" }}
{{- end }}
{{- if and $v.metrics.serviceMonitor.enabled (eq (toString $server.public_metrics) "false") }}
  {{- fail "config.server.public_metrics: the chart's ServiceMonitor has no credentials; set metrics.expose and write your own" }}
{{- end }}

{{- $pods := add $v.hosts $v.leaving }}
{{- if or (gt $pods 128) (gt (mul $pods $v.drives.count) 1024) }}
  {{- fail "hosts: a cluster has at most 128 hosts and 1024 drives" }}
{{- end }}
{{- /* A cluster that grows may keep an unsafe pool beside a safe one, and `kofn cluster apply` checks that. */}}
{{- $grows := false }}
{{- range $v.pools }}
  {{- $safe := le (add .k .m) (mul $v.hosts (ternary 2 .m (eq (toString .technique) "xor3p"))) }}
  {{- $grows = or $grows (and $safe $.Release.IsUpgrade) }}
{{- end }}
{{- range $v.pools }}
  {{- $n := add .k .m }}
  {{- if gt $n (min 32 (mul $v.hosts $v.drives.count)) }}
    {{- fail (printf "pool %s: k + m is %d, but must not exceed hosts * drives.count or 32" .name $n) }}
  {{- end }}
  {{- $survived := ternary 2 .m (eq (toString .technique) "xor3p") }}
  {{- $unsafe := and (gt (int $v.hosts) 1) (gt $n (mul $v.hosts $survived)) }}
  {{- if and $unsafe (not $grows) (not (dig "cluster" "allow_unsafe_layout" false $v.config)) }}
    {{- fail (printf "pool %s: the loss of one pod would lose data; raise hosts or m" .name) }}
  {{- end }}
  {{- $least := max (sub $n $survived) (add1 (div $n 2)) }}
  {{- if and .write_quorum (or (gt (int .write_quorum) $n) (lt (int .write_quorum) $least)) }}
    {{- fail (printf "pool %s: write_quorum must be from %d to %d" .name $least $n) }}
  {{- end }}
{{- end }}

{{- /* Only `helm upgrade` sees the running cluster; `helm template` does not. */}}
{{- $before := lookup "v1" "ConfigMap" .Release.Namespace $name | dig "data" "wanted.yml" "hosts: []" | fromYaml }}
{{- if lt $pods (len $before.hosts) }}
  {{- fail (printf "hosts: this would stop pods that hold data; set leaving=%d until `kofn cluster apply` has moved it"
    (sub (len $before.hosts) $v.hosts)) }}
{{- end }}

{{- /* An update begins by stopping the last pod, whatever the others do. */}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $renews := ne (dig "metadata" "annotations" "checksum/pod" "" $running) (include "kofn.pod" . | sha256sum) }}
{{- if and $running $renews (ne (include "kofn.awaySeconds" .) "0") }}
  {{- $count := int $running.spec.replicas }}
  {{- $away := list }}
  {{- range $i := until (int (sub $count 1)) }}
    {{- $pod := lookup "v1" "Pod" $.Release.Namespace (print $name "-" $i) }}
    {{- $ready := false }}
    {{- range dig "status" "conditions" list $pod }}
      {{- $ready = or $ready (and (eq .type "Ready") (eq .status "True")) }}
    {{- end }}
    {{- if or (not $ready) (dig "metadata" "deletionTimestamp" "" $pod) }}
      {{- $away = append $away (print $name "-" $i) }}
    {{- end }}
  {{- end }}
  {{- /* Without a ready pod there is no service to lose, and the update may be what fixes that. */}}
  {{- if and $away (ge (len $away) (int (include "kofn.spareHosts" .))) (dig "status" "readyReplicas" 0 $running) }}
    {{- fail (printf "this upgrade would restart another pod while these are offline: %s; %s" (join ", " $away)
      "bring them back first, or set stop.awaySeconds=0 and accept that requests fail") }}
  {{- end }}
{{- end }}
