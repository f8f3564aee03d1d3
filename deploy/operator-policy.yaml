# Written by `npm run chart` from charts/leasehold.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: 'leasehold-operator'
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: leasehold
    app.kubernetes.io/name: leasehold
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - { apiGroups: [''], apiVersions: [v1], operations: [UPDATE], resources: [pods], scope: '*' }
  matchConditions:
    - name: is-operator
      expression: >-
        request.userInfo.username == 'system:serviceaccount:leasehold:leasehold-operator'
  validations:
    - expression: >-
        [dyn(oldObject.spec), dyn(object.spec)].all(fields, fields.all(key, key in ["schedulingGates"] ||
        dyn(oldObject.spec)[?key] == dyn(object.spec)[?key]))
      reason: Forbidden
      message: >-
        the operator of leasehold may not change the spec of a Pod. A mutating webhook or policy has probably added this change: give it the matchCondition "request.userInfo.username != 'system:serviceaccount:leasehold:leasehold-operator'"
    - expression: >-
        [dyn(oldObject.metadata), dyn(object.metadata)].all(fields, fields.all(key, key in ["labels","annotations","generation","managedFields","finalizers"] ||
        dyn(oldObject.metadata)[?key] == dyn(object.metadata)[?key]))
      reason: Forbidden
      message: >-
        the operator of leasehold may not change the owners or other metadata of a Pod. A mutating webhook or policy has probably added this change: give it the matchCondition "request.userInfo.username != 'system:serviceaccount:leasehold:leasehold-operator'"
    - expression: >-
        [oldObject.metadata.?labels.orValue({}), object.metadata.?labels.orValue({})].all(fields, fields.all(key,
        oldObject.metadata.?labels.orValue({})[?key] == object.metadata.?labels.orValue({})[?key]))
      reason: Forbidden
      message: >-
        the operator of leasehold may not change this label of a Pod. A mutating webhook or policy has probably added this change: give it the matchCondition "request.userInfo.username != 'system:serviceaccount:leasehold:leasehold-operator'"
    - expression: >-
        [oldObject.metadata.?annotations.orValue({}), object.metadata.?annotations.orValue({})].all(fields, fields.all(key, key in ["leasehold.dev/fence"] ||
        oldObject.metadata.?annotations.orValue({})[?key] == object.metadata.?annotations.orValue({})[?key]))
      reason: Forbidden
      message: >-
        the operator of leasehold may not change this annotation of a Pod. A mutating webhook or policy has probably added this change: give it the matchCondition "request.userInfo.username != 'system:serviceaccount:leasehold:leasehold-operator'"
    - expression: >-
        oldObject.metadata.?finalizers.orValue([]).filter(name, name != 'leasehold.dev/lock') ==
        object.metadata.?finalizers.orValue([]).filter(name, name != 'leasehold.dev/lock')
      reason: Forbidden
      message: >-
        the operator of leasehold may not change the finalizers of a Pod, except leasehold.dev/lock. A mutating webhook or policy has probably added this change: give it the matchCondition "request.userInfo.username != 'system:serviceaccount:leasehold:leasehold-operator'"
    - expression: >-
        !('leasehold.dev/lock' in object.metadata.?finalizers.orValue([])) ||
        'leasehold.dev/lock' in oldObject.metadata.?finalizers.orValue([]) ||
        object.spec.?terminationGracePeriodSeconds.orValue(30) == 0
      reason: Forbidden
      message: >-
        the operator of leasehold may add its finalizer only to a Pod with terminationGracePeriodSeconds 0. A mutating webhook or policy has probably added this change: give it the matchCondition "request.userInfo.username != 'system:serviceaccount:leasehold:leasehold-operator'"
    - expression: >-
        oldObject.spec.?schedulingGates.orValue([]).all(gate,
        gate.name == 'leasehold.dev/lock' || gate in object.spec.?schedulingGates.orValue([]))
      reason: Forbidden
      message: >-
        the operator of leasehold may remove only the scheduling gate leasehold.dev/lock. A mutating webhook or policy has probably added this change: give it the matchCondition "request.userInfo.username != 'system:serviceaccount:leasehold:leasehold-operator'"
---
# Limits the operator's permission to patch Pods. RBAC alone would also let it change their images.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: 'leasehold-operator'
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: leasehold
    app.kubernetes.io/name: leasehold
spec:
  policyName: 'leasehold-operator'
  validationActions: [Deny]
