apiVersion: apps/v1
kind: Deployment
metadata:
  name: postgres
spec:
  selector:
    matchLabels: { app: postgres }
  template:
    metadata:
      labels: { app: postgres }
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 999 # the image's user postgres
        runAsGroup: 999
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: postgres
          image: docker.io/library/postgres:18
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          env:
            - { name: POSTGRES_HOST_AUTH_METHOD, value: trust }
          ports:
            - containerPort: 5432
          readinessProbe:
            exec: { command: [pg_isready, --username=postgres, --host=127.0.0.1] }
            periodSeconds: 1
          volumeMounts:
            - { name: schema, mountPath: /docker-entrypoint-initdb.d }
      volumes:
        - name: schema
          configMap: { name: schema, optional: true }
---
apiVersion: v1
kind: Service
metadata:
  name: postgres
spec:
  selector: { app: postgres }
  ports:
    - port: 5432
