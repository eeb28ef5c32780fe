# The values of the chart. docs/deploy/kubernetes.md says how to install and change a cluster.

image:
  repository: "" # Required: where you have pushed the image.
  tag: "" # The chart's appVersion unless given.
  pullPolicy: IfNotPresent
  pullSecrets: [] # Names of Secrets.

# Each host is one pod. After a change of hosts or pools, run `kofn cluster apply` as the manual shows.
hosts: 3
# So many pods beyond `hosts` go on running, until their data has moved to the others.
leaving: 0
# A pool has the fields of kofn's configuration except `drives`.
pools:
  - {name: default, k: 2, m: 1}

# Kubernetes does not let you change these two sections later. An empty class means the default one.
drives:
  count: 1 # Volumes for data in each pod.
  size: 100Gi
  storageClass: ""
state:
  size: 1Gi
  storageClass: ""

secrets:
  # A Secret with the keys cluster-secret, root-access-key, root-secret-key and perhaps second-secret.
  existing: ""
  # Without one, the chart makes it from these values.
  clusterSecret: ""
  secondSecret: ""
  rootAccessKey: ""
  rootSecretKey: ""

tls:
  secret: "" # A Secret with tls.crt and tls.key. S3 and the console then speak HTTPS.

encryption:
  secret: "" # A Secret with keys for encryption at rest.
  keys: [] # Their names in that Secret. New objects get the first.

# Users, keys, policies and buckets that each pod applies when it starts; see docs/use/catalog.md.
catalog:
  content: {} # Such as {buckets: {photos: {}}}, or a whole file by --set-file. A change renews the pods.
  secret: "" # A Secret for secret_key_file. Its key NAME is the file /run/kofn/secrets/NAME.

# Stores to which buckets may copy themselves; see docs/recover/site.md. Each has the fields of kofn's `remotes`, and in
# place of its keys `secret`: a Secret with access-key, secret-key and, for catalog_bucket, catalog-key.
remotes: [] # Such as [{name: backup, url: "https://s3.backup.example.org", secret: backup}].

# More of kofn's configuration, such as {server: {log_format: json}}. It lies in a ConfigMap, so put secrets into `env`.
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
  # This opens the admin port, which also shows the status and the names of keys, to networkPolicy.metricsFrom.
  expose: false
  serviceMonitor:
    enabled: false # It implies `expose`.
    interval: 30s
    labels: {}

# Only the hosts may reach the peer port. Each list has the form of a NetworkPolicy's `from`; an empty one admits none.
networkPolicy:
  enabled: true
  s3From: [{namespaceSelector: {}}] # All pods. Add an ipBlock for clients outside Kubernetes.
  consoleFrom: [{podSelector: {}}] # The pods of this namespace.
  metricsFrom: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]

disruptionBudget:
  enabled: true # It allows as many pods to be away as leave every pool its write quorum.

# A pod that is told to stop waits at most awaySeconds while others are away and writes need it, and at most healSeconds
# until the cluster is whole. It then serves for drainSeconds, while Services take it off their lists, and has
# graceSeconds to finish its requests.
stop:
  awaySeconds: 86400 # With 0, `helm upgrade` does not look for absent pods either.
  healSeconds: 600
  drainSeconds: 5
  graceSeconds: 30

# On OpenShift, set runAsUser, runAsGroup and fsGroup to null.
podSecurityContext:
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  runAsNonRoot: true
  seccompProfile: {type: RuntimeDefault}

# No two pods get nodes with the same value of this label. "" lets them share a node, which is for trials.
spreadBy: kubernetes.io/hostname
resources:
  requests: {cpu: 250m, memory: 512Mi}
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
clusterDomain: cluster.local
listenAddress: "" # All addresses of IPv4 and IPv6; 0.0.0.0 for IPv4 alone.
