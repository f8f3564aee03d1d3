{{- define "leasehold.operatorLeasePolicy" }}
{{- if include "leasehold.limitsWrites" . }}
{{- /* The Role for the operator's election covers all Leases of its own namespace, even if it does not watch it. */}}
{{- $namespaces := .Values.operator.namespaces }}
{{- if $namespaces }}{{ $namespaces = append $namespaces (include "leasehold.namespace" .) | uniq }}{{ end }}
# Limits the operator's permissions on Leases. RBAC alone would let it change those of the control plane and the nodes.
{{ include "leasehold.boundPolicy" (list . "Deletion" "-operator-leases" $namespaces) }}
spec:
  # The heartbeats of nodes pass through this policy, and must not depend on it. An error therefore admits a write, so
  # no expression may fail, or loop over anything that the operator can enlarge.
  failurePolicy: Ignore
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    # Skips leasehold's locks, sessions and states. An update that adds the label is not skipped.
    objectSelector:
      matchExpressions: [{ key: leasehold.dev/role, operator: DoesNotExist }]
    resourceRules:
      - apiGroups: [coordination.k8s.io]
        apiVersions: [v1]
        operations: [CREATE, UPDATE, DELETE]
        resources: [leases]
        scope: '*'
  matchConditions:
    - name: is-operator
      expression: >-
        request.userInfo.username == '{{ include "leasehold.operatorUser" . }}'
  variables:
    - name: labels
      expression: >-
        oldObject == null ? {} : oldObject.metadata.?labels.orValue({})
    - name: annotations
      expression: >-
        oldObject == null ? {} : oldObject.metadata.?annotations.orValue({})
    # A lock that has lost its label is still a lock. Its Lease has entries, and never expires.
    - name: isLock
      expression: >-
        oldObject != null && oldObject.?spec.?leaseDurationSeconds.orValue(0) == 2147483647 &&
        variables.annotations.exists(key, key.startsWith('holder.leasehold.dev/') || key.startsWith('queue.leasehold.dev/'))
    - name: isOwn
      expression: >-
        request.?name.orValue('') == 'leasehold-operator' || 'leasehold.dev/role' in variables.labels || variables.isLock
    # The label of the Lease overrides that of its namespace.
    - name: choices
      expression: >-
        [variables.labels[?'leasehold.dev/reclaim'].orValue(''),
        dyn(namespaceObject).?metadata.?labels[?'leasehold.dev/reclaim'].orValue('')]
        .filter(choice, choice in ['enabled', 'disabled'])
    # A heartbeat has no leaseTransitions. A leader of leasehold names its Pod, and needs no label.
    - name: isReclaimable
      expression: >-
        oldObject != null && oldObject.?spec.?leaseTransitions.hasValue() &&
        (size(variables.choices) > 0 ? variables.choices[0] == 'enabled' : 'leasehold.dev/leader-pod' in variables.annotations)
  {{- /* Clients take a message with "the operator of leasehold may" for a rejected Pod, and suggest the wrong remedy. */}}
  validations:
    - expression: variables.isOwn || variables.isReclaimable
      reason: Forbidden
      message: >-
        leasehold's operator may write only leasehold's Leases, and elections with the label leasehold.dev/reclaim=enabled.
        If another program uses the operator's ServiceAccount, give that program its own account, or set operator.limitWrites=false
    # A release must add nothing that would keep the Lease writable after its owner has opted out.
    - expression: >-
        variables.isOwn || !variables.isReclaimable || (object != null &&
        object.?spec.?holderIdentity.orValue('') == '' && object.?spec.?leaseDurationSeconds.orValue(0) == 1 &&
        ['leasehold.dev/role', 'leasehold.dev/reclaim'].all(key, object.metadata.?labels[?key] == variables.labels[?key]) &&
        (!object.metadata.?annotations[?'leasehold.dev/leader-pod'].hasValue() || 'leasehold.dev/leader-pod' in variables.annotations))
      reason: Forbidden
      message: >-
        leasehold's operator may only release this election.
        If another program uses the operator's ServiceAccount, give that program its own account, or set operator.limitWrites=false
{{- end }}
{{- end }}
{{- include "leasehold.renderPolicies" (list . "leasehold.operatorLeasePolicy") }}
