{{- $name := include "kofn.name" . -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  {{- include "kofn.metadata" . | nindent 2 }}
  annotations: {{ toJson .Values.service.annotations }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "kofn.selector" . | nindent 4 }}
  ports:
    - {name: s3, port: {{ .Values.service.port }}, targetPort: s3}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-peers
  {{- include "kofn.metadata" . | nindent 2 }}
    app.kubernetes.io/component: peers
spec:
  clusterIP: None
  # A host becomes ready only after it has found the others.
  publishNotReadyAddresses: true
  selector: {{- include "kofn.selector" . | nindent 4 }}
  ports:
    - {name: peer, port: 9001, targetPort: peer}
    {{- if include "kofn.metricsExposed" . }}
    - {name: admin, port: 9002, targetPort: admin}
    {{- end }}
{{- if .Values.console.expose }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-console
  {{- include "kofn.metadata" . | nindent 2 }}
spec:
  # A session lives on one host.
  sessionAffinity: ClientIP
  selector: {{- include "kofn.selector" . | nindent 4 }}
  ports:
    - {name: console, port: 9003, targetPort: console}
{{- end }}
