# Replaces the chart's name in the names of objects.
nameOverride: ''
# Replaces the prefix of object names, as in `<prefix>-operator`.
fullnameOverride: ''
# Namespace of the operator. Default: the release's namespace.
namespaceOverride: ''
# Extra labels of all objects, and of the Leases and Events that the operator and lock servers create. The operator's
# election Lease gets them only with `operator.createLease=false`.
commonLabels: {}
# The same for annotations.
commonAnnotations: {}
# Extra manifests to install. They may contain Helm templates.
extraObjects: []

image:
  # Registry to put before the repository, such as `mirror.example.com:5000`.
  registry: ''
  # Repository of the image. In a released chart, the default includes the registry.
  repository: leasehold
  # Image tag. Default: the chart's `appVersion`.
  tag: ''
  # Image digest (`sha256:...`). Overrides the tag. Default: that of the release, unless you change repository or tag.
  digest: ''
  # Image pull policy.
  pullPolicy: IfNotPresent
  # Names of image pull Secrets.
  pullSecrets: []

operator:
  # Runs the operator.
  enabled: true
  # Number of replicas. One is the leader, and the others are on standby.
  replicas: 2
  # Namespaces to watch, with a Role in each instead of the ClusterRole. Elsewhere, a Pod with a Pod lock cannot start
  # unless another release watches it. Default: all.
  namespaces: []
  # Creates the Lease for the operator's own leader election. Set it to false with Argo CD, which never applies a
  # Lease: `docs/operations/install.md#argo-cd-and-flux`.
  createLease: true
  # Labels the Pod of each elected leader, so that a Service can select it.
  leaderLabel: false
  # Enables Pod locks, with which a labelled Pod starts only when it holds its lock: `docs/guides/pod-locks.md`. Needs `patch`
  # on Pods.
  podLocks: true
  # Enables the Pod lock annotations for Jobs, if `podLocks` is true: `scope`, `max-wait` and `on-timeout`. Needs `get` and
  # `delete` on Jobs, and `patch` on their status.
  jobLocks: true
  podLockPolicies:
    # Installs the cluster-wide admission policies for Pod locks, if `podLocks` is true. Needs Kubernetes 1.30.
    enabled: true
    # Installs a policy that adds the scheduling gate to labelled Pods. Needs Kubernetes 1.36. Default: detected from
    # the cluster, which `helm template` cannot do.
    mutating: null
  # Installs admission policies that limit the operator's writes to Leases, Pods and Jobs: `docs/operations/permissions.md`.
  # Needs Kubernetes 1.30. Default: true if the policies for Pod locks are installed, and only the operator uses its
  # ServiceAccount: the chart creates it, it is not `default`, no other value names it, and there are no
  # `extraContainers`.
  limitWrites: null
  # Regular expressions that extract the Pod name from the `holderIdentity` of other libraries' Leases:
  # `docs/operations/recovery.md#leaders-of-other-libraries`.
  holderPatterns: []
  # Reports a lock's queue as stuck if it has not moved for this many TTLs. 0 disables the report.
  stuckAfter: 20
  # Enables verbose logging.
  verbose: false
  # `NODE_OPTIONS` of the container. The default saves 30 MiB of memory.
  nodeOptions: --max-semi-space-size=4
  # Resources of the container. The default is enough for 25,000 Pods: `docs/operations/production.md#sizing`.
  resources:
    requests:
      cpu: 20m
      memory: 128Mi
    limits:
      memory: 256Mi
  priorityClass:
    # Creates a PriorityClass for the operator.
    create: true
    # Name of the PriorityClass to create, or of an existing one.
    name: ''
    # Priority of the created PriorityClass. It is immutable: to change it, also change `name`.
    value: 1000000
  # Creates a PodDisruptionBudget, so that node drains evict one replica at a time.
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

# Lock servers to run, such as `[{ name: orders }]`. See [their fields](#lock-servers).
lockServers: []

sidecar:
  injection:
    # Adds the sidecar to Pods with the label `leasehold.dev/sidecar: 'true'`, in `operator.namespaces`:
    # `docs/guides/sidecar.md`. Needs Kubernetes 1.36.
    enabled: false
  # Resources of the sidecar. A Pod can override those of an injected one with annotations: `docs/reference/formats.md`.
  # To remove a default, set its field, or all of `requests` or `limits`, to null.
  resources:
    requests:
      cpu: 10m
      memory: 128Mi
    limits:
      memory: 256Mi

rbac:
  # Creates the RBAC objects. If false, you must create all roles yourself, including the operator's.
  create: true
  # Creates the roles for applications and people: `docs/operations/permissions.md`.
  roles: true
  # Aggregates these roles into the built-in roles `view`, `edit` and `admin`.
  aggregate: true
  # Keeps these roles and the bindings of `applications` after an uninstall, so that applications keep their locks.
  keep: true
  # ServiceAccounts that may use locks: `{ namespace: billing, serviceAccounts: [worker] }`.
  applications: []

guard:
  # Installs the guard, admission policies that reject writes that steal a lock: `docs/operations/guard.md`. Install it once per
  # cluster. Needs Kubernetes 1.30.
  enabled: false
  # Adds a mutating policy that lowers the guard's load on the API server. Needs Kubernetes 1.36. Default: detected from
  # the cluster, which `helm template` cannot do.
  mutating: null
  # Further prefixes of labels and annotations that make a controller delete an object, such as `example.com/expires`. The guard
  # rejects changes of them on the Leases of others. Those of Argo CD, Kyverno and some other tools are built in.
  protectedKeys: []

metrics:
  # Creates a Service for the operator's metrics.
  service: true
  # Annotations of the metrics Service.
  serviceAnnotations: {}
  serviceMonitor:
    # Creates a ServiceMonitor for the operator, and a PodMonitor for lock servers. Needs the Prometheus Operator.
    enabled: false
    # Extra labels of the monitors, for the selector of your Prometheus. kube-prometheus-stack needs `release`.
    labels: {}
    # Namespace of the monitors. Default: the operator's namespace.
    namespace: ''
    # Scrape interval. If empty, Prometheus uses its default.
    interval: 30s
    # Scrape timeout. If empty, Prometheus uses its default.
    scrapeTimeout: ''
    # Keeps the lock's namespace in the metric label `namespace`. If false, Prometheus replaces it with the scraped
    # Pod's namespace.
    honorLabels: true
    # Relabeling rules for targets, applied before the scrape.
    relabelings: []
    # Relabeling rules for samples, applied before ingestion.
    metricRelabelings: []
  prometheusRule:
    # Creates a PrometheusRule with the alerts. Needs the Prometheus Operator.
    enabled: false
    # Extra labels of the PrometheusRule, for the selector of your Prometheus. kube-prometheus-stack needs `release`.
    labels: {}
    # URL of your copy of `docs/alerts.md`, for the `runbook_url` of each alert.
    runbook: docs/alerts.md
  dashboard:
    # Creates a ConfigMap with the Grafana dashboards, for Grafana's sidecar to load.
    enabled: false
    # Labels of the dashboard ConfigMap, for the selector of Grafana's sidecar.
    labels:
      grafana_dashboard: '1'
    # Annotations of the dashboard ConfigMap, such as its folder in Grafana.
    annotations: {}

networkPolicy:
  # Creates NetworkPolicies that allow ingress only to the metrics port, and to lock servers from their clients.
  enabled: true
  # Peers that may reach the metrics port, as `from` in a NetworkPolicy. Default: all.
  metricsFrom: []
  egress:
    # Permits egress to the API server and the lock servers only.
    enabled: false
    # CIDRs of the API server, whose addresses are in the EndpointSlice `kubernetes` of the namespace `default`. Default:
    # any address.
    cidrs: []
    # Ports of the API server.
    ports: [443, 6443]

flowControl:
  # Gives the Lease requests of ServiceAccounts two API Priority and Fairness levels, so that other load does not
  # delay renewals and handovers: `docs/operations/production.md#a-busy-api-server`.
  enabled: false
  # Concurrency shares of each of these levels. By default, all other levels together have about 250.
  concurrencyShares: 20
  # Precedence of the FlowSchemas. Lower numbers match first, and the built-in `service-accounts` has 9000.
  matchingPrecedence: 1000

# Creates the Pods of `helm test`.
test: true
testPod:
  # Extra labels of the Pods of `helm test`.
  labels: {}
  # Extra annotations of the Pods of `helm test`.
  annotations: {}
