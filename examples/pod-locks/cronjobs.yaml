# Two CronJobs that never run at the same time. Manual runs (kubectl create job --from) also wait for their turn.
# A backup waits as long as it must, but a vacuum is skipped.
#
#   kubectl apply -f examples/pod-locks/cronjobs.yaml
#   kubectl get pods -l leasehold.dev/lock=database --watch
#   kubectl events --for cronjob/vacuum
#   kubectl delete -f examples/pod-locks/cronjobs.yaml
apiVersion: batch/v1
kind: CronJob
metadata:
  name: backup
spec:
  schedule: '* * * * *'
  # Without this, a new Job would join the queue each minute while the lock is held.
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      template:
        metadata:
          labels:
            leasehold.dev/lock: database
        spec:
          # Optional on Kubernetes 1.36 and later, where the chart adds the gate.
          schedulingGates: [{ name: leasehold.dev/lock }]
          restartPolicy: Never
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            seccompProfile: { type: RuntimeDefault }
          containers:
            - name: backup
              image: docker.io/library/busybox:1.37
              securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
              command: [sh, -c, 'echo started; sleep 15; echo finished']
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: vacuum
spec:
  schedule: '* * * * *'
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      template:
        metadata:
          labels:
            leasehold.dev/lock: database
          annotations:
            leasehold.dev/max-wait: 30s # 0s: do not wait
            leasehold.dev/on-timeout: skip # a manual run fails instead
        spec:
          schedulingGates: [{ name: leasehold.dev/lock }]
          restartPolicy: Never
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            seccompProfile: { type: RuntimeDefault }
          containers:
            - name: vacuum
              image: docker.io/library/busybox:1.37
              securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
              command: [sh, -c, 'echo started; sleep 15; echo finished']
