# Two lock servers beside the operator: one with the defaults, one with everything set that has a place in a manifest.
image: { registry: mirror.example.com, pullSecrets: [registry] }
commonLabels: { team: platform }
lockServers:
  - name: orders
  - name: users
    namespace: shop
    replicas: 5
    ttl: 10s
    verbose: true
    resources: { requests: { cpu: '1' } }
    clientsFrom: [{ namespaceSelector: { matchLabels: { team: shop } } }]
    priorityClassName: system-cluster-critical
    podDisruptionBudget: false
    spreadOver: [zone]
    nodeSelector: { pool: fast }
    tolerations: [{ key: dedicated, operator: Exists, effect: NoSchedule }]
    affinity:
      {
        nodeAffinity:
          {
            requiredDuringSchedulingIgnoredDuringExecution:
              { nodeSelectorTerms: [{ matchExpressions: [{ key: gpu, operator: DoesNotExist }] }] },
          },
      }
    podSpec: { dnsPolicy: Default }
    podLabels: { team: shop }
    podAnnotations: { example.com/note: pod }
    deploymentAnnotations: { example.com/note: deployment }
    serviceAccountAnnotations: { example.com/note: account }
    extraArgs: [--kubeconfig=/config/kubeconfig]
    extraEnv: [{ name: NODE_OPTIONS, value: --max-semi-space-size=64 }]
    extraVolumeMounts: [{ name: config, mountPath: /config }]
    extraVolumes: [{ name: config, configMap: { name: config } }]
    extraContainers: [{ name: proxy, image: proxy }]
    podSecurityContext: { runAsUser: 1000 }
    securityContext: { runAsUser: 1000 }
    livenessProbe: { failureThreshold: 9 }
    readinessProbe: { periodSeconds: 7 }
    strategy: { type: Recreate }
    revisionHistoryLimit: 0
    serviceAccount: { name: users }
metrics:
  serviceMonitor: { enabled: true, labels: { release: prometheus } }
  prometheusRule: { enabled: true }
networkPolicy:
  metricsFrom: [{ namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: monitoring } } }]
  egress: { enabled: true }
