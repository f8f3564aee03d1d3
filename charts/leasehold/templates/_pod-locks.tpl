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

{{/* `leasehold.boundPolicy` for the watched namespaces. */}}
{{- define "leasehold.podPolicy" -}}
{{- include "leasehold.boundPolicy" (append . (first .).Values.operator.namespaces) -}}
{{- end -}}

{{/*
The binding of an admission policy, and then the policy up to its `spec`. It takes a list of the root, a purpose, the suffix
of the name, and the namespaces, which are empty for all. The purpose is "Mutating", "Validating", "Warning", or "Unwatched",
which warns in the other namespaces.

A mutating policy and its binding must state all defaults of `matchConstraints` and `matchResources`. Otherwise Argo CD
reports them as OutOfSync with server-side apply.
*/}}
{{- define "leasehold.boundPolicy" -}}
{{- $root := first . -}}
{{- $purpose := index . 1 -}}
{{- $type := ternary "Mutating" "Validating" (eq $purpose "Mutating") -}}
{{- $name := include "leasehold.uniqueName" (list $root (index . 2)) -}}
apiVersion: admissionregistration.k8s.io/v1
kind: {{ $type }}AdmissionPolicyBinding
metadata:
  name: {{ $name | quote }}
  {{- include "leasehold.annotations" (list $root nil) }}
  labels:
    {{- include "leasehold.operatorLabels" $root | nindent 4 }}
spec:
  policyName: {{ $name | quote }}
  {{- if eq $type "Validating" }}
  validationActions: [{{ ternary "Deny" "Warn" (eq $purpose "Validating") }}]
  {{- end }}
  {{- with last . }}
  matchResources:
    matchPolicy: Equivalent
    objectSelector: {}
    namespaceSelector:
      matchExpressions:
        - key: kubernetes.io/metadata.name
          operator: {{ ternary "NotIn" "In" (eq $purpose "Unwatched") }}
          values: {{ toJson . }}
        {{- if eq $purpose "Unwatched" }}
        - { key: leasehold.dev/watched, operator: NotIn, values: ['true'] }
        {{- end }}
  {{- end }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: {{ $type }}AdmissionPolicy
metadata:
  name: {{ $name | quote }}
  {{- include "leasehold.annotations" (list $root nil) }}
  labels:
    {{- include "leasehold.operatorLabels" $root | nindent 4 }}
{{- end -}}

{{/* CEL for a rule of files/pod-lock-options.yaml: whether the annotation is absent or valid. */}}
{{- define "leasehold.optionIsValid" -}}
variables.annotations[?'{{ .key }}'].optMap(value, {{ .valid }}).orValue(true)
{{- end -}}

{{/* CEL for the message of that rule. */}}
{{- define "leasehold.optionMessage" -}}
'the annotation {{ .key }} is ' + strings.quote(variables.annotations['{{ .key }}']) + ": {{ .fix }}"
{{- end -}}

{{- define "leasehold.operatorUser" -}}
system:serviceaccount:{{ include "leasehold.namespace" . }}:{{ include "leasehold.operatorAccount" . }}
{{- end -}}

{{/* Explains the rejection of a change that the operator never sends itself. */}}
{{- define "leasehold.mutationHint" -}}
A mutating webhook or policy has probably added this change: give it the matchCondition "request.userInfo.username != '{{ include "leasehold.operatorUser" . }}'"
{{- end -}}

{{/* CEL for a message that the path of the Pod's spec completes. */}}
{{- define "leasehold.nodeNameMessage" -}}
"a Pod with nodeName cannot wait for a lock: remove it, and set 'nodeSelector: { kubernetes.io/hostname: " + strings.quote(variables.spec.nodeName) + " }' in "
{{- end -}}
