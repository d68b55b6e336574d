# NAME is the release's name. All objects carry the label app=NAME.

# 1, or 3 to 128. A release cannot change between one node and a cluster.
replicas: 3

image: chronik
imagePullPolicy: IfNotPresent
imagePullSecrets: []

# Any option of chronik.toml(5), such as `num.partitions: 6`. These override the chart's own options.
config: {}
# More variables, in Kubernetes' form. Use them for options that come from a Secret.
env: []

# Kubernetes refuses to change these later. To grow a volume, edit its claim.
storage:
  size: 50Gi
  storageClass: ""
  accessModes: [ReadWriteOnce]

objectStore:
  # s3://bucket/prefix, gs://bucket/prefix or az://container/prefix. Endpoint and region go into `config`.
  url: ""
  # Each key becomes a variable, such as AWS_ACCESS_KEY_ID, and a file in /etc/chronik/store.
  credentialsSecret: ""

# Your own Secret, with the keys cluster-secret, admin-key and password-USER. Without it, the chart makes the Secret NAME once, and keeps it.
# Set it for `helm template` and Argo CD: they cannot read the old Secret, and would draw new keys each time.
existingSecret: ""
# {name, key} of another Secret with the admin key.
adminKeySecret: {}

# The names of users. Without any, the chart creates the user admin, unless each listener has `insecure` or `sasl`.
# In a password of your own, put a backslash before each comma, colon and backslash. It must not end with a newline.
users: []
# Users who may do everything. Naming one turns on ACLs. Without ACLs, all of `users` may do everything.
superUsers: []

tls:
  # A Secret with tls.crt, tls.key and ca.crt, as cert-manager writes it. A renewal needs no restart.
  # The certificate names NAME.NAMESPACE.svc and *.NAME-nodes.NAMESPACE.svc, for server and client authentication.
  secret: ""
  # With true, nodes use this certificate between them. With false, or without a certificate, they encrypt with keys that they draw.
  # To add a certificate to a running cluster, upgrade with false first.
  betweenNodes: true

# name          lowercase letters and digits
# port
# type          internal (the default), nodeport or loadbalancer. The last two make a Service NAME-LISTENER-n for each pod n.
# tls           default: true if there is a certificate
# tlsSecret     this listener's own tls.crt and tls.key
# sasl          whether clients log in. Default: true, unless the listener is insecure and `users` is empty
# insecure      true allows a listener without SASL. Every client that reaches it is admitted, unless `config` requires client certificates
# host          the host that external clients are told, with {n} for the pod's number. Default for nodeport: the machine's IP address
# nodePortBase  pod n has the node port nodePortBase + n
# annotations   of those Services, also with {n}
listeners:
  - {name: kafka, port: 9092}

ports: {http: 6092, wal: 9291, raft: 5001}

resources:
  requests: {cpu: 500m, memory: 1Gi}
  limits: {memory: 2Gi}

# The pause between two restarts of an update. Meanwhile DNS caches expire, and clients find the new pod.
minReadySeconds: 30
# With true, a pod that is deleted or updated stops even if the cluster needs it.
stopWithoutAsking: false

networkPolicy: true
podDisruptionBudget: true
serviceMonitor:
  enabled: false
  labels: {}

serviceAccountName: ""
# With true, pods get their service account's token. A node needs it only to fetch Kubernetes' keys: see chronik-tokens(7).
automountServiceAccountToken: false
# More labels for the nodes' pods. The label app stays the chart's.
podLabels: {}
podAnnotations: {}
# On OpenShift, set runAsUser, runAsGroup and fsGroup to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
nodeSelector: {}
tolerations: []
affinity: {}
# Use DoNotSchedule if each pod can have a machine of its own.
topologySpread: {topologyKey: kubernetes.io/hostname, whenUnsatisfiable: ScheduleAnyway}
