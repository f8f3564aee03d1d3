# A Deployment that never has more than one running Pod. Without the lock, Kubernetes starts the replacement of a
# deleted or evicted Pod while that Pod is still shutting down, even with the strategy Recreate.
#
#   kubectl apply -f examples/pod-locks/singleton.yaml
#   kubectl delete pod -l app=importer --wait=false
#   kubectl get pods -l app=importer --watch
#   kubectl delete -f examples/pod-locks/singleton.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: importer
spec:
  replicas: 1
  # A rolling update would deadlock: it keeps the old Pod until the new Pod is ready.
  strategy: { type: Recreate }
  selector:
    matchLabels: { app: importer }
  template:
    metadata:
      labels:
        app: importer
        leasehold.dev/lock: importer
    spec:
      # Optional on Kubernetes 1.36 and later, where the chart adds the gate.
      schedulingGates: [{ name: leasehold.dev/lock }]
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: importer
          image: docker.io/library/busybox:1.37
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          command:
            - sh
            - -c
            - |
              trap 'echo shutting down; sleep 15; echo finished; exit' TERM
              echo "started with fencing token $FENCE"
              while true; do sleep 1; done
          env:
            - name: FENCE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.annotations['leasehold.dev/fence']
