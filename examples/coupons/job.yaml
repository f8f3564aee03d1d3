apiVersion: batch/v1
kind: Job
metadata:
  name: coupons
spec:
  # So many shops, all at the same time.
  completions: 4
  parallelism: 4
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
        - name: shop
          image: leasehold-examples
          args: [run, --, node, examples/coupons/main.ts]
          env:
            - { name: DATABASE_URL, value: postgres://postgres@postgres/postgres }
            - { name: BUYERS, value: '25' }
          resources:
            requests: { cpu: 100m, memory: 128Mi }
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
            readOnlyRootFilesystem: true
