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
JSON with the cluster's list of validating bindings. `{}` with `helm template` and Argo CD. A forbidden lookup fails the
command, and Helm's error shows only the names of templates. So the name of the next template is the remedy.
*/}}
{{- define "leasehold.installedBindings" -}}
{{- include "Pod locks need cluster-wide rights: without them, set operator.podLockPolicies.enabled=false,operator.jobLocks=false" . -}}
{{- end -}}

{{- define "Pod locks need cluster-wide rights: without them, set operator.podLockPolicies.enabled=false,operator.jobLocks=false" -}}
{{- $bindings := dict -}}
{{- if semverCompare ">=1.30-0" .Capabilities.KubeVersion.Version -}}
{{- $bindings = lookup "admissionregistration.k8s.io/v1" "ValidatingAdmissionPolicyBinding" "" "" -}}
{{- end -}}
{{- toJson $bindings -}}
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

{{/* The validations that a new Pod with the label must pass in any namespace. They need the variable `spec`. */}}
{{- define "leasehold.gateValidations" -}}
- expression: request.operation != 'CREATE' || object.spec.?nodeName.orValue('') == ''
  messageExpression: >-
    {{ include "leasehold.nodeNameMessage" . }} + 'spec'
- expression: >-
    request.operation != 'CREATE' || object.spec.?schedulingGates.orValue([]).exists(gate, gate.name == 'leasehold.dev/lock')
  message: >-
    the Pod has the label leasehold.dev/lock but no scheduling gate, so it would run without the lock:
    add "schedulingGates: [{ name: leasehold.dev/lock }]" to the Pod's spec
{{- end -}}

{{/* The validation that an update of a Pod with the label must pass in any namespace. */}}
{{- define "leasehold.lateLabelValidation" -}}
- expression: >-
    request.operation != 'UPDATE' || 'leasehold.dev/lock' in oldObject.metadata.?labels.orValue({}) ||
    object.spec.?schedulingGates.orValue([]).exists(gate, gate.name == 'leasehold.dev/lock')
  message: >-
    the label leasehold.dev/lock cannot be added to an existing Pod, which would run without the lock:
    add the label to the Pod template, and replace the Pod
{{- end -}}
