# Each is explained in docs/alerts.md, under a heading of its name.
- alert: LeaseholdServerAbsent
  expr: |-
    max by (namespace, server) (max_over_time(leasehold_server_partitions[30m]))
      unless max by (namespace, server) (leasehold_server_partitions)
  for: 2m
  labels:
    severity: critical
  annotations:
    summary: No lock server {{ $labels.server }} runs in {{ $labels.namespace }}
    description: Its locks cannot be acquired, and their holders have lost them.
- alert: LeaseholdServerUnowned
  expr: 16 - sum by (namespace, server) (leasehold_server_partitions) > 0
  for: 2m
  labels:
    severity: critical
  annotations:
    summary: '{{ $value }} of 16 partitions of lock server {{ $labels.server }} in {{ $labels.namespace }} have no owner'
    description: Locks in these partitions cannot be acquired.
- alert: LeaseholdServerRecovering
  expr: sum by (namespace, server) (leasehold_server_recovering) > 0
  for: 3m
  labels:
    severity: warning
  annotations:
    summary: '{{ $value }} of 16 partitions of lock server {{ $labels.server }} in {{ $labels.namespace }} are still recovering after a failover'
    description: Lock requests in these partitions have to wait. Recovery normally takes seconds, so the servers may be crashing repeatedly.
- alert: LeaseholdServerLocksLost
  expr: round(sum by (namespace, server) (increase(leasehold_server_lost_locks_total[15m]))) > 0
  for: 0m
  labels:
    severity: warning
  annotations:
    summary: '{{ $value }} locks of lock server {{ $labels.server }} in {{ $labels.namespace }} were taken from processes that stopped sending heartbeats'
    description: These processes have crashed, hang, or cannot reach the servers.
- alert: LeaseholdServerRefuses
  expr: sum by (namespace, server) (increase(leasehold_server_refusals_total[5m])) > 0
  for: 1m
  labels:
    severity: warning
  annotations:
    summary: Lock server {{ $labels.server }} in {{ $labels.namespace }} refuses requests or connections
    description: The server has reached one of its limits. Applications get the error SERVER_LIMIT, which names the limit.
- alert: LeaseholdServerBusy
  expr: max by (namespace, server) (rate(leasehold_server_busy_seconds_total[5m])) > 0.8
  for: 10m
  labels:
    severity: warning
  annotations:
    summary: A lock server {{ $labels.server }} in {{ $labels.namespace }} is busy for {{ $value | humanizePercentage }} of the time
    description: Lock requests may become slow, because a server uses only one CPU core. Add replicas.
