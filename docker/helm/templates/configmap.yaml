apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "kofn.name" . }}
  {{- include "kofn.metadata" . | nindent 2 }}
data:
  # The pods start with this file, which also names those that are leaving.
  kofn.yml: |
    {{- include "kofn.members" (list . (add .Values.hosts .Values.leaving)) | nindent 4 }}
    {{- include "kofn.settings" . | nindent 4 }}
  # This file is for `kofn cluster apply`.
  wanted.yml: |
    {{- include "kofn.members" (list . .Values.hosts) | nindent 4 }}
    {{- include "kofn.settings" . | nindent 4 }}
  # The next `helm upgrade` reads the pools' write quorums here.
  quorums.json: {{ include "kofn.quorums" . | quote }}
