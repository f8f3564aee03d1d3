# What the values in ../lock-servers.yaml have to change, by the kind and the name of the object.
# By the defaults.
Deployment leasehold-server-orders:
  metadata:
    namespace: leasehold
  spec:
    replicas: 3
    strategy:
      rollingUpdate:
        maxSurge: 1
        maxUnavailable: 0
    template:
      spec:
        terminationGracePeriodSeconds: 60
        securityContext:
          runAsNonRoot: true
        containers:
          - args:
              - server
              - orders
              - --port=7118
              - --http-port=8080
              - --ttl=15s
            env:
              - name: POD_IP
                valueFrom:
                  fieldRef:
                    fieldPath: status.podIP
              - name: LEASEHOLD_LABELS
                value: '{"team":"platform"}'
            ports:
              - name: locks
                containerPort: 7118
              - name: metrics
                containerPort: 8080
            resources:
              limits:
                memory: 512Mi
            securityContext:
              readOnlyRootFilesystem: true
        topologySpreadConstraints:
          - topologyKey: kubernetes.io/hostname
          - topologyKey: topology.kubernetes.io/zone
PodDisruptionBudget leasehold-server-orders:
  spec:
    maxUnavailable: 1
NetworkPolicy leasehold-server-orders:
  spec:
    ingress:
      - ports:
          - port: metrics
            protocol: TCP
        from:
          - namespaceSelector:
              matchLabels:
                kubernetes.io/metadata.name: monitoring
      - ports:
          - port: locks
            protocol: TCP
        from:
          - podSelector: {}
    egress:
      - ports:
          - port: 443
            protocol: TCP
          - port: 6443
            protocol: TCP
      - ports:
          - port: 7118
            protocol: TCP
Deployment leasehold-server-users:
  metadata:
    namespace: shop
    annotations:
      example.com/note: deployment
  spec:
    replicas: 5
    revisionHistoryLimit: 0
    strategy:
      type: Recreate
    template:
      metadata:
        labels:
          team: shop
        annotations:
          example.com/note: pod
      spec:
        serviceAccountName: users
        priorityClassName: system-cluster-critical
        nodeSelector:
          pool: fast
        tolerations:
          - key: dedicated
            operator: Exists
            effect: NoSchedule
          - { key: node.kubernetes.io/not-ready, tolerationSeconds: 10 }
          - { key: node.kubernetes.io/unreachable, tolerationSeconds: 10 }
        affinity:
          nodeAffinity:
            requiredDuringSchedulingIgnoredDuringExecution:
              nodeSelectorTerms:
                - matchExpressions:
                    - key: gpu
                      operator: DoesNotExist
        dnsPolicy: Default
        securityContext:
          runAsUser: 1000
        topologySpreadConstraints:
          - topologyKey: zone
        volumes:
          - name: config
            configMap:
              name: config
        containers:
          - args:
              - server
              - users
              - --port=7118
              - --http-port=8080
              - --ttl=10s
              - --verbose
              - --kubeconfig=/config/kubeconfig
            env:
              - name: POD_IP
              - name: LEASEHOLD_LABELS
                value: '{"team":"platform"}'
              - name: NODE_OPTIONS
                value: --max-semi-space-size=64
            volumeMounts:
              - name: config
                mountPath: /config
            readinessProbe:
              periodSeconds: 7
            livenessProbe:
              failureThreshold: 9
            resources:
              requests:
                cpu: '1'
            securityContext:
              runAsUser: 1000
              readOnlyRootFilesystem: true
          - name: proxy
            image: proxy
ServiceAccount users:
  metadata:
    namespace: shop
    annotations:
      example.com/note: account
RoleBinding leasehold-server-users:
  subjects:
    - kind: ServiceAccount
      name: users
      namespace: shop
NetworkPolicy leasehold-server-users:
  spec:
    ingress:
      - ports:
          - port: metrics
            protocol: TCP
        from:
          - namespaceSelector:
              matchLabels:
                kubernetes.io/metadata.name: monitoring
      - ports:
          - port: locks
            protocol: TCP
        from:
          - namespaceSelector:
              matchLabels:
                team: shop
          - podSelector:
              matchLabels:
                app.kubernetes.io/instance: leasehold
PodMonitor leasehold-servers:
  metadata:
    labels:
      release: prometheus
  spec:
    namespaceSelector:
      matchNames:
        - leasehold
        - shop
Pod leasehold-test-orders:
  spec:
    serviceAccountName: leasehold-tester
