{{/*
Whether only the operator uses its ServiceAccount, as far as the values show. A policy cannot distinguish the programs
that share an account.
*/}}
{{- define "leasehold.operatorOwnsAccount" -}}
{{- $namespace := include "leasehold.namespace" . -}}
{{- $others := list "default" -}}
{{- range include "leasehold.lockServers" . | fromYamlArray -}}
{{- if eq .namespace $namespace }}{{ $others = append $others ((.serviceAccount).name | default .fullname) }}{{ end -}}
{{- end -}}
{{- range .Values.rbac.applications -}}
{{- if eq .namespace $namespace }}{{ $others = concat $others .serviceAccounts }}{{ end -}}
{{- end -}}
{{- $isCreated := ne (toString (.Values.operator.serviceAccount).create) "false" -}}
{{- $isShared := or (has (include "leasehold.operatorAccount" .) $others) .Values.operator.extraContainers -}}
{{- if and $isCreated (not $isShared) }}yes{{ end -}}
{{- end -}}

{{/*
Whether admission policies limit all of the operator's writes. Not every installer may create policies, so the default
is on only if the chart creates some anyway.
*/}}
{{- define "leasehold.limitsWrites" -}}
{{- $isOn := .Values.operator.limitWrites -}}
{{- if kindIs "invalid" $isOn -}}
{{- $isOn = and (include "leasehold.podLockPolicies" .) (include "leasehold.operatorOwnsAccount" .) -}}
{{- end -}}
{{- if and $isOn .Values.operator.enabled }}yes{{ end -}}
{{- end -}}

{{/* Whether the operator runs with a flag, from a value or from `extraArgs`. It takes a list of the root and the flag. */}}
{{- define "leasehold.operatorHasFlag" -}}
{{- $args := include "leasehold.operatorArgs" (first .) | fromJsonArray -}}
{{- if has (last .) (concat $args ((first .).Values.operator.extraArgs | default list)) }}yes{{ end -}}
{{- end -}}
