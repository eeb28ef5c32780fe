# The values of the chart. docs/deploy/kubernetes.md says how to install and change a cluster.

image:
  repository: "" # Required: where you have pushed the image.
  tag: "" # Defaults to the chart's appVersion.
  pullPolicy: IfNotPresent
  pullSecrets: [] # Names of Secrets.

# Each host is one pod. After a change of hosts or pools, run `kofn cluster apply` as the manual shows.
hosts: 3
# When you scale down: the number of extra pods that keep running until their data has moved to the others.
leaving: 0
# A pool has the fields of kofn's configuration except `drives`.
pools:
  - {name: default, k: 2, m: 1}

# Kubernetes does not let you change these two sections later. An empty storageClass selects the default class.
drives:
  count: 1 # Data volumes per pod.
  size: 100Gi
  storageClass: ""
state:
  size: 1Gi
  storageClass: ""

secrets:
  # A Secret with the keys cluster-secret, root-access-key, root-secret-key and optionally second-secret.
  existing: ""
  # Without one, the chart creates a Secret from these values.
  clusterSecret: ""
  secondSecret: ""
  rootAccessKey: ""
  rootSecretKey: ""

tls:
  secret: "" # A Secret with tls.crt and tls.key. S3 and the console then use HTTPS.

encryption:
  secret: "" # A Secret with keys for encryption at rest.
  keys: [] # Their names in that Secret. New objects are encrypted with the first.

# Users, access keys, policies and buckets that each pod applies when it starts; see docs/use/catalog.md.
catalog:
  content: {} # Such as {buckets: {photos: {}}}, or a whole file with --set-file. A change restarts the pods.
  secret: "" # A Secret for secret_key_file. Its key NAME is the file /run/kofn/secrets/NAME.

# Targets for replication and backup; see docs/recover/site.md. Each has the fields of kofn's `remotes`, except for the
# credentials. For those, `secret` names a Secret with access-key, secret-key and, for catalog_bucket, catalog-key.
remotes: [] # Such as [{name: backup, url: "https://s3.backup.example.org", secret: backup}].

# Extra kofn configuration, such as {server: {log_format: json}}. It is stored in a ConfigMap, so put secrets in `env`.
# The pods mount their service account's token only if one of these two names its files, as an OpenID provider may.
config: {}
env: []

service:
  type: ClusterIP
  port: 9000
  annotations: {}

console:
  # The console always listens on the pod's loopback, for `kubectl port-forward`. This gives it a Service too.
  expose: false

metrics:
  # Opens /metrics, which names buckets and users, to networkPolicy.metricsFrom. To require an access key for it, also
  # set config.server.public_metrics to false.
  expose: false
  serviceMonitor:
    enabled: false # It implies `expose`.
    interval: 30s
    labels: {}

# Only kofn's pods may reach the peer port. Each list is a NetworkPolicy's `from`, but an empty list denies all traffic.
networkPolicy:
  enabled: true
  s3From: [{namespaceSelector: {}}] # All pods. Add an ipBlock for clients outside Kubernetes.
  consoleFrom: [{podSelector: {}}] # The pods of this namespace.
  metricsFrom: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]

disruptionBudget:
  enabled: true # Allows evictions only while every pool keeps its write quorum: 1 of 6 pods at 4+2, 3 of 12 at 8+4.

# Graceful shutdown. A terminating pod keeps serving through these steps; `helm uninstall` skips the first three.
# A pod without a read quorum waits neither for other pods nor for a heal.
# When a wait runs out, the pod stops anyway, and reads and writes can fail until it is back.
stop:
  # The longest wait while this pod is needed because another is offline or has a full drive.
  # 0 also turns off the check for offline pods in `helm upgrade`.
  awaySeconds: 86400
  # A delay in which all pods learn the new address of the pod that restarted last, and Services remove this pod.
  # Keep it 10 seconds above the TTL of the cluster's DNS, which is usually 30.
  settleSeconds: 40
  healSeconds: 600 # The longest wait for a heal or a rebalance. Raise it if yours take longer.
  drainSeconds: 5 # A last delay before SIGTERM.
  graceSeconds: 30 # The time for requests in flight after SIGTERM.

# On OpenShift, set runAsUser, runAsGroup and fsGroup to null.
podSecurityContext:
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  runAsNonRoot: true
  seccompProfile: {type: RuntimeDefault}

# The topology key of the pods' required anti-affinity. "" lets pods share a node, which is only for testing.
spreadBy: kubernetes.io/hostname
resources:
  requests: {cpu: 250m, memory: 512Mi}
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
clusterDomain: cluster.local
listenAddress: "" # Empty for all IPv4 and IPv6 addresses; 0.0.0.0 for IPv4 only.
