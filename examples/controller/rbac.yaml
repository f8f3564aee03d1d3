apiVersion: v1
kind: ServiceAccount
metadata:
  name: greetings
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: greetings-election
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, watch, create, update, patch, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: greetings-election
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: greetings-election
subjects:
  - kind: ServiceAccount
    name: greetings
---
# The RoleBinding below grants these permissions only in the controller's namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: greetings
rules:
  # Adding or removing a finalizer needs update or patch on the object itself.
  - apiGroups: [example.com]
    resources: [greetings]
    verbs: [get, list, watch, update, patch]
  # Some clusters require greetings/finalizers for an owner reference with blockOwnerDeletion.
  - apiGroups: [example.com]
    resources: [greetings/status, greetings/finalizers]
    verbs: [update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: greetings
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: greetings
subjects:
  - kind: ServiceAccount
    name: greetings
