{{- /* What both policies have in common: the operator may touch only a Job with max-wait that has not begun. */}}
{{- define "leasehold.waitingJobRules" -}}
matchConditions:
  - name: is-operator
    expression: >-
      request.userInfo.username == '{{ include "leasehold.operatorUser" . }}'
variables:
  - name: options
    expression: oldObject.spec.template.?metadata.?annotations.orValue({})
  - name: before
    expression: dyn(oldObject).?status.?conditions.orValue([])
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
{{- end }}

{{- define "leasehold.operatorJobPolicy" }}
{{- if and (or (include "leasehold.podLockPolicies" .) (include "leasehold.limitsWrites" .)) (include "leasehold.jobLocks" .) }}
# Limits the operator's permission to patch the status of Jobs. RBAC alone would let it mark any Job as complete.
{{ include "leasehold.podPolicy" (list . "Validating" "-operator-jobs") }}
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - { apiGroups: [batch], apiVersions: [v1], operations: [UPDATE], resources: [jobs/status], scope: '*' }
  {{- include "leasehold.waitingJobRules" . | nindent 2 }}
    {{- /* A write to the status can also change the metadata, but not the spec. */}}
    {{- range $field, $free := dict "metadata" "managedFields" "status" "conditions" }}
    - expression: >-
        [dyn(oldObject.{{ $field }}), dyn(object.{{ $field }})].all(fields, fields.all(key,
        key == '{{ $free }}' || dyn(oldObject.{{ $field }})[?key] == dyn(object.{{ $field }})[?key]))
      reason: Forbidden
      message: >-
        the operator of leasehold may not change this field in the {{ $field }} of a Job. {{ include "leasehold.mutationHint" $ }}
    {{- end }}
    - expression: >-
        [dyn(object).?status.?conditions.orValue([])].all(after, size(after) == size(variables.before) + 1 &&
        [after[size(variables.before)]].all(added, after == variables.before + [added] && added.status == 'True' &&
        added.type + ' ' + added.?reason.orValue('') in ['leasehold.dev/LockAcquired LockAcquired', 'FailureTarget LockWaitTimeout']))
      reason: Forbidden
      message: >-
        the operator of leasehold may only append one condition to a Job: leasehold.dev/LockAcquired, or FailureTarget with the reason LockWaitTimeout
---
# Limits the operator's permission to delete Jobs. RBAC alone would let it delete any Job.
{{ include "leasehold.podPolicy" (list . "Deletion" "-operator-job-deletion") }}
spec:
  # All deletions of Jobs pass through this policy, and must not depend on it. An error therefore admits a deletion, so
  # no expression may fail, or loop over anything that the operator can enlarge.
  failurePolicy: Ignore
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - { apiGroups: [batch], apiVersions: [v1], operations: [DELETE], resources: [jobs], scope: '*' }
  {{- include "leasehold.waitingJobRules" . | nindent 2 }}
    - expression: >-
        variables.options[?'leasehold.dev/on-timeout'].orValue('') == 'skip' &&
        oldObject.metadata.?ownerReferences.orValue([]).exists(owner,
        owner.?controller.orValue(false) && owner.apiVersion == 'batch/v1' && owner.kind == 'CronJob') &&
        'batch.kubernetes.io/cronjob-scheduled-timestamp' in oldObject.metadata.?annotations.orValue({}) &&
        oldObject.metadata.?annotations[?'cronjob.kubernetes.io/instantiate'].orValue('') != 'manual'
      reason: Forbidden
      message: >-
        the operator of leasehold may delete only a scheduled Job of a CronJob with leasehold.dev/on-timeout: skip
    - expression: >-
        dyn(request.options).?propagationPolicy.orValue('') == 'Background'
      reason: Forbidden
      message: the operator of leasehold may delete a Job only with propagationPolicy Background
{{- end }}
{{- end }}
{{- include "leasehold.renderPolicies" (list . "leasehold.operatorJobPolicy") }}
