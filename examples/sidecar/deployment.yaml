apiVersion: apps/v1
kind: Deployment
metadata:
  name: reports
spec:
  replicas: 2
  selector:
    matchLabels: { app: reports }
  template:
    metadata:
      labels: { app: reports }
    spec:
      serviceAccountName: leasehold-example
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile: { type: RuntimeDefault }
      initContainers:
        - name: leader
          image: leasehold
          # Makes it a sidecar: it starts before the program, and ends after it.
          restartPolicy: Always
          args: [elect, reports, --http, ':$(LEASEHOLD_SIDECAR_PORT)']
          # Both containers have these variables. With hostNetwork, they keep the program from asking another Pod.
          env: &env
            - { name: LEASEHOLD_SIDECAR_PORT, value: '4040' }
            - { name: LEASEHOLD_POD_UID, valueFrom: { fieldRef: { fieldPath: metadata.uid } } }
            - { name: LEASEHOLD_POD_IP, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
            - { name: LEASEHOLD_HOST_IP, valueFrom: { fieldRef: { fieldPath: status.hostIP } } }
            - name: LEADER_URL
              value: http://127.0.0.1:$(LEASEHOLD_SIDECAR_PORT)/pods/$(LEASEHOLD_POD_UID)/leader
          startupProbe:
            exec: { command: [leasehold, probe] }
            periodSeconds: 1
            timeoutSeconds: 10
            failureThreshold: 60
          resources:
            requests: { cpu: 10m, memory: 64Mi }
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
            readOnlyRootFilesystem: true
      containers:
        - name: main
          image: docker.io/library/python:3-slim
          command: [python3, /app/main.py]
          env: *env
          volumeMounts:
            - { name: program, mountPath: /app }
          resources:
            requests: { cpu: 10m, memory: 32Mi }
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
            readOnlyRootFilesystem: true
      volumes:
        - name: program
          configMap: { name: reports }
