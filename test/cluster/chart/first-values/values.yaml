nameOverride: ''
fullnameOverride: ''

image:
  repository: leasehold
  tag: ''
  digest: ''
  pullPolicy: IfNotPresent
  pullSecrets: []

operator:
  enabled: true
  replicas: 2
  namespaces: []
  leaderLabel: false
  holderPatterns: []
  stuckAfter: 20
  verbose: false
  nodeOptions: --max-semi-space-size=4
  resources:
    requests:
      cpu: 20m
      memory: 128Mi
    limits:
      memory: 256Mi
  priorityClass:
    create: true
    name: ''
    value: 1000000
  podDisruptionBudget: true
  spreadOver: [kubernetes.io/hostname, topology.kubernetes.io/zone]
  nodeSelector: {}
  tolerations: []
  affinity: {}
  podLabels: {}
  podAnnotations: {}
  serviceAccountAnnotations: {}

rbac:
  roles: true
  aggregate: true
  applications: []

guard:
  enabled: false

metrics:
  service: true
  serviceAnnotations: {}
  serviceMonitor:
    enabled: false
    labels: {}
    interval: 30s
  prometheusRule:
    enabled: false
    labels: {}
    runbook: docs/operations.md
  dashboard:
    enabled: false
    labels:
      grafana_dashboard: '1'
    annotations: {}

networkPolicy:
  enabled: true
  metricsFrom: []
  egress:
    enabled: false
    cidrs: []
    ports: [443, 6443]

flowControl:
  enabled: false
  concurrencyShares: 20
  matchingPrecedence: 1000

test: true
