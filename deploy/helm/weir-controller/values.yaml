# The controller and the gateways use this image.
image:
  repository: weir
  tag: "" # default: devel
  pullPolicy: IfNotPresent
  # These are for the controller. The gateways run in other namespaces, and use gateways.workload.imagePullSecrets.
  pullSecrets: [] # such as [{name: registry}]

gatewayClass:
  name: weir
  controllerName: weir.dev/gateway-controller # a second release in the cluster needs another name

# These are the defaults for every Gateway of the class. A Gateway's own parameters override them. See docs/gateway-api.md.
gateways:
  workload: {} # such as {replicas: 2, service: {type: ClusterIP}}
  # These two are texts, because Helm would read weir's words "on" and "off" as true and false.
  config: "" # top-level keys of weir's configuration
  listener: "" # keys for every listener

installCRD: true # the Policy CRD, which stays after helm uninstall

podMonitor: # scrapes the pods of every Gateway of the class; needs the Prometheus Operator
  enabled: false
  interval: 15s
  labels: {}

# The remaining values are for the controller's pod.
resources:
  requests: {cpu: 100m, memory: 128Mi}
  limits: {memory: 1Gi}
openShift: false # true omits the user and group IDs, also in the gateways' pods, so that OpenShift assigns them
podAnnotations: {}
podLabels: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
affinity: {}
