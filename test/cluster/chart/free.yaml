# Values that reach the manifests as they are, or change whole parts of them.
namespaceOverride: locks
commonLabels: { app.kubernetes.io/part-of: platform, team: platform }
image: { registry: 'mirror.example.com:5000', tag: 1.2.3, pullSecrets: [own] }
global: { imagePullSecrets: [{ name: shared }, plain, own] }
extraObjects:
  - apiVersion: v1
    kind: ConfigMap
    metadata: { name: '{{ .Release.Name }}-extra', namespace: '{{ .Release.Namespace }}' }
  - |
    apiVersion: v1
    kind: ConfigMap
    metadata:
      name: text
      namespace: {{ .Release.Namespace }}
operator:
  topologySpreadConstraints: [{ topologyKey: zone, maxSkew: 1, whenUnsatisfiable: DoNotSchedule }]
  deploymentAnnotations: { example.com/note: deployment }
  strategy: { type: Recreate }
  revisionHistoryLimit: 0
  extraArgs: [--kubeconfig=/config/kubeconfig]
  extraEnv: [{ name: NODE_EXTRA_CA_CERTS, value: /config/ca.pem }]
  extraVolumeMounts: [{ name: config, mountPath: /config }]
  extraVolumes: [{ name: config, configMap: { name: config } }]
  extraContainers: [{ name: proxy, image: proxy }]
  podSpec: { runtimeClassName: gvisor, dnsPolicy: Default, dnsConfig: { nameservers: [10.0.0.1] } }
  podSecurityContext: { runAsUser: 1000, runAsNonRoot: false }
  securityContext: { readOnlyRootFilesystem: false }
  livenessProbe: { failureThreshold: 9 }
  readinessProbe: { periodSeconds: 7 }
  podLabels: { team: locks }
  serviceAccount: { create: false, name: existing }
metrics:
  serviceMonitor:
    {
      enabled: true,
      namespace: monitoring,
      interval: 1m30s,
      scrapeTimeout: 5s,
      honorLabels: false,
      labels: { team: x },
      relabelings: [{ action: labeldrop, regex: pod }],
      metricRelabelings: [{ action: drop, regex: x }],
    }
testPod: { labels: { a: b }, annotations: { sidecar.istio.io/inject: 'false' } }
