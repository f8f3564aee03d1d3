{{- define "leasehold.workloadLabelsPolicy" }}
{{- if include "leasehold.podLockPolicies" . }}
# Rejects a workload, in any namespace, that asks for a lock or a sidecar in a way that has no effect. `leasehold doctor` has the
# same words. An update may keep an older mistake, so that the workload can still be scaled, suspended and deleted.
{{ include "leasehold.boundManifestPolicy" (dict "root" . "purpose" "Validating" "policy" "-workload-labels" "label" "leasehold.dev/sidecar" "otherPods" true) }}
spec:
  {{- include "leasehold.manifestPolicy" . | nindent 2 }}
    - name: old
      expression: >-
        request.operation == 'UPDATE' ? dyn(oldObject) : dyn({})
    # If the old template had the label, the other keys were no mistake.
    - name: hadLabel
      expression: >-
        variables.old.?spec.?template.?metadata.?labels[?'leasehold.dev/lock'].hasValue() ||
        variables.old.?spec.?jobTemplate.?spec.?template.?metadata.?labels[?'leasehold.dev/lock'].hasValue()
    {{- /* The template comes first, because a Job inherits its labels. */}}
    {{- $paths := list "spec.jobTemplate.spec.template.metadata" "spec.template.metadata" "spec.jobTemplate.metadata" "metadata" }}
    - name: misplaced
      expression: >-
        variables.hasLabel ? [] : (
        {{- range $path := $paths }}
        {{- range list "labels" "annotations" }}
        dyn(object).?{{ replace "." ".?" $path }}.?{{ . }}.orValue({}).map(key,
        variables.hadLabel || !variables.old.?{{ replace "." ".?" $path }}.?{{ . }}[?key].hasValue(),
        {'path': '{{ $path }}.{{ . }}', 'key': string(key), 'value': string(dyn(object).{{ $path }}.{{ . }}[key])}) +
        {{- end }}
        {{- end }}
        []).filter(one, one.key.lowerAscii().matches('{{ include "leasehold.lockKey" . }}'))
  validations:
    - expression: size(variables.misplaced) == 0
      messageExpression: >-
        variables.misplaced[0].key + ' in ' + variables.misplaced[0].path + " has no effect: remove it, and set 'leasehold.dev/lock: " +
        strings.quote(variables.misplaced[0].value) + "' in " + variables.path + 'metadata.labels'
      message: the Pods would run without their lock, because leasehold.dev/lock is not a label of the Pod template
    {{- range $paths }}
    {{- $label := printf "?%s.?labels[?'leasehold.dev/sidecar']" (replace "." ".?" .) }}
    - expression: >-
        dyn(object).{{ $label }}.orValue('true') in ['true', 'false'] ||
        dyn(object).{{ $label }} == variables.old.{{ $label }}
      messageExpression: >-
        'the label leasehold.dev/sidecar in {{ . }}.labels has the unknown value ' +
        strings.quote(dyn(object).{{ . }}.labels['leasehold.dev/sidecar']) + ': use "true" or "false"'
    {{- end }}
{{- end }}
{{- end }}
{{- include "leasehold.renderPolicies" (list . "leasehold.workloadLabelsPolicy") }}
