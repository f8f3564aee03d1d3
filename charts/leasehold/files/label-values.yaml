# The values of the labels that users set on Namespaces and Leases, as in src/diagnosis/label-values.ts.
guard:
  Namespace: [enforced, warn, 'off']
  Lease: [enforced, 'off']
reclaim:
  Namespace: [enabled, disabled]
  Lease: [enabled, disabled]
leader-label:
  Lease: [enabled, disabled]
watched:
  Namespace: ['true', 'false']
