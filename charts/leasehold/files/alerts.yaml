# Each is explained in docs/alerts.md, under a heading of its name.
- alert: LeaseholdOperatorAbsent
  expr: absent(leasehold_operator_leader)
  for: 5m
  labels:
    severity: warning
  annotations:
    summary: No metrics of the leasehold operator
    description: Locks of killed processes are released only after their TTL. With Pod locks, no gated Pod starts.
- alert: LeaseholdOperatorNoLeader
  expr: max by (namespace, job) (leasehold_operator_leader) == 0
  for: 2m
  labels:
    severity: warning
  annotations:
    summary: No replica of the leasehold operator in {{ $labels.namespace }} leads
    description: Locks of killed processes are released only after their TTL. With Pod locks, no gated Pod starts.
- alert: LeaseholdOperatorTwoLeaders
  expr: sum by (namespace, job) (leasehold_operator_leader) > 1
  for: 5m
  labels:
    severity: info
  annotations:
    summary: Two replicas of the leasehold operator in {{ $labels.namespace }} think that they lead
    description: That does no harm, and should not last.
- alert: LeaseholdOperatorForbidden
  expr: sum by (namespace, job, verb, code) (increase(leasehold_api_requests_total{code=~"401|403"}[5m])) > 0
  for: 15m
  labels:
    severity: warning
  annotations:
    summary: The API server refuses requests of the leasehold operator ({{ $labels.verb }}, {{ $labels.code }})
    description: A role is missing, or the guard does not know the operator.
- alert: LeaseholdOperatorApiErrors
  expr: |-
    sum by (namespace, job) (rate(leasehold_api_requests_total{code=~"none|429|5.."}[5m]))
      / sum by (namespace, job) (rate(leasehold_api_requests_total[5m])) > 0.1
  for: 15m
  labels:
    severity: warning
  annotations:
    summary: '{{ $value | humanizePercentage }} of the requests of the leasehold operator fail'
    description: The API server is away or overloaded. Applications have the same trouble, and lose their locks when it lasts.
- alert: LeaseholdOperatorFailing
  expr: max by (namespace, job) (rate(leasehold_failures_total[5m])) > 0.05
  for: 15m
  labels:
    severity: warning
  annotations:
    summary: The leasehold operator tries the same again and again
    description: Its log says what it could not do.
- alert: LeaseholdOperatorDeaf
  expr: time() - (leasehold_watch_heard_timestamp_seconds > 0) > 600
  for: 5m
  labels:
    severity: warning
  annotations:
    summary: Replica {{ or $labels.pod $labels.instance }} of the leasehold operator has not heard of {{ $labels.resource }} for {{ $value | humanizeDuration }}
    description: Deaths in that time are found by the sweep every five minutes, or by the ttl.
- alert: LeaseholdLockUnreadable
  expr: max by (namespace, lock_namespace) (leasehold_unreadable_locks) > 0
  for: 5m
  labels:
    severity: critical
  annotations:
    summary: 'Locks in {{ $labels.lock_namespace }} with a holder that cannot be read: {{ $value }}'
    description: Nobody gets them until a person has looked.
- alert: LeaseholdQueueStuck
  expr: max by (namespace, lock_namespace, lock) (leasehold_stuck_waiters{lock!="unreadable"}) > 0
  for: 5m
  labels:
    severity: warning
  annotations:
    summary: 'Queues in {{ $labels.lock_namespace }} that do not move, for locks that are {{ $labels.lock }}: {{ $value }}'
    description: The holders stay the same while others wait. They work for very long, or hang.
- alert: LeaseholdLocksStolen
  expr: sum by (namespace, job) (increase(leasehold_locks_lost_total{how="stolen"}[15m])) > 0
  for: 0m
  labels:
    severity: warning
  annotations:
    summary: Somebody has taken locks from their holders
    description: Leases of held locks or of sessions were edited or deleted by hand, or by another program.
- alert: LeaseholdWaitsLong
  expr: |-
    histogram_quantile(0.9, sum by (namespace, lock_namespace, le) (rate(leasehold_lock_wait_seconds_bucket[1h]))) > 600
  for: 15m
  labels:
    severity: info
  annotations:
    summary: One in ten waits over ten minutes for a lock in {{ $labels.lock_namespace }}
    description: There is more work than one holder at a time can do.
- alert: LeaseholdJobTrouble
  expr: |-
    max by (namespace, lock_namespace, trouble) (
      leasehold_job_trouble_seconds{trouble!="paused"} or leasehold_job_trouble_seconds > 2 * 86400)
  for: 15m
  labels:
    severity: warning
  annotations:
    summary: A scheduled job in {{ $labels.lock_namespace }} is {{ $labels.trouble }}
    description: Its work is not done. The command leasehold doctor names the job.
- alert: LeaseholdPodLockNodeLost
  expr: max by (namespace, lock_namespace) (leasehold_pod_lock_problems{problem="holder-node-lost"}) > 0
  for: 5m
  labels:
    severity: critical
  annotations:
    summary: 'Pods that hold a lock in {{ $labels.lock_namespace }} and whose node may be lost: {{ $value }}'
    description: >-
      The lock is not released until a person acts. Make sure that the node is shut down. Then taint
      it with node.kubernetes.io/out-of-service=nodeshutdown:NoExecute, or delete the Node. The command leasehold doctor names
      the Pod and the node.
- alert: LeaseholdPodLockProblem
  expr: max by (namespace, lock_namespace, problem) (leasehold_pod_lock_problems{problem!="holder-node-lost"}) > 0
  for: 10m
  labels:
    severity: warning
  annotations:
    summary: 'Pod locks in {{ $labels.lock_namespace }} with the problem {{ $labels.problem }}: {{ $value }}'
    description: Pods cannot start, or run without their lock. The command leasehold doctor names the Pods and the remedy.
- alert: LeaseholdSessionsSilent
  expr: |-
    max by (namespace, job) (leasehold_sessions{state="silent"} and ignoring (state) leasehold_operator_leader == 1) > 0
  for: 20m
  labels:
    severity: warning
  annotations:
    summary: 'Processes that do not renew their sessions, though their Pods are still there: {{ $value }}'
    description: They hang, are paused, or cannot reach the API server.
- alert: LeaseholdHoldersDie
  expr: round(sum by (namespace, job) (increase(leasehold_reclaims_total[15m]))) > 20
  for: 1m
  labels:
    severity: info
  annotations:
    summary: '{{ $value }} processes ended without giving up their sessions in 15 minutes'
    description: A node has failed, or an application crashes again and again, or does not end its session.
- alert: LeaseholdReclaimSlow
  expr: |-
    histogram_quantile(0.9, sum by (namespace, job, le) (rate(leasehold_death_to_holder_seconds_bucket[30m]))) > 5
  for: 15m
  labels:
    severity: info
  annotations:
    summary: One in ten locks of dead processes waits over 5 s for its next holder
    description: The kubelet reports late, a node's clock is wrong, or the API server is slow.
