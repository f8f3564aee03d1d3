apiVersion: apps/v1
kind: Deployment
metadata:
  name: cache
spec:
  replicas: 4
  selector:
    matchLabels: { app: cache }
  template:
    metadata:
      labels: { app: cache }
    spec:
      serviceAccountName: leasehold-example
      securityContext:
        runAsNonRoot: true
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: main
          image: leasehold-examples
          args: [run, --, node, examples/cache/main.ts]
          env:
            - { name: REDIS_URL, value: redis://redis }
          ports:
            - containerPort: 8080
          readinessProbe:
            tcpSocket: { port: 8080 }
            periodSeconds: 1
          # Until the Service has heard that it ends, and sends nobody any more.
          lifecycle:
            preStop: { exec: { command: [node, -e, 'setTimeout(() => {}, 5000)'] } }
          resources:
            requests: { cpu: 100m, memory: 128Mi }
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
            readOnlyRootFilesystem: true
---
apiVersion: v1
kind: Service
metadata:
  name: cache
spec:
  selector: { app: cache }
  ports:
    - { port: 80, targetPort: 8080 }
