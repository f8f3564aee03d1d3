# Written by `npm run chart` from charts/leasehold.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: leasehold
    app.kubernetes.io/name: leasehold
  name: leasehold-operator-leases
spec:
  failurePolicy: Ignore
  matchConditions:
    - expression: request.userInfo.username == 'system:serviceaccount:leasehold:leasehold-operator'
      name: is-operator
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchExpressions:
        - key: leasehold.dev/role
          operator: DoesNotExist
    resourceRules:
      - apiGroups:
          - coordination.k8s.io
        apiVersions:
          - v1
        operations:
          - CREATE
          - UPDATE
          - DELETE
        resources:
          - leases
        scope: '*'
  validations:
    - expression:
        "[dyn(oldObject == null ? {} : oldObject.metadata.?labels.orValue({}))].map(_labels,
        [dyn(oldObject == null ? {} : oldObject.metadata.?annotations.orValue({}))].map(_annotations,
        (request.?name.orValue('') == 'leasehold-operator' || 'leasehold.dev/role'
        in _labels || (oldObject != null && oldObject.?spec.?leaseDurationSeconds.orValue(0)
        == 2147483647 && _annotations.exists(key, key.startsWith('holder.leasehold.dev/')
        || key.startsWith('queue.leasehold.dev/')))) || (oldObject != null && oldObject.?spec.?leaseTransitions.hasValue()
        && (size(([_labels[?'leasehold.dev/reclaim'].orValue(''), dyn(namespaceObject).?metadata.?labels[?'leasehold.dev/reclaim'].orValue('')]
        .filter(choice, choice in ['enabled', 'disabled']))) > 0 ? ([_labels[?'leasehold.dev/reclaim'].orValue(''),
        dyn(namespaceObject).?metadata.?labels[?'leasehold.dev/reclaim'].orValue('')]
        .filter(choice, choice in ['enabled', 'disabled']))[0] == 'enabled' :
        'leasehold.dev/leader-pod' in _annotations)))[0])[0]"
      message: leasehold's operator may write only leasehold's Leases, and elections
        with the label leasehold.dev/reclaim=enabled. If another program uses the operator's
        ServiceAccount, give that program its own account, or set operator.limitWrites=false
      reason: Forbidden
    - expression:
        "[dyn(oldObject == null ? {} : oldObject.metadata.?labels.orValue({}))].map(_labels,
        [dyn(oldObject == null ? {} : oldObject.metadata.?annotations.orValue({}))].map(_annotations,
        (request.?name.orValue('') == 'leasehold-operator' || 'leasehold.dev/role'
        in _labels || (oldObject != null && oldObject.?spec.?leaseDurationSeconds.orValue(0)
        == 2147483647 && _annotations.exists(key, key.startsWith('holder.leasehold.dev/')
        || key.startsWith('queue.leasehold.dev/')))) || !(oldObject != null && oldObject.?spec.?leaseTransitions.hasValue()
        && (size(([_labels[?'leasehold.dev/reclaim'].orValue(''), dyn(namespaceObject).?metadata.?labels[?'leasehold.dev/reclaim'].orValue('')]
        .filter(choice, choice in ['enabled', 'disabled']))) > 0 ? ([_labels[?'leasehold.dev/reclaim'].orValue(''),
        dyn(namespaceObject).?metadata.?labels[?'leasehold.dev/reclaim'].orValue('')]
        .filter(choice, choice in ['enabled', 'disabled']))[0] == 'enabled' :
        'leasehold.dev/leader-pod' in _annotations)) || (object != null && object.?spec.?holderIdentity.orValue('')
        == '' && object.?spec.?leaseDurationSeconds.orValue(0) == 1 && ['leasehold.dev/role',
        'leasehold.dev/reclaim'].all(key, object.metadata.?labels[?key] == _labels[?key])
        && (!object.metadata.?annotations[?'leasehold.dev/leader-pod'].hasValue()
        || 'leasehold.dev/leader-pod' in _annotations)))[0])[0]"
      message: leasehold's operator may only release this election. If another program
        uses the operator's ServiceAccount, give that program its own account, or set
        operator.limitWrites=false
      reason: Forbidden
---
# Limits the operator's permissions on Leases. RBAC alone would let it change those of the control plane and the nodes.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: 'leasehold-operator-leases'
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: leasehold
    app.kubernetes.io/name: leasehold
spec:
  policyName: 'leasehold-operator-leases'
  validationActions: [Deny]
  matchResources:
    matchPolicy: Equivalent
    # Without a selector, nobody could delete what a removed namespace has left behind, whatever the failurePolicy.
    namespaceSelector:
      matchExpressions: [{ key: kubernetes.io/metadata.name, operator: Exists }]
    objectSelector: {}
