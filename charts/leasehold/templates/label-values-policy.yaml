{{- define "leasehold.labelValuesPolicy" }}
{{- if or (include "leasehold.podLockPolicies" .) .Values.guard.enabled }}
{{- $labels := .Files.Get "files/label-values.yaml" | fromYaml }}
{{- range $name, $kinds := $labels }}
---
# A selector spares other objects the evaluation, such as the heartbeats of nodes. It cannot select one of several labels.
{{- $key := print "leasehold.dev/" $name }}
{{- $isUnknown := list (dict "key" $key "operator" "Exists") (dict "key" $key "operator" "NotIn" "values" ($kinds.Lease | default $kinds.Namespace)) }}
{{ include "leasehold.binding" (dict "root" $ "purpose" "Validating" "policy" "-label-values" "suffix" (print "-" $name) "labels" $isUnknown) }}
{{- end }}
---
# Rejects an unknown value of a label, which would have no effect. An update may keep one, so that a leader can renew its Lease.
{{ include "leasehold.policyHead" (list . "ValidatingAdmissionPolicy" "-label-values") }}
spec:
  failurePolicy: Ignore
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - { apiGroups: [''], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [namespaces], scope: '*' }
      - { apiGroups: [coordination.k8s.io], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [leases], scope: '*' }
  variables:
    - name: labels
      expression: object.metadata.?labels.orValue({})
    - name: oldLabels
      expression: >-
        oldObject == null ? {} : oldObject.metadata.?labels.orValue({})
  validations:
    {{- range $name, $kinds := $labels }}
    {{- range $kind, $values := $kinds }}
    {{- $key := printf "'leasehold.dev/%s'" $name }}
    - expression: >-
        request.kind.kind != '{{ $kind }}' || !({{ $key }} in variables.labels) ||
        variables.labels[{{ $key }}] in {{ toJson $values }} || variables.labels[?{{ $key }}] == variables.oldLabels[?{{ $key }}]
      messageExpression: >-
        'the label leasehold.dev/{{ $name }} has the unknown value ' + strings.quote(variables.labels[{{ $key }}]) +
        ': use {{ initial $values | join ", " }} or {{ last $values }}'
    {{- end }}
    {{- end }}
{{- end }}
{{- end }}
{{- include "leasehold.renderPolicies" (list . "leasehold.labelValuesPolicy") }}
