# What the values in ../free.yaml have to change, by the kind and the name of the object.
Deployment leasehold-operator:
  metadata:
    namespace: locks
    labels:
      app.kubernetes.io/part-of: platform
      team: platform
    annotations:
      example.com/note: deployment
  spec:
    revisionHistoryLimit: 0
    strategy:
      type: Recreate
    template:
      metadata:
        labels:
          app.kubernetes.io/part-of: platform
          team: locks
      spec:
        serviceAccountName: existing
        imagePullSecrets:
          - name: own
          - name: shared
          - name: plain
        securityContext:
          runAsNonRoot: false
          runAsUser: 1000
        runtimeClassName: gvisor
        dnsPolicy: Default
        dnsConfig:
          nameservers:
            - 10.0.0.1
        topologySpreadConstraints:
          - topologyKey: zone
            whenUnsatisfiable: DoNotSchedule
        volumes:
          - name: config
            configMap:
              name: config
        containers:
          - image: mirror.example.com:5000/leasehold:1.2.3
            args:
              - operator
              - --port=8080
              - --pod-locks
              - --job-locks
              - --stuck-after=20
              - --kubeconfig=/config/kubeconfig
            env:
              - name: NODE_OPTIONS
                value: --max-semi-space-size=4
              - name: LEASEHOLD_LABELS
                value: '{"app.kubernetes.io/part-of":"platform","team":"platform"}'
              - name: NODE_EXTRA_CA_CERTS
                value: /config/ca.pem
            volumeMounts:
              - name: config
                mountPath: /config
            readinessProbe:
              periodSeconds: 7
              httpGet:
                path: /readyz
            livenessProbe:
              failureThreshold: 9
              httpGet:
                path: /healthz
            securityContext:
              readOnlyRootFilesystem: false
              allowPrivilegeEscalation: false
          - name: proxy
            image: proxy
ClusterRoleBinding leasehold-operator:
  subjects:
    - kind: ServiceAccount
      name: existing
      namespace: locks
ConfigMap leasehold-extra:
  metadata:
    namespace: leasehold
ConfigMap text:
  metadata:
    namespace: leasehold
ServiceMonitor leasehold-operator:
  metadata:
    namespace: monitoring
    labels:
      team: x
  spec:
    namespaceSelector:
      matchNames:
        - locks
    endpoints:
      - interval: 1m30s
        scrapeTimeout: 5s
        honorLabels: false
        relabelings:
          - action: labeldrop
            regex: pod
        metricRelabelings:
          - action: drop
            regex: x
Pod leasehold-test:
  metadata:
    labels:
      a: b
    annotations:
      sidecar.istio.io/inject: 'false'
  spec:
    securityContext:
      runAsUser: 1000
