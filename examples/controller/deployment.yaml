apiVersion: apps/v1
kind: Deployment
metadata:
  name: greetings
spec:
  replicas: 2
  strategy:
    rollingUpdate: { maxUnavailable: 0 }
  selector:
    matchLabels: { app: greetings }
  template:
    metadata:
      labels: { app: greetings }
    spec:
      serviceAccountName: greetings
      terminationGracePeriodSeconds: 30 # keep it above exitOnStuckWork in main.ts
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: greetings }
          matchLabelKeys: [pod-template-hash]
      securityContext:
        runAsNonRoot: true
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: main
          image: greetings
          # The port opens after the first list. From then on, no probe depends on the API server or on who leads.
          startupProbe:
            httpGet: { port: 8080 }
            periodSeconds: 1
            failureThreshold: 120
          readinessProbe:
            httpGet: { port: 8080 }
            timeoutSeconds: 5
          livenessProbe:
            httpGet: { port: 8080 }
            timeoutSeconds: 5
          resources:
            requests: { cpu: 100m, memory: 256Mi }
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
            readOnlyRootFilesystem: true
