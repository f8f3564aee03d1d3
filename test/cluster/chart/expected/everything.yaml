# What the values in ../everything.yaml have to change, by the kind and the name of the object.
Deployment leasehold-operator:
  spec:
    replicas: 3
    template:
      metadata:
        labels:
          team: platform
        annotations:
          example.com/note: pod
      spec:
        imagePullSecrets:
          - name: registry
        nodeSelector:
          kubernetes.io/os: linux
        tolerations:
          - key: dedicated
            operator: Exists
            effect: NoSchedule
          - { key: node.kubernetes.io/not-ready, tolerationSeconds: 10 }
          - { key: node.kubernetes.io/unreachable, tolerationSeconds: 10 }
        affinity:
          podAntiAffinity:
            preferredDuringSchedulingIgnoredDuringExecution:
              - weight: 1
                podAffinityTerm:
                  topologyKey: kubernetes.io/hostname
        containers:
          - image: registry.example.com/leasehold:1.2.3@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
            imagePullPolicy: Always
            args:
              - operator
              - --port=8080
              - --namespace=billing
              - --namespace=shop
              - --leader-label
              - --pod-locks
              - --job-locks
              - --holder-pattern=^(?<pod>[a-z0-9-]+)/(?<unique>[0-9a-f]+)$
              - --stuck-after=20
              - --verbose
ServiceAccount leasehold-operator:
  metadata:
    annotations:
      example.com/note: account
Service leasehold-operator:
  metadata:
    annotations:
      example.com/note: service
RoleBinding leasehold-application:
  metadata:
    namespace: billing
  subjects:
    - name: worker
      namespace: billing
    - name: cron
      namespace: billing
ServiceMonitor leasehold-operator:
  metadata:
    labels:
      release: prometheus
PrometheusRule leasehold-operator:
  metadata:
    labels:
      release: prometheus
ConfigMap leasehold-dashboard:
  metadata:
    annotations:
      grafana_folder: Kubernetes
NetworkPolicy leasehold-operator:
  spec:
    policyTypes:
      - Ingress
      - Egress
    ingress:
      - ports:
          - port: metrics
            protocol: TCP
        from:
          - namespaceSelector:
              matchLabels:
                kubernetes.io/metadata.name: monitoring
    egress:
      - ports:
          - port: 443
            protocol: TCP
          - port: 6443
            protocol: TCP
        to:
          - ipBlock:
              cidr: 10.0.0.1/32
FlowSchema leasehold:
  spec:
    priorityLevelConfiguration:
      name: leasehold
PriorityLevelConfiguration leasehold:
  spec:
    type: Limited
