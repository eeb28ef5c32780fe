{{- $policy := .Values.networkPolicy }}
{{- if $policy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "kofn.name" . }}
  {{- include "kofn.metadata" . | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- include "kofn.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 9001}]
      from:
        - podSelector:
            matchLabels: {{- include "kofn.selector" . | nindent 14 }}
    {{- /* An empty `from` would admit all, so such a rule is left out. */}}
    {{- range $port, $from := dict "9000" $policy.s3From
      "9002" (and (include "kofn.metricsExposed" .) $policy.metricsFrom)
      "9003" (and .Values.console.expose $policy.consoleFrom) }}
    {{- if $from }}
    - ports: [{port: {{ $port }}}]
      from: {{ toJson $from }}
    {{- end }}
    {{- end }}
{{- end }}
