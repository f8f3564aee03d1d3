# Required. The name by which applications connect: `leasehold.server('orders')`.
name: ''
# Namespace of the servers and of their applications. Default: the release's namespace.
namespace: ''
# Number of servers: two or more. Each owns some partitions of the locks. Set it to `null` if an autoscaler manages it.
replicas: 3
# How long the other servers wait for a server that stops renewing, in whole seconds.
ttl: 15s
# Enables verbose logging.
verbose: false
# Resources of the container.
resources:
  requests:
    cpu: 100m
    memory: 128Mi
  limits:
    memory: 512Mi
# Peers that may connect to the servers, as `from` in a NetworkPolicy. Default: all Pods of the namespace.
clientsFrom: []
# Name of an existing PriorityClass for the Pods.
priorityClassName: ''
# Creates a PodDisruptionBudget, so that node drains evict one server at a time.
podDisruptionBudget: true
# Node labels (topology keys) to spread the replicas over.
spreadOver: [kubernetes.io/hostname, topology.kubernetes.io/zone]
# Topology spread constraints of the Pods. Replaces `spreadOver`.
topologySpreadConstraints: []
# Node selector of the Pods. `kubernetes.io/os: linux` is added.
nodeSelector: {}
# Tolerations of the Pods. Not-ready and unreachable nodes are tolerated for 10 s, unless set here.
tolerations: []
# Affinity of the Pods. By default, replicas prefer different nodes.
affinity: {}
# Extra fields of the Pod spec, such as `dnsPolicy`.
podSpec: {}
# Extra labels of the Pods.
podLabels: {}
# Extra annotations of the Pods.
podAnnotations: {}
# Annotations of the Deployment.
deploymentAnnotations: {}
# Annotations of the ServiceAccount.
serviceAccountAnnotations: {}
# Extra arguments of the container.
extraArgs: []
# Extra environment variables of the container.
extraEnv: []
# Extra volume mounts of the container.
extraVolumeMounts: []
# Extra volumes of the Pods.
extraVolumes: []
# Extra containers in the Pods.
extraContainers: []
# Overrides fields of the Pods' default security context.
podSecurityContext: {}
# Overrides fields of the container's default security context.
securityContext: {}
# Overrides fields of the default liveness probe.
livenessProbe: {}
# Overrides fields of the default readiness probe.
readinessProbe: {}
# Update strategy of the Deployment. Default: a rolling update that starts new Pods first.
strategy: {}
# Number of old ReplicaSets that the Deployment keeps.
revisionHistoryLimit: null
serviceAccount:
  # Creates the ServiceAccount. If false, it must already exist.
  create: true
  # Name of the ServiceAccount. Default: the name of the Deployment.
  name: ''
