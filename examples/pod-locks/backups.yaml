# Three teams run their backups at 02:00, each in its own namespace. At most two backups run at the same time.
# A weekly prune of their storage runs alone.
#
#   kubectl apply -f examples/pod-locks/backups.yaml
#   for team in a b c; do kubectl create job now --from cronjob/backup -n leasehold-team-$team; done
#   kubectl create job now --from cronjob/prune -n leasehold-backups
#   kubectl get pods -A -l leasehold.dev/lock=storage --watch
#   kubectl delete -f examples/pod-locks/backups.yaml
#
# This namespace contains the lock and the prune.
apiVersion: v1
kind: Namespace
metadata:
  name: leasehold-backups
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: prune
  namespace: leasehold-backups
spec:
  schedule: '0 3 * * 0'
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      template:
        metadata:
          # No permits: the prune waits for all running backups, and later backups wait for it.
          labels:
            leasehold.dev/lock: storage
        spec:
          schedulingGates: [{ name: leasehold.dev/lock }]
          automountServiceAccountToken: false
          restartPolicy: Never
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            seccompProfile: { type: RuntimeDefault }
          containers:
            - name: prune
              image: docker.io/library/busybox:1.37
              securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
              command: [sh, -c, 'echo started; sleep 15; echo finished']
---
# A Pod may use a lock in another namespace only if its ServiceAccount may write Leases there.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: locks
  namespace: leasehold-backups
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: locks
  namespace: leasehold-backups
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: locks }
subjects:
  - { kind: ServiceAccount, name: backup, namespace: leasehold-team-a }
  - { kind: ServiceAccount, name: backup, namespace: leasehold-team-b }
  - { kind: ServiceAccount, name: backup, namespace: leasehold-team-c }
---
apiVersion: v1
kind: Namespace
metadata:
  name: leasehold-team-a
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: backup
  namespace: leasehold-team-a
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: backup
  namespace: leasehold-team-a
spec:
  schedule: '0 2 * * *'
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      template:
        metadata:
          labels:
            leasehold.dev/lock: storage
          annotations:
            leasehold.dev/lock-namespace: leasehold-backups
            leasehold.dev/permits: '2'
        spec:
          # Optional on Kubernetes 1.36 and later, where the chart adds the gate.
          schedulingGates: [{ name: leasehold.dev/lock }]
          serviceAccountName: backup
          # The operator takes the lock, so the Pod needs no token.
          automountServiceAccountToken: false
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
apiVersion: v1
kind: Namespace
metadata:
  name: leasehold-team-b
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: backup
  namespace: leasehold-team-b
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: backup
  namespace: leasehold-team-b
spec:
  schedule: '0 2 * * *'
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      template:
        metadata:
          labels:
            leasehold.dev/lock: storage
          annotations:
            leasehold.dev/lock-namespace: leasehold-backups
            leasehold.dev/permits: '2'
        spec:
          schedulingGates: [{ name: leasehold.dev/lock }]
          serviceAccountName: backup
          automountServiceAccountToken: false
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
apiVersion: v1
kind: Namespace
metadata:
  name: leasehold-team-c
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: backup
  namespace: leasehold-team-c
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: backup
  namespace: leasehold-team-c
spec:
  schedule: '0 2 * * *'
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      template:
        metadata:
          labels:
            leasehold.dev/lock: storage
          annotations:
            leasehold.dev/lock-namespace: leasehold-backups
            leasehold.dev/permits: '2'
        spec:
          schedulingGates: [{ name: leasehold.dev/lock }]
          serviceAccountName: backup
          automountServiceAccountToken: false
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
