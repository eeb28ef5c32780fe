{{- if not .Values.secrets.existing }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "kofn.name" . }}
  {{- include "kofn.metadata" . | nindent 2 }}
data:
  cluster-secret: {{ b64enc .Values.secrets.clusterSecret | quote }}
  root-access-key: {{ b64enc .Values.secrets.rootAccessKey | quote }}
  root-secret-key: {{ b64enc .Values.secrets.rootSecretKey | quote }}
  {{- with .Values.secrets.secondSecret }}
  second-secret: {{ b64enc . | quote }}
  {{- end }}
{{- end }}
