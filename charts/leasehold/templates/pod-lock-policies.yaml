{{- if include "leasehold.addsGate" . }}
---
# Adds the scheduling gate to a new Pod that requests a lock.
{{ include "leasehold.podPolicy" (list . "Mutating" "-pod-lock-gate") }}
spec:
  failurePolicy: Fail
  reinvocationPolicy: IfNeeded
  matchConstraints:
    objectSelector:
      matchExpressions: [{ key: leasehold.dev/lock, operator: Exists }]
    resourceRules:
      - { apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods] }
  matchConditions:
    - name: has-no-gate
      expression: >-
        !object.spec.?schedulingGates.orValue([]).exists(gate, gate.name == 'leasehold.dev/lock')
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          has(object.spec.schedulingGates)
          ? [JSONPatch{op: 'add', path: '/spec/schedulingGates/-', value: {'name': 'leasehold.dev/lock'}}]
          : [JSONPatch{op: 'add', path: '/spec/schedulingGates', value: [{'name': 'leasehold.dev/lock'}]}]
{{- end }}
{{- if include "leasehold.podLockPolicies" . }}
---
# Rejects a new Pod that would run without its lock, or would never start.
{{ include "leasehold.podPolicy" (list . "Validating" "-pod-lock-request") }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - { apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods] }
  matchConditions:
    - name: has-label-or-gate
      expression: >-
        'leasehold.dev/lock' in object.metadata.?labels.orValue({}) ||
        object.spec.?schedulingGates.orValue([]).exists(gate, gate.name == 'leasehold.dev/lock')
  variables:
    - name: annotations
      expression: object.metadata.?annotations.orValue({})
    - name: lockNamespace
      expression: variables.annotations[?'leasehold.dev/lock-namespace'].orValue(request.namespace)
    - name: account
      expression: object.spec.?serviceAccountName.orValue('default')
  validations:
    - expression: >-
        object.spec.?schedulingGates.orValue([]).exists(gate, gate.name == 'leasehold.dev/lock')
      message: >-
        the Pod has the label leasehold.dev/lock but no scheduling gate, so it would run without the lock:
        add "schedulingGates: [{ name: leasehold.dev/lock }]" to the Pod's spec
    - expression: >-
        'leasehold.dev/lock' in object.metadata.?labels.orValue({})
      message: >-
        the Pod has the scheduling gate leasehold.dev/lock, but no label leasehold.dev/lock: add the label, or remove the gate
    {{- /* The next rules must accept the same values as `parseRequest` in src/protocol/pod-lock/request.ts. */}}
    - expression: object.metadata.?labels[?'leasehold.dev/lock'].orValue('absent') != ''
      message: >-
        the label leasehold.dev/lock is empty: set it to a lock's name
    {{- range list
      (list "permits" "value.matches('^([1-9][0-9]{0,5}|1000000)$')" "use a whole number from 1 to 1000000")
      (list "mode" "value in ['read', 'write']" "use read or write")
      (list "mode" "!('leasehold.dev/permits' in variables.annotations)" "remove it, or remove leasehold.dev/permits")
      (list "until" "value in ['ready', 'end']" "use ready or end")
      (list "at-most" "value.matches('^([1-9][0-9]{0,6}s|[1-9][0-9]{0,4}m|[1-9][0-9]{0,2}h)$') && duration(value) <= duration('2147483s')" "use a duration such as 90s, 10m or 2h, up to 596h")
      (list "lock-namespace" "value.matches('^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$')" "use the name of a namespace")
      (list "fence" "false" "remove it, because the operator sets it when the Pod gets the lock")
    }}
    {{- include "leasehold.podLockOption" . | nindent 4 }}
    {{- end }}
    # The operator writes the Leases for the Pod. It must not lend its permissions in another namespace.
    - expression: >-
        variables.lockNamespace == request.namespace ||
        ['create', 'update'].all(verb, authorizer.serviceAccount(request.namespace, variables.account)
        .group('coordination.k8s.io').resource('leases').namespace(variables.lockNamespace).check(verb).allowed())
      reason: Forbidden
      messageExpression: >-
        'ServiceAccount ' + variables.account + ' may not create and update Leases in the lock namespace ' + variables.lockNamespace +
        '. To allow it: kubectl -n ' + variables.lockNamespace + ' create role pod-locks --verb=create,update --resource=leases.coordination.k8s.io' +
        '; kubectl -n ' + variables.lockNamespace + ' create rolebinding pod-locks-' + request.namespace + '-' + variables.account +
        ' --role=pod-locks --serviceaccount=' + request.namespace + ':' + variables.account
---
# Rejects the label on a Pod that exists already. A scheduling gate cannot be added to such a Pod.
{{ include "leasehold.podPolicy" (list . "Validating" "-pod-lock-label") }}
spec:
  failurePolicy: Fail
  matchConstraints:
    objectSelector:
      matchExpressions: [{ key: leasehold.dev/lock, operator: Exists }]
    resourceRules:
      - { apiGroups: [''], apiVersions: [v1], operations: [UPDATE], resources: [pods] }
  validations:
    - expression: >-
        'leasehold.dev/lock' in oldObject.metadata.?labels.orValue({}) ||
        object.spec.?schedulingGates.orValue([]).exists(gate, gate.name == 'leasehold.dev/lock')
      message: >-
        the label leasehold.dev/lock cannot be added to an existing Pod, which would run without the lock:
        add the label to the Pod template, and replace the Pod
    # The operator may have queued the Pod already. The Pod would then hold or block a lock that it no longer names.
    - expression: >-
        !object.spec.?schedulingGates.orValue([]).exists(gate, gate.name == 'leasehold.dev/lock') || (
        object.metadata.?annotations[?'leasehold.dev/lock-namespace'].orValue('') == oldObject.metadata.?annotations[?'leasehold.dev/lock-namespace'].orValue('') &&
        [oldObject.metadata.?labels[?'leasehold.dev/lock'].orValue('')].all(before,
        before == '' || object.metadata.?labels[?'leasehold.dev/lock'].orValue(before) == before))
      message: >-
        the lock and the lock namespace of a waiting Pod cannot be changed: change the Pod template, and replace the Pod
{{- end }}
