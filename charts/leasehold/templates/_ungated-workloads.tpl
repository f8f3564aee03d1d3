{{/*
JSON with the namespaces in which a Pod with the label needs no gate in its template, or needs one already. So an upgrade
changes nothing there. As in `lookup`, the empty name stands for all namespaces.
*/}}
{{- define "leasehold.gatedNamespaces" -}}
{{- $namespaces := list -}}
{{- if include "leasehold.addsGate" . }}{{ $namespaces = .Values.operator.namespaces | default (list "") }}{{ end -}}
{{- range (include "leasehold.installedBindings" . | fromJson).items -}}
{{- if regexMatch `-pod-lock-(request|elsewhere)(\.|$)` .metadata.name -}}
{{- $scope := list "" -}}
{{- range dig "spec" "matchResources" "namespaceSelector" "matchExpressions" list . -}}
{{- if and (eq .key "kubernetes.io/metadata.name") (eq .operator "In") }}{{ $scope = .values }}{{ end -}}
{{- end -}}
{{- $namespaces = concat $namespaces $scope -}}
{{- end -}}
{{- end -}}
{{- toJson $namespaces -}}
{{- end -}}

{{/* For a Pod or a workload: whether it stands for Pods that are still to be created from a template. */}}
{{- define "leasehold.createsPods" -}}
{{- $owner := dict -}}
{{- range .metadata.ownerReferences }}{{ if .controller }}{{ $owner = . }}{{ end }}{{ end -}}
{{- $creates := not .metadata.deletionTimestamp -}}
{{- if eq .kind "Pod" -}}
{{- /* The template of a custom controller is unknown, so its Pods show it. One with a token has had the gate. */ -}}
{{- $isBuiltIn := or (has $owner.apiVersion (list "apps/v1" "batch/v1")) (eq (toString $owner.kind) "ReplicationController") -}}
{{- $hasEnded := has (dig "status" "phase" "" .) (list "Succeeded" "Failed") -}}
{{- $creates = and $creates $owner (not $isBuiltIn) (not $hasEnded) (not (dig "annotations" "leasehold.dev/fence" "" .metadata)) -}}
{{- else if and (eq .kind "ReplicaSet") $owner -}}
{{- $creates = and $creates (ne $owner.kind "Deployment") .spec.replicas -}}
{{- else if eq .kind "Job" -}}
{{- range dig "status" "conditions" list . -}}
{{- if and (has .type (list "Complete" "Failed")) (eq .status "True") }}{{ $creates = false }}{{ end -}}
{{- end -}}
{{- end -}}
{{- if $creates }}yes{{ end -}}
{{- end -}}

{{/* A JSON list of the workloads, as KIND NAMESPACE/NAME, whose Pods the policies of this upgrade would begin to reject. */}}
{{- define "leasehold.ungatedWorkloads" -}}
{{- $found := list -}}
{{- $gated := include "leasehold.gatedNamespaces" . | fromJsonArray -}}
{{- $kinds := dict "v1" (list "Pod" "ReplicationController") "apps/v1" (list "Deployment" "ReplicaSet" "StatefulSet" "DaemonSet") "batch/v1" (list "Job" "CronJob") -}}
{{- range $version, $names := ternary dict $kinds (has "" $gated) -}}
{{- range $kind := $names -}}
{{- range (lookup $version $kind "" "").items -}}
{{- $template := dig "spec" "jobTemplate" "spec" "template" (dig "spec" "template" . .) . -}}
{{- if and (hasKey (dig "metadata" "labels" dict $template) "leasehold.dev/lock") (not (has .metadata.namespace $gated)) -}}
{{- $hasGate := has (dict "name" "leasehold.dev/lock") (dig "spec" "schedulingGates" list $template) -}}
{{- if and (not $hasGate) (include "leasehold.createsPods" .) -}}
{{- if not (dig "metadata" "deletionTimestamp" "" (lookup "v1" "Namespace" "" .metadata.namespace)) -}}
{{- $found = append $found (printf "%s %s/%s" $kind .metadata.namespace .metadata.name) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- sortAlpha $found | toJson -}}
{{- end -}}
