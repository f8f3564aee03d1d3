apiVersion: apps/v1
kind: Deployment
metadata:
  name: migration
spec:
  replicas: 4
  selector:
    matchLabels: { app: migration }
  template:
    metadata:
      labels: { app: migration }
    spec:
      serviceAccountName: leasehold-example
      securityContext:
        runAsNonRoot: true
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: main
          image: leasehold-examples
          # Below `leasehold run`, the next one migrates 3 s after this one dies.
          args: [run, --, node, examples/migration/main.ts]
          env:
            - { name: DATABASE_URL, value: postgres://postgres@postgres/postgres }
          ports:
            - containerPort: 8080
          # Not before the database is migrated. No liveness probe: it would end a long migration.
          readinessProbe:
            httpGet: { path: /, port: 8080 }
            periodSeconds: 1
          resources:
            requests: { cpu: 100m, memory: 128Mi }
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
            readOnlyRootFilesystem: true
