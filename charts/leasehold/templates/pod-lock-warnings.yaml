{{- define "leasehold.podLockWarnings" }}
{{- if include "leasehold.podLockPolicies" . }}
{{- $options := list "permits" "mode" "until" "at-most" "lock-namespace" "scope" "max-wait" "on-timeout" }}
{{- $otherNames := list "fence" "leader" "leader-label" "sidecar" "sidecar-port" "sidecar-metrics-port" "sidecar-injected-by" "server" "guard" "reclaim" "watched" }}
{{- $domain := printf "^%s(([._-][a-z]+)?/|[._-](dev[._-][^/]*|lock)$)" (include "leasehold.withTypo" "leasehold") }}
# Warns about mistakes in manifests. `leasehold doctor` has the same rules and words, in src/diagnosis/workloads.
{{ include "leasehold.boundManifestPolicy" (dict "root" . "purpose" "Warning" "policy" "-pod-lock-manifest" "namespaces" .Values.operator.namespaces "label" "leasehold.dev/lock" "otherPods" true) }}
spec:
  {{- include "leasehold.manifestPolicy" . | nindent 2 }}
    {{- include "leasehold.requestVariables" . | nindent 4 }}
    {{- include "leasehold.jobVariables" . | nindent 4 }}
    - name: gates
      expression: variables.spec.?schedulingGates.orValue([]).map(gate, string(gate.name))
    - name: misspeltGates
      expression: variables.gates.filter(name, name != 'leasehold.dev/lock' && name.lowerAscii().matches('{{ $domain }}'))
    # All labels and annotations, without outer copies of those of the template. A Job inherits its template's labels.
    - name: entries
      expression: >-
        {{- range $field := list "labels" "annotations" }}
        variables.{{ . }}.map(key,
        {'path': variables.path + 'metadata.{{ . }}', 'key': string(key), 'value': string(variables.{{ . }}[key])}) +
        {{- range list "metadata" "spec.jobTemplate.metadata" }}
        dyn(object).?{{ replace "." ".?" . }}.?{{ $field }}.orValue({}).map(key,
        !(key in variables.{{ $field }}) || variables.{{ $field }}[key] != dyn(object).{{ . }}.{{ $field }}[key],
        {'path': '{{ . }}.{{ $field }}', 'key': string(key), 'value': string(dyn(object).{{ . }}.{{ $field }}[key])}) +
        {{- end }}
        {{- end }}
        []
    # The entries that resemble ours, with the key that was probably intended.
    - name: candidates
      expression: >-
        variables.entries.map(one, one.key.lowerAscii().matches('{{ $domain }}'),
        {'path': string(one.path), 'key': string(one.key), 'value': string(one.value), 'intended':
        {{- range prepend $options "lock" }}
        one.key.lowerAscii().matches('[/._-]{{ include "leasehold.withTypo" . }}$') ? 'leasehold.dev/{{ . }}' :
        {{- end }}
        ''})
    # Another policy rejects a new object whose Pods would run without the lock.
    - name: keyMessages
      expression: >-
        variables.candidates.map(one, one.intended != '' &&
        (request.operation == 'UPDATE' || variables.hasLabel || !one.key.lowerAscii().matches('{{ include "leasehold.lockKey" . }}')) &&
        (one.intended == 'leasehold.dev/lock' ? variables.labels : variables.annotations)[?one.intended].optMap(value, value != one.value).orValue(true),
        one.key + ' in ' + one.path + " has no effect: remove it, and set '" + one.intended + ': ' + strings.quote(one.value) + "' in " +
        variables.path + (one.intended == 'leasehold.dev/lock' ? 'metadata.labels' : 'metadata.annotations')) +
        variables.candidates.map(one, one.intended == '' && one.key.startsWith('leasehold.dev/') && !(one.key.split('/')[1] in {{ toJson $otherNames }}),
        one.key + ' in ' + one.path + ' is unknown: remove it, or use the label leasehold.dev/lock with the annotations {{ join ", " $options }}')
    - name: until
      expression: >-
        variables.hasLabel && variables.invalid == '' ? string(variables.annotations[?'leasehold.dev/until'].orValue('end')) : ''
    - name: maxHolders
      expression: >-
        variables.annotations[?'leasehold.dev/mode'].orValue('') == 'read' ? 100 :
        [100, int(variables.annotations[?'leasehold.dev/permits'].orValue('1'))].min()
    # The number of a DaemonSet's nodes is unknown when it is created.
    - name: replicas
      expression: >-
        variables.kind == 'DaemonSet' ? [1, int(dyn(object).?status.?desiredNumberScheduled.orValue(0))].max() : int(dyn(object).spec.replicas)
    - name: strategy
      expression: >-
        variables.kind == 'Deployment' ? dyn(object).spec.strategy : dyn(object).spec.updateStrategy
    - name: statedUnavailable
      expression: >-
        [string(variables.strategy.?rollingUpdate.?maxUnavailable.orValue(dyn(1)))].map(value, value.endsWith('%')
        ? (int(value.replace('%', '')) * variables.replicas + (variables.kind == 'DaemonSet' ? 99 : 0)) / 100 : int(value))[0]
    - name: maxUnavailable
      expression: >-
        dyn(object).spec.?podManagementPolicy.orValue('') == 'OrderedReady' ? 1 :
        variables.statedUnavailable == 0 && string(variables.strategy.?rollingUpdate.?maxSurge.orValue(dyn(0))) in ['0', '0%'] ? 1 :
        variables.statedUnavailable
    # How long a replaced run can keep its lock: its grace period, and the handover.
    - name: replacementSeconds
      expression: int(variables.spec.terminationGracePeriodSeconds) + 10
  validations:
    {{- /* A validation has one message, so this reports up to five keys at a time. */}}
    {{- range until 5 }}
    - expression: size(variables.keyMessages) <= {{ . }}
      messageExpression: string(variables.keyMessages[{{ . }}])
      message: 'a label or annotation of leasehold has no effect: run kubectl leasehold doctor'
    {{- end }}
    - expression: size(variables.misspeltGates) == 0
      messageExpression: >-
        'nothing removes the scheduling gate ' + variables.misspeltGates[0] +
        ": remove it, and set 'schedulingGates: [{ name: leasehold.dev/lock }]' in " + variables.path + 'spec'
    # Where a rule skips Pods, another policy rejects them.
    - expression: >-
        variables.candidates.exists(one, one.intended == 'leasehold.dev/lock') ||
        ('leasehold.dev/lock' in variables.gates ? variables.kind == 'Pod' :
        !{{ toJson $options }}.exists(name, 'leasehold.dev/' + name in variables.annotations))
      messageExpression: >-
        "a scheduling gate or annotation of leasehold is set, but the label with the lock name is missing: set 'leasehold.dev/lock: <name>' in " + variables.path + 'metadata.labels'
    - expression: variables.kind == 'Pod' || variables.invalid == ''
      messageExpression: >-
        'no Pod will start, because ' + variables.invalid
      message: 'no Pod will start, because an annotation of leasehold is invalid: run kubectl leasehold doctor'
    # Another policy rejects a new object with such a mistake.
    - expression: request.operation == 'CREATE' || variables.jobMistake == ''
      messageExpression: string(variables.jobMistake)
    - expression: variables.kind == 'Pod' || !variables.hasLabel || !has(variables.spec.nodeName)
      messageExpression: >-
        {{ include "leasehold.nodeNameMessage" . }} + variables.path + 'spec'
    {{- if not (include "leasehold.addsGate" .) }}
    - expression: >-
        variables.kind == 'Pod' || !variables.hasLabel || 'leasehold.dev/lock' in variables.gates || size(variables.misspeltGates) > 0
      messageExpression: >-
        "the Pods need a scheduling gate, and no admission policy adds it: set 'schedulingGates: [{ name: leasehold.dev/lock }]' in " + variables.path + 'spec'
    # The second apply fails before any validating policy runs, so warn at the first. Helm replaces its hooks.
    - expression: >-
        variables.kind != 'Pod' || !('leasehold.dev/lock' in variables.gates) || 'helm.sh/hook' in variables.annotations ||
        !('kubectl.kubernetes.io/last-applied-configuration' in variables.annotations ||
        dyn(object).metadata.?managedFields.orValue([]).exists(one, one.operation == 'Apply'))
      message: >-
        applying this Pod again will fail once it has the lock, because a scheduling gate cannot be added back:
        use a Job, or run the Pod again with kubectl replace --force
    {{- end }}
    # An init container, a postStart hook or a readiness gate also delays readiness.
    - expression: >-
        variables.until != 'ready' || has(variables.spec.readinessGates) ||
        variables.spec.?initContainers.orValue([]).exists(one, one.?restartPolicy.orValue('') != 'Always') ||
        (variables.spec.containers + variables.spec.?initContainers.orValue([])).exists(one,
        has(one.readinessProbe) || has(one.startupProbe) || one.?lifecycle.?postStart.hasValue())
      messageExpression: >-
        "without a probe, leasehold.dev/until: ready releases the lock as soon as the containers start: " +
        "add a probe, for example set 'readinessProbe: { tcpSocket: { port: 8080 } }' in " + variables.path + 'spec.containers[0]'
    # Behind a holder that is terminating, a Job waits 30 s beyond its max-wait.
    - expression: >-
        variables.kind != 'CronJob' || dyn(object).spec.concurrencyPolicy != 'Replace' || !variables.hasMaxWait ||
        variables.until in ['', 'ready'] || variables.maxHolders > 1 ||
        duration(variables.annotations['leasehold.dev/max-wait']).getSeconds() + 30 >= variables.replacementSeconds
      messageExpression: >-
        'with concurrencyPolicy: Replace, the new run can time out while the old run still holds the lock during its grace period, so that neither finishes: ' +
        "set 'leasehold.dev/max-wait: " + string(variables.replacementSeconds) + "s' in " + variables.path + 'metadata.annotations'
    # A rolling update stops a ready Pod only while more than replicas - maxUnavailable are ready, and only holders can be ready.
    - expression: >-
        !(variables.kind in ['Deployment', 'StatefulSet', 'DaemonSet']) || variables.until != 'end' ||
        'leasehold.dev/at-most' in variables.annotations || variables.strategy.type != 'RollingUpdate' ||
        variables.maxHolders > variables.replicas - variables.maxUnavailable
      messageExpression: >-
        'a rolling update will deadlock, because the old Pod keeps the lock until the new Pod is ready, and the new Pod needs the lock to start: ' + (
        variables.kind == 'Deployment' ? "set 'strategy: { rollingUpdate: { maxUnavailable: 100% } }' in spec" :
        variables.kind == 'DaemonSet' ? "set 'rollingUpdate: { maxSurge: 0, maxUnavailable: 100% }' in spec.updateStrategy" :
        "set 'replicas: " + string(variables.maxHolders) + "' in spec, then delete any surplus Pod; or delete old Pods yourself, and set 'updateStrategy: { type: OnDelete, rollingUpdate: null }' in spec")
{{- with .Values.operator.namespaces }}
---
# Warns about the label in other namespaces. It cannot reject, because another release may watch them.
{{ include "leasehold.boundManifestPolicy" (dict "root" $ "purpose" "Unwatched" "policy" "-pod-lock-unwatched" "namespaces" . "label" "leasehold.dev/lock") }}
spec:
  {{- include "leasehold.manifestPolicy" $ | nindent 2 }}
  validations:
    - expression: '!variables.hasLabel'
      messageExpression: >-
        'the Helm release {{ $.Release.Namespace }}/{{ $.Release.Name }} does not watch namespace ' + request.namespace +
        ", so Pods with a lock cannot start there: upgrade it with --reuse-values --set 'operator.namespaces={ {{- join "," . }}," +
        request.namespace + "}'; if another release watches it: kubectl label namespace " + request.namespace + ' leasehold.dev/watched=true'
{{- end }}
{{- end }}
{{- end }}
{{- include "leasehold.renderPolicies" (list . "leasehold.podLockWarnings") }}
