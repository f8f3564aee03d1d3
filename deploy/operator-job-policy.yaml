# Written by `npm run chart` from charts/leasehold.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: leasehold
    app.kubernetes.io/name: leasehold
  name: leasehold-operator-jobs
spec:
  failurePolicy: Fail
  matchConditions:
    - expression: request.userInfo.username == 'system:serviceaccount:leasehold:leasehold-operator'
      name: is-operator
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - apiGroups:
          - batch
        apiVersions:
          - v1
        operations:
          - UPDATE
        resources:
          - jobs/status
        scope: '*'
  validations:
    - expression: "'leasehold.dev/lock' in oldObject.spec.template.?metadata.?labels.orValue({})
        && 'leasehold.dev/max-wait' in (oldObject.spec.template.?metadata.?annotations.orValue({}))"
      message: the operator of leasehold may change only a Job whose Pod template has
        the label leasehold.dev/lock and the annotation leasehold.dev/max-wait
      reason: Forbidden
    - expression:
        oldObject.?status.?succeeded.orValue(0) == 0 && !(dyn(oldObject).?status.?conditions.orValue([])).exists(one,
        one.status == 'True' && one.type in ['leasehold.dev/LockAcquired', 'Complete',
        'Failed', 'SuccessCriteriaMet', 'FailureTarget'])
      message: the operator of leasehold may not change a Job that has begun or ended
      reason: Forbidden
    - expression: "[dyn(oldObject.metadata), dyn(object.metadata)].all(fields, fields.all(key,
        key == 'managedFields' || dyn(oldObject.metadata)[?key] == dyn(object.metadata)[?key]))"
      message: 'the operator of leasehold may not change this field in the metadata
        of a Job. A mutating webhook or policy has probably added this change: give
        it the matchCondition "request.userInfo.username != ''system:serviceaccount:leasehold:leasehold-operator''"'
      reason: Forbidden
    - expression: "[dyn(oldObject.status), dyn(object.status)].all(fields, fields.all(key,
        key == 'conditions' || dyn(oldObject.status)[?key] == dyn(object.status)[?key]))"
      message: 'the operator of leasehold may not change this field in the status of
        a Job. A mutating webhook or policy has probably added this change: give it
        the matchCondition "request.userInfo.username != ''system:serviceaccount:leasehold:leasehold-operator''"'
      reason: Forbidden
    - expression: "[dyn(object).?status.?conditions.orValue([])].all(after, size(after)
        == size((dyn(oldObject).?status.?conditions.orValue([]))) + 1 && [after[size((dyn(oldObject).?status.?conditions.orValue([])))]].all(added,
        after == (dyn(oldObject).?status.?conditions.orValue([])) + [added] && added.status
        == 'True' && added.type + ' ' + added.?reason.orValue('') in ['leasehold.dev/LockAcquired
        LockAcquired', 'FailureTarget LockWaitTimeout']))"
      message:
        'the operator of leasehold may only append one condition to a Job: leasehold.dev/LockAcquired,
        or FailureTarget with the reason LockWaitTimeout'
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: leasehold
    app.kubernetes.io/name: leasehold
  name: leasehold-operator-job-deletion
spec:
  failurePolicy: Ignore
  matchConditions:
    - expression: request.userInfo.username == 'system:serviceaccount:leasehold:leasehold-operator'
      name: is-operator
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - apiGroups:
          - batch
        apiVersions:
          - v1
        operations:
          - DELETE
        resources:
          - jobs
        scope: '*'
  validations:
    - expression: "'leasehold.dev/lock' in oldObject.spec.template.?metadata.?labels.orValue({})
        && 'leasehold.dev/max-wait' in (oldObject.spec.template.?metadata.?annotations.orValue({}))"
      message: the operator of leasehold may change only a Job whose Pod template has
        the label leasehold.dev/lock and the annotation leasehold.dev/max-wait
      reason: Forbidden
    - expression:
        oldObject.?status.?succeeded.orValue(0) == 0 && !(dyn(oldObject).?status.?conditions.orValue([])).exists(one,
        one.status == 'True' && one.type in ['leasehold.dev/LockAcquired', 'Complete',
        'Failed', 'SuccessCriteriaMet', 'FailureTarget'])
      message: the operator of leasehold may not change a Job that has begun or ended
      reason: Forbidden
    - expression:
        (oldObject.spec.template.?metadata.?annotations.orValue({}))[?'leasehold.dev/on-timeout'].orValue('')
        == 'skip' && oldObject.metadata.?ownerReferences.orValue([]).exists(owner, owner.?controller.orValue(false)
        && owner.apiVersion == 'batch/v1' && owner.kind == 'CronJob') && 'batch.kubernetes.io/cronjob-scheduled-timestamp'
        in oldObject.metadata.?annotations.orValue({}) && oldObject.metadata.?annotations[?'cronjob.kubernetes.io/instantiate'].orValue('')
        != 'manual'
      message: 'the operator of leasehold may delete only a scheduled Job of a CronJob
        with leasehold.dev/on-timeout: skip'
      reason: Forbidden
    - expression: dyn(request.options).?propagationPolicy.orValue('') == 'Background'
      message: the operator of leasehold may delete a Job only with propagationPolicy
        Background
      reason: Forbidden
---
# Limits the operator's permission to patch the status of Jobs. RBAC alone would let it mark any Job as complete.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: 'leasehold-operator-jobs'
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: leasehold
    app.kubernetes.io/name: leasehold
spec:
  policyName: 'leasehold-operator-jobs'
  validationActions: [Deny]
---
# Limits the operator's permission to delete Jobs. RBAC alone would let it delete any Job.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: 'leasehold-operator-job-deletion'
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: leasehold
    app.kubernetes.io/name: leasehold
spec:
  policyName: 'leasehold-operator-job-deletion'
  validationActions: [Deny]
  matchResources:
    matchPolicy: Equivalent
    # Without a selector, nobody could delete what a removed namespace has left behind, whatever the failurePolicy.
    namespaceSelector:
      matchExpressions: [{ key: kubernetes.io/metadata.name, operator: Exists }]
    objectSelector: {}
