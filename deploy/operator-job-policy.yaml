# Written by `npm run chart` from charts/leasehold.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: 'leasehold-operator-jobs'
  labels:
    app.kubernetes.io/name: 'leasehold'
    app.kubernetes.io/instance: 'leasehold'
    app.kubernetes.io/version: '0.13.0'
    app.kubernetes.io/component: operator
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - {
          apiGroups: [batch],
          apiVersions: [v1],
          operations: [UPDATE],
          resources: [jobs/status],
          scope: '*',
        }
      - {
          apiGroups: [batch],
          apiVersions: [v1],
          operations: [DELETE],
          resources: [jobs],
          scope: '*',
        }
  matchConditions:
    - name: is-operator
      expression: >-
        request.userInfo.username == 'system:serviceaccount:leasehold:leasehold-operator'
  variables:
    - name: deletes
      expression: request.operation == 'DELETE'
    - name: options
      expression: oldObject.spec.template.?metadata.?annotations.orValue({})
    - name: before
      expression: dyn(oldObject).?status.?conditions.orValue([])
    - name: after
      expression: dyn(object).?status.?conditions.orValue([])
  validations:
    - expression: >-
        'leasehold.dev/lock' in oldObject.spec.template.?metadata.?labels.orValue({}) && 'leasehold.dev/max-wait' in variables.options
      reason: Forbidden
      message: >-
        the operator of leasehold may change only a Job whose Pod template has the label leasehold.dev/lock and the annotation leasehold.dev/max-wait
    - expression: >-
        oldObject.?status.?succeeded.orValue(0) == 0 && !variables.before.exists(one, one.status == 'True' &&
        one.type in ['leasehold.dev/LockAcquired', 'Complete', 'Failed', 'SuccessCriteriaMet', 'FailureTarget'])
      reason: Forbidden
      message: the operator of leasehold may not change a Job that has begun or ended
    - expression: >-
        !variables.deletes || (variables.options[?'leasehold.dev/on-timeout'].orValue('') == 'skip' &&
        oldObject.metadata.?ownerReferences.orValue([]).exists(owner,
        owner.?controller.orValue(false) && owner.apiVersion == 'batch/v1' && owner.kind == 'CronJob') &&
        'batch.kubernetes.io/cronjob-scheduled-timestamp' in oldObject.metadata.?annotations.orValue({}) &&
        oldObject.metadata.?annotations[?'cronjob.kubernetes.io/instantiate'].orValue('') != 'manual')
      reason: Forbidden
      message: >-
        the operator of leasehold may delete only a scheduled Job of a CronJob with leasehold.dev/on-timeout: skip
    - expression: >-
        !variables.deletes || dyn(request.options).?propagationPolicy.orValue('') == 'Background'
      reason: Forbidden
      message: the operator of leasehold may delete a Job only with propagationPolicy Background
    - expression: >-
        variables.deletes || [dyn(oldObject.metadata), dyn(object.metadata)].all(fields, fields.all(key,
        key == 'managedFields' || dyn(oldObject.metadata)[?key] == dyn(object.metadata)[?key]))
      reason: Forbidden
      message: >-
        the operator of leasehold may not change this field in the metadata of a Job. A mutating webhook or policy has probably added this change: give it the matchCondition "request.userInfo.username != 'system:serviceaccount:leasehold:leasehold-operator'"
    - expression: >-
        variables.deletes || [dyn(oldObject.status), dyn(object.status)].all(fields, fields.all(key,
        key == 'conditions' || dyn(oldObject.status)[?key] == dyn(object.status)[?key]))
      reason: Forbidden
      message: >-
        the operator of leasehold may not change this field in the status of a Job. A mutating webhook or policy has probably added this change: give it the matchCondition "request.userInfo.username != 'system:serviceaccount:leasehold:leasehold-operator'"
    - expression: >-
        variables.deletes || (size(variables.after) == size(variables.before) + 1 &&
        [variables.after[size(variables.before)]].all(added, variables.after == variables.before + [added] && added.status == 'True' &&
        added.type + ' ' + added.?reason.orValue('') in ['leasehold.dev/LockAcquired LockAcquired', 'FailureTarget LockWaitTimeout']))
      reason: Forbidden
      message: >-
        the operator of leasehold may only append one condition to a Job: leasehold.dev/LockAcquired, or FailureTarget with the reason LockWaitTimeout
---
# Limits the operator's permissions on Jobs. RBAC alone would let it delete any Job, or mark it as complete.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: 'leasehold-operator-jobs'
  labels:
    app.kubernetes.io/name: 'leasehold'
    app.kubernetes.io/instance: 'leasehold'
    app.kubernetes.io/version: '0.13.0'
    app.kubernetes.io/component: operator
spec:
  policyName: 'leasehold-operator-jobs'
  validationActions: [Deny]
