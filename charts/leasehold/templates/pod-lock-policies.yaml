{{- define "leasehold.lockingPodPolicies" }}
{{- /* A policy that fails closed selects Pods by our label, so that an error in it cannot block other Pods. */}}
{{- if include "leasehold.addsGate" . }}
---
# Adds the scheduling gate to a new Pod that requests a lock.
{{ include "leasehold.podPolicy" (list . "Mutating" "-pod-lock-gate") }}
spec:
  failurePolicy: Fail
  reinvocationPolicy: IfNeeded
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchExpressions: [{ key: leasehold.dev/lock, operator: Exists }]
    resourceRules:
      - { apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods], scope: '*' }
  matchConditions:
    - name: has-no-gate
      expression: >-
        !object.spec.?schedulingGates.orValue([]).exists(gate, gate.name == 'leasehold.dev/lock')
    # The API server would reject such a Pod for its gate, without naming a fix. The request policy names it.
    - name: has-no-node
      expression: object.spec.?nodeName.orValue('') == ''
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          has(object.spec.schedulingGates)
          ? [JSONPatch{op: 'add', path: '/spec/schedulingGates/-', value: {'name': 'leasehold.dev/lock'}}]
          : [JSONPatch{op: 'add', path: '/spec/schedulingGates', value: [{'name': 'leasehold.dev/lock'}]}]
---
# A second `apply` of a Pod adds the gate that the operator has removed, which the API server rejects. This drops it again.
{{ include "leasehold.podPolicy" (list . "Mutating" "-pod-lock-reapply") }}
spec:
  failurePolicy: Ignore
  reinvocationPolicy: Never
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchExpressions: [{ key: leasehold.dev/lock, operator: Exists }]
    resourceRules:
      - { apiGroups: [''], apiVersions: [v1], operations: [UPDATE], resources: [pods], scope: '*' }
  matchConditions:
    - name: adds-gate
      expression: >-
        object.spec.?schedulingGates.orValue([]).exists(gate, gate.name == 'leasehold.dev/lock') &&
        !oldObject.spec.?schedulingGates.orValue([]).exists(gate, gate.name == 'leasehold.dev/lock')
    - name: was-granted-this-lock
      expression: >-
        'leasehold.dev/fence' in oldObject.metadata.?annotations.orValue({}) &&
        object.metadata.?labels[?'leasehold.dev/lock'] == oldObject.metadata.?labels[?'leasehold.dev/lock'] &&
        object.metadata.?annotations[?'leasehold.dev/lock-namespace'] == oldObject.metadata.?annotations[?'leasehold.dev/lock-namespace']
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          [JSONPatch{op: 'remove', path: '/spec/schedulingGates/' +
          string(object.spec.schedulingGates.map(gate, string(gate.name)).indexOf('leasehold.dev/lock'))}]
{{- end }}
{{- if include "leasehold.podLockPolicies" . }}
---
# Rejects a new Pod that has the gate, but names no lock.
{{ include "leasehold.podPolicy" (list . "Validating" "-pod-lock-name") }}
spec:
  failurePolicy: Ignore
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchExpressions:
        {{- include "leasehold.otherPods" "leasehold.dev/lock" | trim | nindent 8 }}
    resourceRules:
      - { apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods], scope: '*' }
  validations:
    - expression: >-
        !object.spec.?schedulingGates.orValue([]).exists(gate, gate.name == 'leasehold.dev/lock')
      message: >-
        the Pod has the scheduling gate leasehold.dev/lock, but no label leasehold.dev/lock: add the label, or remove the gate
---
# Rejects a new Pod that would run without its lock, or would never start.
{{ include "leasehold.podPolicy" (list . "Validating" "-pod-lock-request") }}
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchExpressions: [{ key: leasehold.dev/lock, operator: Exists }]
    resourceRules:
      - { apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods], scope: '*' }
  variables:
    - name: annotations
      expression: object.metadata.?annotations.orValue({})
    - name: spec
      expression: dyn(object.spec)
    - name: lockNamespace
      expression: variables.annotations[?'leasehold.dev/lock-namespace'].orValue(request.namespace)
    - name: account
      expression: object.spec.?serviceAccountName.orValue('default')
  validations:
    {{- include "leasehold.gateValidations" . | nindent 4 }}
    - expression: object.metadata.?labels[?'leasehold.dev/lock'].orValue('absent') != ''
      message: >-
        the label leasehold.dev/lock is empty: set it to a lock's name
    {{- /* The API server uses `message` if the value is too long to quote. */}}
    {{- range .Files.Get "files/pod-lock-options.yaml" | fromYamlArray }}
    - expression: >-
        {{ include "leasehold.optionIsValid" . }}
      messageExpression: >-
        {{ include "leasehold.optionMessage" . }}
      message: >-
        the annotation {{ .key }} is invalid: {{ .fix }}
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
# Rejects updates after which a Pod would run without the lock that its label names.
{{ include "leasehold.podPolicy" (list . "Validating" "-pod-lock-label") }}
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchExpressions: [{ key: leasehold.dev/lock, operator: Exists }]
    resourceRules:
      - { apiGroups: [''], apiVersions: [v1], operations: [UPDATE], resources: [pods], scope: '*' }
  validations:
    {{- include "leasehold.lateLabelValidation" . | nindent 4 }}
    # The operator may have queued the Pod already. The Pod would then hold or block a lock that it no longer names.
    - expression: >-
        !object.spec.?schedulingGates.orValue([]).exists(gate, gate.name == 'leasehold.dev/lock') || (
        object.metadata.?annotations[?'leasehold.dev/lock-namespace'].orValue('') == oldObject.metadata.?annotations[?'leasehold.dev/lock-namespace'].orValue('') &&
        [oldObject.metadata.?labels[?'leasehold.dev/lock'].orValue('')].all(before,
        before == '' || object.metadata.?labels[?'leasehold.dev/lock'].orValue(before) == before))
      message: >-
        the lock and the lock namespace of a waiting Pod cannot be changed: change the Pod template, and replace the Pod
    # The operator of another release has an unknown name, but every operator writes a new fencing token as it removes the gate.
    - expression: >-
        !oldObject.spec.?schedulingGates.orValue([]).exists(gate, gate.name == 'leasehold.dev/lock') ||
        object.spec.?schedulingGates.orValue([]).exists(gate, gate.name == 'leasehold.dev/lock') ||
        !('leasehold.dev/lock' in object.metadata.?labels.orValue({})) ||
        request.userInfo.username == '{{ include "leasehold.operatorUser" . }}' ||
        (!(object.metadata.?annotations[?'leasehold.dev/fence'].orValue('') in ['', string(oldObject.metadata.?annotations[?'leasehold.dev/fence'].orValue(''))]) &&
        authorizer.group('coordination.k8s.io').resource('leases').namespace(request.namespace).check('update').allowed())
      reason: Forbidden
      messageExpression: >-
        'only the operator of leasehold removes the scheduling gate leasehold.dev/lock, when the Pod holds its lock. ' +
        'To run the Pod without the lock, remove its label too: kubectl patch pod ' + request.name + ' -n ' + request.namespace + " -p '" +
        '{"metadata":{"labels":{"leasehold.dev/lock":null}},"spec":{"schedulingGates":[{"name":"leasehold.dev/lock","$patch":"delete"}]}}' + "'"
{{- if .Values.operator.namespaces }}
---
# Requires the gate in all other namespaces too. A release that watches them adds or requires the same gate.
{{ include "leasehold.podPolicy" (list . "Elsewhere" "-pod-lock-elsewhere") }}
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchExpressions: [{ key: leasehold.dev/lock, operator: Exists }]
    resourceRules:
      - { apiGroups: [''], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [pods], scope: '*' }
  variables:
    - name: spec
      expression: dyn(object.spec)
  validations:
    {{- include "leasehold.gateValidations" . | nindent 4 }}
    {{- include "leasehold.lateLabelValidation" . | nindent 4 }}
{{- end }}
{{- end }}
{{- end }}
{{- include "leasehold.renderPolicies" (list . "leasehold.lockingPodPolicies") }}
