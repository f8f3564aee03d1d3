{{/* Whether the chart installs the admission policies of Pod locks. */}}
{{- define "leasehold.podLockPolicies" -}}
{{- with .Values.operator -}}
{{- if and .enabled .podLocks (ne (toString (.podLockPolicies).enabled) "false") }}yes{{ end -}}
{{- end -}}
{{- end -}}

{{/* Whether one of these policies adds the scheduling gate. */}}
{{- define "leasehold.addsGate" -}}
{{- $mutating := (.Values.operator.podLockPolicies).mutating -}}
{{- if kindIs "invalid" $mutating -}}
{{- $mutating = .Capabilities.APIVersions.Has "admissionregistration.k8s.io/v1/MutatingAdmissionPolicy" -}}
{{- end -}}
{{- if and $mutating (include "leasehold.podLockPolicies" .) }}yes{{ end -}}
{{- end -}}

{{/*
The binding of an admission policy to the watched namespaces, and then the policy up to its `spec`. It takes a list of the
root, "Validating" or "Mutating", and the suffix of the name.
*/}}
{{- define "leasehold.podPolicy" -}}
{{- $root := first . -}}
{{- $type := index . 1 -}}
{{- $name := include "leasehold.uniqueName" (list $root (last .)) -}}
apiVersion: admissionregistration.k8s.io/v1
kind: {{ $type }}AdmissionPolicyBinding
metadata:
  name: {{ $name | quote }}
  labels:
    {{- include "leasehold.operatorLabels" $root | nindent 4 }}
spec:
  policyName: {{ $name | quote }}
  {{- if eq $type "Validating" }}
  validationActions: [Deny]
  {{- end }}
  {{- with $root.Values.operator.namespaces }}
  matchResources:
    namespaceSelector:
      matchExpressions:
        - key: kubernetes.io/metadata.name
          operator: In
          values: {{ toJson . }}
  {{- end }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: {{ $type }}AdmissionPolicy
metadata:
  name: {{ $name | quote }}
  labels:
    {{- include "leasehold.operatorLabels" $root | nindent 4 }}
{{- end -}}

{{/*
A validation that rejects an invalid annotation, in the same words as the operator. It takes a list of the annotation's name
without its prefix, a CEL condition on `value`, and the fix. The API server uses `message` if the value is too long to quote.
*/}}
{{- define "leasehold.podLockOption" -}}
{{- $key := printf "leasehold.dev/%s" (first .) -}}
- expression: >-
    variables.annotations[?'{{ $key }}'].optMap(value, {{ index . 1 }}).orValue(true)
  messageExpression: >-
    'the annotation {{ $key }} is ' + strings.quote(variables.annotations['{{ $key }}']) + ': {{ last . }}'
  message: 'the annotation {{ $key }} is invalid: {{ last . }}'
{{- end -}}
