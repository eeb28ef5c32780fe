{{/* Gives the StatefulSet's template, whose change restarts the pods. */}}
{{- define "kofn.pod" -}}
{{- $v := .Values }}
{{- $name := include "kofn.name" . }}
{{- $secret := $v.secrets.existing | default $name | quote }}
{{- $catalog := include "kofn.catalog" . }}
{{- $catalogSecret := ($v.catalog | default dict).secret }}
{{- $away := int (include "kofn.awaySeconds" .) }}
{{- $stop := add (include "kofn.settleSeconds" .) $v.stop.healSeconds $v.stop.drainSeconds $v.stop.graceSeconds 10 -}}
metadata:
  labels: {{- include "kofn.selector" . | nindent 4 }}
  annotations:
    checksum/settings: {{ print (include "kofn.settings" .) (toJson $v.secrets) $catalog | sha256sum | quote }}
    kubectl.kubernetes.io/default-container: kofn
    {{- range $key, $text := $v.podAnnotations }}
    {{ quote $key }}: {{ quote $text }}
    {{- end }}
spec:
  automountServiceAccountToken: {{ contains "/run/secrets/kubernetes.io/serviceaccount/" (toJson (list $v.config $v.env)) }}
  # A Service named kofn-server would inject variables that kofn rejects as mistyped settings.
  enableServiceLinks: false
  terminationGracePeriodSeconds: {{ add $away $stop }}
  securityContext: {{ toJson ($v.podSecurityContext | default dict) }}
  {{- range $field := list "nodeSelector" "tolerations" "priorityClassName" }}
  {{- with get $v $field }}
  {{ $field }}: {{ toJson . }}
  {{- end }}
  {{- end }}
  {{- with $v.image.pullSecrets }}
  imagePullSecrets:
    {{- range . }}
    - name: {{ quote . }}
    {{- end }}
  {{- end }}
  {{- if $v.spreadBy }}
  affinity:
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: {{ quote $v.spreadBy }}
          labelSelector:
            matchLabels: {{- include "kofn.selector" . | nindent 14 }}
  {{- end }}
  {{- if $v.encryption.secret }}
  # kofn accepts a key file only if nobody but its owner can read it, and a Secret's files belong to root.
  initContainers:
    - name: keys
      {{- include "kofn.container" . | nindent 6 }}
      command: [sh, -c, install -m 600 /run/kofn/secret/* /run/kofn/keys]
      volumeMounts:
        - {name: encryption, mountPath: /run/kofn/secret, readOnly: true}
        - {name: keys, mountPath: /run/kofn/keys}
  {{- end }}
  containers:
    - name: kofn
      {{- include "kofn.container" . | nindent 6 }}
      args: [server, --config, /etc/kofn/kofn.yml]
      env:
        - name: KOFN_SERVER_HOST
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - name: POD_NAMESPACE
          valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
        - name: KOFN_CLUSTER_SECRET
          valueFrom: {secretKeyRef: {name: {{ $secret }}, key: cluster-secret}}
        - name: KOFN_CLUSTER_SECOND_SECRET
          valueFrom: {secretKeyRef: {name: {{ $secret }}, key: second-secret, optional: true}}
        - name: KOFN_ROOT_ACCESS_KEY
          valueFrom: {secretKeyRef: {name: {{ $secret }}, key: root-access-key}}
        - name: KOFN_ROOT_SECRET_KEY
          valueFrom: {secretKeyRef: {name: {{ $secret }}, key: root-secret-key}}
        {{- range $i, $remote := $v.remotes }}
        {{- range $key := compact (list "access-key" "secret-key" (ternary "" "catalog-key" (empty .catalog_bucket))) }}
        - name: KOFN_REMOTES_{{ $i }}_{{ $key | upper | replace "-" "_" }}
          valueFrom: {secretKeyRef: {name: {{ quote $remote.secret }}, key: {{ $key }}}}
        {{- end }}
        {{- end }}
        {{- with $v.env }}{{ toYaml . | nindent 8 }}{{ end }}
      ports:
        - {name: s3, containerPort: 9000}
        - {name: peer, containerPort: 9001}
        - {name: admin, containerPort: 9002}
        - {name: console, containerPort: 9003}
      # A new host waits for the others, or for `kofn cluster apply`, with its admin port closed. It gets a day.
      startupProbe:
        exec: {command: [kofn, ready, read]}
        periodSeconds: 2
        timeoutSeconds: 5
        failureThreshold: 43200
        terminationGracePeriodSeconds: {{ $stop }}
      readinessProbe:
        exec: {command: [kofn, ready, read]}
        periodSeconds: 5
        timeoutSeconds: 5
      # `kofn log` needs no quorum, so the failure of other pods never restarts this one.
      livenessProbe:
        exec: {command: [kofn, log]}
        periodSeconds: 20
        timeoutSeconds: 10
        failureThreshold: 6
        terminationGracePeriodSeconds: {{ $stop }}
      lifecycle:
        preStop:
          exec:
            command:
              - sh
              - -c
              - |
                {{- include "kofn.preStop" . | nindent 16 }}
      volumeMounts:
        - {name: config, mountPath: /etc/kofn, readOnly: true}
        - {name: state, mountPath: /var/lib/kofn}
        {{- range until (int $v.drives.count) }}
        - {name: d{{ add1 . }}, mountPath: /data/d{{ add1 . }}}
        {{- end }}
        {{- if $v.tls.secret }}
        - {name: tls, mountPath: /run/kofn/tls, readOnly: true}
        {{- end }}
        {{- if $v.encryption.secret }}
        - {name: keys, mountPath: /run/kofn/keys, readOnly: true}
        {{- end }}
        {{- if $catalog }}
        - {name: catalog, mountPath: /run/kofn/catalog, readOnly: true}
        {{- end }}
        {{- if $catalogSecret }}
        - {name: catalog-secrets, mountPath: /run/kofn/secrets, readOnly: true}
        {{- end }}
  volumes:
    - {name: config, configMap: {name: {{ $name }}}}
    {{- if $catalog }}
    - {name: catalog, secret: {secretName: {{ $name }}-catalog}}
    {{- end }}
    {{- with $catalogSecret }}
    - {name: catalog-secrets, secret: {secretName: {{ quote . }}}}
    {{- end }}
    {{- with $v.tls.secret }}
    - {name: tls, secret: {secretName: {{ quote . }}}}
    {{- end }}
    {{- with $v.encryption.secret }}
    - {name: encryption, secret: {secretName: {{ quote . }}}}
    - {name: keys, emptyDir: {medium: Memory, sizeLimit: 4Mi}}
    {{- end }}
{{- end }}
