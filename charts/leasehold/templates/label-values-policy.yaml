{{- if or (include "leasehold.podLockPolicies" .) .Values.guard.enabled }}
{{- $policy := include "leasehold.uniqueName" (list . "-label-values") }}
{{- $labels := .Files.Get "files/label-values.yaml" | fromYaml }}
{{- range $name, $kinds := $labels }}
---
# A selector spares other objects the evaluation, such as the heartbeats of nodes. It cannot select one of several labels.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ include "leasehold.uniqueName" (list $ (printf "-label-values-%s" $name)) | quote }}
  {{- include "leasehold.annotations" (list $ nil) }}
  labels:
    {{- include "leasehold.operatorLabels" $ | nindent 4 }}
spec:
  policyName: {{ $policy | quote }}
  validationActions: [Deny]
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchExpressions:
        - { key: leasehold.dev/{{ $name }}, operator: Exists }
        - { key: leasehold.dev/{{ $name }}, operator: NotIn, values: {{ $kinds.Lease | default $kinds.Namespace | toJson }} }
{{- end }}
---
# Rejects an unknown value of a label, which would have no effect. An update may keep one, so that a leader can renew its Lease.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $policy | quote }}
  {{- include "leasehold.annotations" (list . nil) }}
  labels:
    {{- include "leasehold.operatorLabels" . | nindent 4 }}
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
