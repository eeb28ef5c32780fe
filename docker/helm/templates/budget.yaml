{{- if .Values.disruptionBudget.enabled }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "kofn.name" . }}
  {{- include "kofn.metadata" . | nindent 2 }}
spec:
  maxUnavailable: {{ include "kofn.spareHosts" . }}
  selector:
    matchLabels: {{- include "kofn.selector" . | nindent 6 }}
{{- end }}
