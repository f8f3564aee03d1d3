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
    description: Nobody gets its locks. Those who held one have lost it.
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
    summary: '{{ $value }} of 16 partitions of lock server {{ $labels.server }} in {{ $labels.namespace }} grant nothing after a takeover'
    description: That lasts seconds, unless servers crash again and again.
- alert: LeaseholdServerLocksLost
  expr: round(sum by (namespace, server) (increase(leasehold_server_lost_locks_total[15m]))) > 0
  for: 0m
  labels:
    severity: warning
  annotations:
    summary: '{{ $value }} locks of lock server {{ $labels.server }} in {{ $labels.namespace }} were taken from silent processes'
    description: Their holders have ended, hang, or cannot reach the servers.
- alert: LeaseholdServerRefuses
  expr: sum by (namespace, server) (increase(leasehold_server_refusals_total[5m])) > 0
  for: 1m
  labels:
    severity: warning
  annotations:
    summary: Lock server {{ $labels.server }} in {{ $labels.namespace }} refuses requests or connections
    description: There are more of them than its limits permit.
- alert: LeaseholdServerBusy
  expr: max by (namespace, server) (rate(leasehold_server_busy_seconds_total[5m])) > 0.8
  for: 10m
  labels:
    severity: warning
  annotations:
    summary: A lock server {{ $labels.server }} in {{ $labels.namespace }} is busy for {{ $value | humanizePercentage }} of the time
    description: Locks take longer. A server uses one core.
