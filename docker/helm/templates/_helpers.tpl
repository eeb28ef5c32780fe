{{/* The pods' names are the hosts' permanent names, so this rule must never change. */}}
{{- define "kofn.name" -}}
{{ .Release.Name }}{{ if not (contains "kofn" .Release.Name) }}-kofn{{ end }}
{{- end }}

{{- define "kofn.selector" -}}
app.kubernetes.io/name: kofn
app.kubernetes.io/instance: {{ quote .Release.Name }}
{{- end }}

{{/* It ends with the labels, so that a caller can add one. */}}
{{- define "kofn.metadata" -}}
namespace: {{ quote .Release.Namespace }}
labels:
  {{- include "kofn.selector" . | nindent 2 }}
  app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{/* Helm reads the numbers of a file as floats, and would print 20261225 with an exponent. */}}
{{- define "kofn.word" -}}
{{ if kindIs "string" . }}{{ . }}{{ else }}{{ int64 . }}{{ end }}
{{- end }}

{{- define "kofn.container" -}}
image: "{{ .Values.image.repository }}:{{ include "kofn.word" (.Values.image.tag | default .Chart.AppVersion) }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
resources: {{ toJson (.Values.resources | default dict) }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
{{- end }}

{{- define "kofn.claim" -}}
accessModes: [ReadWriteOnce]
resources: {requests: {storage: {{ .size }}}}
{{- with .storageClass }}
storageClassName: {{ quote . }}
{{- end }}
{{- end }}

{{/* `helm upgrade --reuse-values` does not bring the defaults of new values. */}}
{{- define "kofn.awaySeconds" -}}
{{ dig "awaySeconds" 86400 .Values.stop | int }}
{{- end }}

{{- define "kofn.settleSeconds" -}}
{{ dig "settleSeconds" 40 .Values.stop | int }}
{{- end }}

{{/* Gives the catalog's file, or nothing. */}}
{{- define "kofn.catalog" -}}
{{ with (.Values.catalog | default dict).content }}{{ if kindIs "string" . }}{{ . }}{{ else }}{{ toPrettyJson . }}{{ end }}{{ end }}
{{- end }}

{{- define "kofn.metricsExposed" -}}
{{ if or .Values.metrics.expose .Values.metrics.serviceMonitor.enabled }}true{{ end }}
{{- end }}

{{/* Takes the context and a number of hosts. Gives the part of the configuration that `kofn cluster apply` changes. */}}
{{- define "kofn.members" -}}
{{- $top := first . }}
{{- $name := include "kofn.name" $top -}}
hosts:
{{- range until (int (last .)) }}
  - id: {{ $name }}-{{ . }}
    address: {{ $name }}-{{ . }}.{{ $name }}-peers.{{ $top.Release.Namespace }}.svc.{{ $top.Values.clusterDomain }}:9001
    drives:
    {{- range until (int $top.Values.drives.count) }}
      - {name: d{{ add1 . }}, path: /data/d{{ add1 . }}}
    {{- end }}
{{- end }}
pools: {{ toJson $top.Values.pools }}
{{- end }}

{{/* Gives the rest of the configuration, whose change restarts the pods. */}}
{{- define "kofn.settings" -}}
{{- $all := .Values.listenAddress }}
{{- $server := dict "state_dir" "/var/lib/kofn"
  "s3_listen" (print $all ":9000")
  "peer_listen" (print $all ":9001")
  "admin_listen" (print (ternary "127.0.0.1" $all (empty (include "kofn.metricsExposed" .))) ":9002")
  "console_listen" (print (ternary $all "127.0.0.1" .Values.console.expose) ":9003")
  "shutdown_grace" (print (int .Values.stop.graceSeconds) "s") }}
{{- if and (include "kofn.metricsExposed" .) (not (hasKey (.Values.config.server | default dict) "public_metrics")) }}
  {{- $_ := set $server "public_metrics" true }}
{{- end }}
{{- if .Values.tls.secret }}
  {{- $_ := set $server "tls" (list (dict "cert_file" "/run/kofn/tls/tls.crt" "key_file" "/run/kofn/tls/tls.key")) }}
{{- end }}
{{- if include "kofn.catalog" . }}
  {{- $_ := set $server "catalog_file" "/run/kofn/catalog/catalog.yml" }}
{{- end }}
{{- range $field, $_ := .Values.config.server }}
  {{- if hasKey $server $field }}
    {{- fail (printf "config.server.%s: the chart sets this field; `helm show values` lists what to use" $field) }}
  {{- end }}
{{- end }}
{{- $settings := dict "cluster" (dict "name" (include "kofn.name" .)) "server" $server }}
{{- $keys := list }}
{{- range .Values.encryption.keys }}
  {{- $key := include "kofn.word" . }}
  {{- $keys = append $keys (dict "name" $key "file" (print "/run/kofn/keys/" $key)) }}
  {{- $_ := set $settings "encryption" (dict "keys" $keys) }}
{{- end }}
{{- $remotes := list }}
{{- range .Values.remotes }}
  {{- $remotes = append $remotes (omit . "secret") }}
  {{- $_ := set $settings "remotes" $remotes }}
{{- end }}
{{- toYaml (mergeOverwrite $settings (deepCopy .Values.config)) }}
{{- end }}

{{/* Takes a pool. Gives its W with a chunk to spare, as pool_set_quorums in config/cluster_map.c does. */}}
{{- define "kofn.usualQuorum" -}}
{{- $n := add .k .m }}
{{- $d := ternary (sub $n 2) .k (eq (toString .technique) "xor3p") }}
{{- max (add $d (ternary 1 0 (gt (sub $n $d) 1))) (add1 (div $n 2)) }}
{{- end }}

{{/* Gives each pool's W as JSON. A new pool's follows spread_write_quorum in config/cluster_spread.c. A pool keeps its W
when hosts come and go, so the ConfigMap records it. An existing pool without a record counts with the higher default.
A host holds at most n / hosts chunks of an object, rounded up. */}}
{{- define "kofn.quorums" -}}
{{- $hosts := int .Values.hosts }}
{{- $record := lookup "v1" "ConfigMap" .Release.Namespace (include "kofn.name" .) | dig "data" "quorums.json" "" }}
{{- $quorums := dict }}
{{- range .Values.pools }}
  {{- $n := add .k .m }}
  {{- $w := int (include "kofn.usualQuorum" .) }}
  {{- $least := max (ternary (sub $n 2) .k (eq (toString .technique) "xor3p")) (add1 (div $n 2)) }}
  {{- $left := sub $n (div (add $n $hosts -1) $hosts) }}
  {{- if and (ge $left $least) (or $record $.Release.IsInstall) }}{{ $w = min $w $left }}{{ end }}
  {{- $_ := set $quorums .name (.write_quorum | default (get (fromJson ($record | default "{}")) .name) | default $w) }}
{{- end }}
{{- toJson $quorums }}
{{- end }}

{{/* How many pods may be away while every pool has W drives. The system pool follows set_system_pool. */}}
{{- define "kofn.spareHosts" -}}
{{- $hosts := int .Values.hosts }}
{{- $widest := 0 }}
{{- range .Values.pools }}{{ $widest = max $widest .m }}{{ end }}
{{- $system := dict "name" "" "k" 1 "m" (sub (min (add1 (mul 2 $widest)) (mul $hosts .Values.drives.count) 32) 1) }}
{{- $quorums := include "kofn.quorums" . | fromJson }}
{{- $spare := $hosts }}
{{- range append .Values.pools $system }}
  {{- $n := add .k .m }}
  {{- $w := get $quorums .name | default (include "kofn.usualQuorum" .) }}
  {{- $spare = min $spare (div (sub $n $w) (div (add $n $hosts -1) $hosts)) }}
{{- end }}
{{- $spare }}
{{- end }}
