{{- $v := .Values }}
{{- $name := include "kofn.name" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  {{- include "kofn.metadata" . | nindent 2 }}
  annotations:
    checksum/pod: {{ include "kofn.pod" . | sha256sum | quote }}
spec:
  replicas: {{ add $v.hosts $v.leaving }}
  serviceName: {{ $name }}-peers
  # No host is ready alone, so the pods cannot start in order. An update then does not wait for a pod that is
  # offline, so checks.yaml and each pod's preStop hook do.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  selector:
    matchLabels: {{- include "kofn.selector" . | nindent 6 }}
  template: {{- include "kofn.pod" . | nindent 4 }}
  volumeClaimTemplates:
    - metadata: {name: state}
      spec: {{- include "kofn.claim" $v.state | nindent 8 }}
    {{- range until (int $v.drives.count) }}
    - metadata: {name: d{{ add1 . }}}
      spec: {{- include "kofn.claim" $v.drives | nindent 8 }}
    {{- end }}
