# Apply this before deploy/guard, and keep it when you remove the guard. It rejects nothing.
#
# The guard reads sessions from the API server's informer for Leases. The API server stops that informer when no bound
# policy has Leases as its paramKind, and cannot start it again: a later guard would read a frozen cache.
#
# Helm never updates these objects, so a changed policy needs a new name.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: leasehold-lease-cache
  annotations:
    kubernetes.io/description: Rejects nothing. If this is deleted along with the guard of leasehold, a later guard works only after all API servers have restarted.
spec:
  failurePolicy: Ignore
  paramKind:
    apiVersion: coordination.k8s.io/v1
    kind: Lease
  matchConstraints:
    matchPolicy: Equivalent
    objectSelector:
      matchLabels: { leasehold.dev/probe: cache }
    resourceRules:
      - apiGroups: ['coordination.k8s.io']
        apiVersions: ['*']
        operations: ['CREATE']
        resources: ['leases']
  validations:
    # Reports the age of the cache to a dry run of `leasehold doctor`.
    - expression: '!request.dryRun'
      messageExpression: "'leasehold-lease-cache: renewTime=' + string(params.spec.renewTime)"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: leasehold-lease-cache
spec:
  policyName: leasehold-lease-cache
  validationActions: ['Warn']
  # Each API server renews its identity Lease every 10 s, also in an idle cluster.
  paramRef:
    namespace: kube-system
    selector:
      matchLabels: { apiserver.kubernetes.io/identity: kube-apiserver }
    parameterNotFoundAction: Allow
