# Everything on, and everything set that has a place in a manifest.
image:
  repository: registry.example.com/leasehold
  tag: 1.2.3
  digest: sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
  pullPolicy: Always
  pullSecrets: [registry]
operator:
  replicas: 3
  namespaces: [billing, shop]
  verbose: true
  leaderLabel: true
  podLocks: true
  jobLocks: true
  holderPatterns: ['^(?<pod>[a-z0-9-]+)/(?<unique>[0-9a-f]+)$']
  nodeSelector: { kubernetes.io/os: linux }
  tolerations: [{ key: dedicated, operator: Exists, effect: NoSchedule }]
  affinity:
    podAntiAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 1
          podAffinityTerm:
            topologyKey: kubernetes.io/hostname
            labelSelector: { matchLabels: { app.kubernetes.io/component: operator } }
  podLabels: { team: platform }
  podAnnotations: { example.com/note: pod }
  serviceAccountAnnotations: { example.com/note: account }
rbac:
  applications:
    - { namespace: billing, serviceAccounts: [worker, cron] }
guard:
  enabled: true
metrics:
  serviceAnnotations: { example.com/note: service }
  serviceMonitor:
    enabled: true
    labels: { release: prometheus }
  prometheusRule:
    enabled: true
    labels: { release: prometheus }
    runbook: https://docs.example.com/leasehold/alerts
  dashboard:
    enabled: true
    annotations: { grafana_folder: Kubernetes }
networkPolicy:
  metricsFrom: [{ namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: monitoring } } }]
  egress:
    enabled: true
    cidrs: [10.0.0.1/32]
flowControl:
  enabled: true
