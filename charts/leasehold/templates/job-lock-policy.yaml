{{- define "leasehold.jobLockPolicy" }}
{{- if include "leasehold.podLockPolicies" . }}
{{- $keys := list }}
{{- range .Files.Get "files/pod-lock-options.yaml" | fromYamlArray }}{{ $keys = append $keys .key | uniq }}{{ end }}
# Rejects a manifest whose annotations for Jobs cannot work.
{{ include "leasehold.boundManifestPolicy" (dict "root" . "purpose" "Validating" "policy" "-job-lock-request" "namespaces" .Values.operator.namespaces "label" "leasehold.dev/lock") }}
spec:
  {{- include "leasehold.manifestPolicy" . | nindent 2 }}
    {{- include "leasehold.requestVariables" . | nindent 4 }}
    {{- include "leasehold.jobVariables" . | nindent 4 }}
    - name: oldSpec
      expression: >-
        variables.kind == 'CronJob' ? dyn(oldObject).spec.jobTemplate.spec : dyn(oldObject).spec
    # An existing object with a mistake can still be suspended, scaled down and deleted.
    - name: keepsRequest
      expression: >-
        request.operation == 'UPDATE' && 'leasehold.dev/lock' in variables.oldSpec.template.?metadata.?labels.orValue({}) &&
        {{ toJson $keys }}.all(key,
        variables.oldSpec.template.?metadata.?annotations[?key] == variables.annotations[?key]) &&
        variables.parallelism <= [1, int(variables.oldSpec.?parallelism.orValue(1))].max() &&
        variables.jobSpec.?managedBy == variables.oldSpec.?managedBy
    - name: isExempt
      expression: >-
        !variables.hasLabel || !['scope', 'max-wait', 'on-timeout'].exists(name, 'leasehold.dev/' + name in variables.annotations) ||
        variables.keepsRequest
  validations:
    - expression: variables.isExempt || variables.invalid == ''
      messageExpression: string(variables.invalid)
      message: an annotation of leasehold is too long to be valid
    - expression: variables.isExempt || variables.jobMistake == ''
      messageExpression: string(variables.jobMistake)
{{- end }}
{{- end }}
{{- include "leasehold.renderPolicies" (list . "leasehold.jobLockPolicy") }}
