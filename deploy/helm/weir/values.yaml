# See docs/kubernetes.md for a guide to this chart.

# There is no public image. Build one with the Dockerfile, push it, and set it here.
image:
  repository: weir
  tag: "" # default: devel
  pullPolicy: IfNotPresent
  pullSecrets: [] # such as [{name: registry}]

replicas: 3 # with PostgreSQL, set to null to use an autoscaler

# weir's configuration (docs/config.md). The chart adds what a fleet needs, and a listener "http" on :8000 unless you list
# your own. While this is empty, the gateways run a demo: an echo server behind a shared limit of 100 requests a minute.
# The gateways share each limit, and the permits of each pool that has connections.max.
config: {}

# If true, a config change triggers a rolling restart, so `helm upgrade --wait` fails if the config is invalid.
# If false, the gateways reload the config within about a minute without dropping connections.
restartOnChange: true

# Without PostgreSQL the fleet is a StatefulSet, and its first pods replicate the control store with Raft.
raft:
  members: 3 # 1, 3, 5 or 7, and no more than replicas. Additional pods follow the Raft members
persistence: # one PersistentVolumeClaim per pod; these values cannot be changed in an upgrade
  size: 5Gi # stopping pods copy their usage to the first pod, so allow for the whole fleet's usage
  storageClass: "" # default: the Kubernetes cluster's default storage class

# With PostgreSQL the fleet is a Deployment, and the database is the control store and the usage store.
# Set either url or existingSecret.
postgres:
  url: "" # such as postgres://weir:PASSWORD@db/weir
  existingSecret: "" # a Secret that contains the connection string
  key: uri # the key of the connection string in that Secret

# A Secret with the keys admin-token, cluster-key, seal-key and hash-key, each generated with `weir keygen`.
# By default, the chart creates and keeps one. `helm template` and Argo CD can't read it, so provide your own with those tools.
existingSecret: ""

# List the removed pods that `weir usage gaps` names after scaling down. A Job runs `weir usage import` on their volumes.
importUsage:
  pods: [] # pod ordinals, such as [3, 4]
  flags: [] # extra flags, such as --admin and --cacert if config.admin has a certificate

shutdown:
  delaySeconds: 25 # how long a stopping gateway keeps serving, so that Services and load balancers can remove it
  # How long in-flight requests then have to finish. The default is 30, or the longest timeout of a route with api.
  timeoutSeconds: null

service:
  type: ClusterIP
  ports: {http: 80} # by listener; default: the listener's own port
  # The default is http or https, grpc for rls, and tcp for PROXY protocol or the type LoadBalancer.
  # No default is set if the port's name implies a different protocol to Istio, such as grpc-api.
  appProtocols: {} # by listener, such as {http: kubernetes.io/h2c} for gRPC
  # If false, the HTTP/3 UDP ports get a separate Service, NAME-quic. Use annotations to give both Services one address.
  # If true, they are part of the main Service. Helm 3 can add them only at install time, and they stay there afterward.
  single: false
  annotations: {}
  externalTrafficPolicy: "" # Local preserves client addresses for LoadBalancer and NodePort Services

serviceAccount:
  name: "" # an existing service account; by default, the chart creates one
  annotations: {}

rbac:
  create: true # grants list and watch on EndpointSlices in the namespaces that config.pools use for discovery

disruptionBudget:
  enabled: true
  maxUnavailable: 1

serviceMonitor: # needs the Prometheus Operator
  enabled: false
  interval: 15s
  labels: {}

resources:
  requests: {cpu: 100m, memory: 256Mi}
  limits: {memory: 1Gi}

openShift: false # true omits runAsUser, runAsGroup and fsGroup, so that OpenShift assigns them
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}

# Environment variables and files that config refers to, in the same format as in a pod spec.
env: []
volumes: []
volumeMounts: []

podAnnotations: {}
podLabels: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
affinity: {}
topologySpreadConstraints: [] # default: spread over nodes and zones where possible

fullnameOverride: ""
