apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: leasehold-sidecar
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, watch, create, update, patch, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: leasehold-sidecar
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: leasehold-sidecar
subjects:
  - kind: ServiceAccount
    name: default
