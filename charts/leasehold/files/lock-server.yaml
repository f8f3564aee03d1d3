# Required. Applications use it: `leasehold.server('orders')`.
name: ''
# Namespace of the servers and of their applications. Default: that of the release.
namespace: ''
# Two or more. Each owns some partitions of the locks. `null`: an autoscaler decides.
replicas: 3
# How long others wait for a silent server: whole seconds.
ttl: 5s
# Logs details.
verbose: false
# As in a container.
resources:
  requests:
    cpu: 100m
    memory: 128Mi
  limits:
    memory: 512Mi
# `from` in a NetworkPolicy. Default: all Pods of the namespace.
clientsFrom: []
# Name of an existing one.
priorityClassName: ''
# Drains nodes one server at a time.
podDisruptionBudget: true
# Node labels to spread replicas over.
spreadOver: [kubernetes.io/hostname, topology.kubernetes.io/zone]
# As in a Pod. Replaces `spreadOver`.
topologySpreadConstraints: []
# As in a Pod. `kubernetes.io/os: linux` is added.
nodeSelector: {}
# As in a Pod.
tolerations: []
# As in a Pod.
affinity: {}
# More fields of the Pod, such as `dnsPolicy`.
podSpec: {}
# Added to the object.
podLabels: {}
# Added to the object.
podAnnotations: {}
# Added to the object.
deploymentAnnotations: {}
# Added to the object.
serviceAccountAnnotations: {}
# Added to the Pod.
extraArgs: []
# Added to the Pod.
extraEnv: []
# Added to the Pod.
extraVolumeMounts: []
# Added to the Pod.
extraVolumes: []
# Added to the Pod.
extraContainers: []
# Fields that replace the chart's defaults.
podSecurityContext: {}
# Fields that replace the chart's defaults.
securityContext: {}
# Fields that replace the chart's defaults.
livenessProbe: {}
# Fields that replace the chart's defaults.
readinessProbe: {}
# As in a Deployment. Default: start new Pods first.
strategy: {}
# As in a Deployment.
revisionHistoryLimit: null
serviceAccount:
  # If false, the account must exist.
  create: true
  # Default: the name of the Deployment.
  name: ''
