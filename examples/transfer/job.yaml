apiVersion: batch/v1
kind: Job
metadata:
  name: transfer
spec:
  # So many tellers, all at the same time.
  completions: 3
  parallelism: 3
  template:
    spec:
      serviceAccountName: leasehold-example
      restartPolicy: OnFailure
      securityContext:
        runAsNonRoot: true
        seccompProfile: { type: RuntimeDefault }
      initContainers:
        - name: until-the-database-is-there
          image: docker.io/library/postgres:18
          command: [sh, -c, 'until pg_isready --host=postgres; do sleep 1; done']
          securityContext:
            runAsUser: 999
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
      containers:
        - name: teller
          image: leasehold-examples
          args: [run, --, node, examples/transfer/main.ts]
          env:
            - { name: NORTH_URL, value: postgres://postgres@postgres/north }
            - { name: SOUTH_URL, value: postgres://postgres@postgres/south }
          resources:
            requests: { cpu: 100m, memory: 128Mi }
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
            readOnlyRootFilesystem: true
