{{- with include "kofn.catalog" . }}
# A catalog may hold secret keys.
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "kofn.name" $ }}-catalog
  {{- include "kofn.metadata" $ | nindent 2 }}
data:
  catalog.yml: {{ b64enc . | quote }}
{{- end }}
