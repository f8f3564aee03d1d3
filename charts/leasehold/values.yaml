# Replaces the chart's name in names of objects.
nameOverride: ''
# Replaces the start of names: THIS-operator.
fullnameOverride: ''
# Namespace of the operator, if not the release's.
namespaceOverride: ''
# Labels of all objects except the Lease.
commonLabels: {}
# More objects, or templates of them.
extraObjects: []

image:
  # Prefix of the repository: `mirror.example.com:5000`.
  registry: ''
  # Your image, built from the Dockerfile.
  repository: leasehold
  # Default: the chart's `appVersion`.
  tag: ''
  # `sha256:...`; overrides the tag.
  digest: ''
  # As in a container.
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

operator:
  # Runs the operator.
  enabled: true
  # One leads, the others stand by.
  replicas: 2
  # Namespaces to watch. Default: all.
  namespaces: []
  # Creates the Lease of its election. False for Argo CD.
  createLease: true
  # Labels leaders' Pods for Services.
  leaderLabel: false
  # Takes locks for labelled Pods: `docs/pod-locks.md`. Needs `patch` on Pods.
  podLocks: false
  podLockPolicies:
    # With `podLocks`: cluster-wide admission policies. Needs Kubernetes 1.30.
    enabled: true
    # Adds the scheduling gate. Needs Kubernetes 1.36. Default: automatic, but not with `helm template`.
    mutating: null
  # How other leaders name Pods: `docs/other-leaders.md`.
  holderPatterns: []
  # Reports queues that stand for this many TTLs. 0: never.
  stuckAfter: 20
  # Logs details.
  verbose: false
  # `NODE_OPTIONS`. This default saves 30 MiB.
  nodeOptions: --max-semi-space-size=4
  # Enough for 10,000 locks and 5,000 sessions.
  resources:
    requests:
      cpu: 20m
      memory: 128Mi
    limits:
      memory: 256Mi
  priorityClass:
    # Creates a PriorityClass.
    create: true
    # Its name, or that of an existing one.
    name: ''
    # Its priority. To change it, change the name.
    value: 1000000
  # Keeps a replica while nodes are drained.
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
    # Default: NAME-operator.
    name: ''

# Lock servers: `[{ name: orders }]`. [Their fields](#lock-servers).
lockServers: []

rbac:
  # If false, you create all roles, also those of the operator.
  create: true
  # Creates the roles of `docs/permissions.md`.
  roles: true
  # Adds them to `view`, `edit` and `admin`.
  aggregate: true
  # Keeps them after an uninstall, with the bindings of `applications`.
  keep: true
  # ServiceAccounts that may use locks: `{ namespace: billing, serviceAccounts: [worker] }`.
  applications: []

guard:
  # Installs the guard, once per cluster: `docs/guard.md`. Needs Kubernetes 1.30.
  enabled: false
  # Costs less on Kubernetes 1.36. Default: automatic, but not with `helm template`.
  mutating: null

metrics:
  # A Service for metrics.
  service: true
  # Added to that Service.
  serviceAnnotations: {}
  serviceMonitor:
    # Needs the Prometheus Operator.
    enabled: false
    # Labels that your Prometheus selects by.
    labels: {}
    # Default: that of the operator.
    namespace: ''
    # Empty: Prometheus' default.
    interval: 30s
    # Empty: Prometheus' default.
    scrapeTimeout: ''
    # Keeps the locks' `namespace`.
    honorLabels: true
    # As in a ServiceMonitor.
    relabelings: []
    # As in a ServiceMonitor.
    metricRelabelings: []
  prometheusRule:
    # Alerts. Needs the Prometheus Operator.
    enabled: false
    # Labels that your Prometheus selects by.
    labels: {}
    # Your address of `docs/alerts.md`.
    runbook: docs/alerts.md
  dashboard:
    # A ConfigMap for Grafana's sidecar.
    enabled: false
    # Labels that the sidecar selects by.
    labels:
      grafana_dashboard: '1'
    # Such as the folder in Grafana.
    annotations: {}

networkPolicy:
  # Permits access to the metrics port only.
  enabled: true
  # As `from` in a NetworkPolicy. Default: everybody.
  metricsFrom: []
  egress:
    # Permits egress to the API server and the lock servers only.
    enabled: false
    # Its addresses. Default: any.
    cidrs: []
    # Its ports.
    ports: [443, 6443]

flowControl:
  # Protects renewals: `docs/sizing.md`.
  enabled: false
  # Concurrency shares. All other levels have about 250 by default.
  concurrencyShares: 20
  # Lower numbers match first. `service-accounts` has 9000.
  matchingPrecedence: 1000

# Creates the Pods of `helm test`.
test: true
testPod:
  # Added to those Pods.
  labels: {}
  # Added to those Pods.
  annotations: {}
