# The permissions for Leases, which the election needs, are in ../base/rbac.yaml.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: greetings
rules:
  - apiGroups: [example.com]
    resources: [greetings]
    verbs: [list, watch]
  - apiGroups: [example.com]
    resources: [greetings/status]
    verbs: [update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: greetings
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: greetings
subjects:
  - kind: ServiceAccount
    name: leasehold-example
