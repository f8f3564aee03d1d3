apiVersion: apps/v1
kind: Deployment
metadata:
  name: sharded-consumer
spec:
  replicas: 3
  selector:
    matchLabels: { app: sharded-consumer }
  template:
    metadata:
      labels: { app: sharded-consumer }
    spec:
      serviceAccountName: leasehold-example
      securityContext:
        runAsNonRoot: true
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: main
          image: leasehold-examples
          # Below `leasehold run`, others go on with its shards 3 s after it dies.
          args: [run, --, node, examples/sharded-consumer/main.ts]
          env:
            - { name: DATABASE_URL, value: postgres://postgres@postgres/postgres }
          resources:
            requests: { cpu: 100m, memory: 128Mi }
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
            readOnlyRootFilesystem: true
