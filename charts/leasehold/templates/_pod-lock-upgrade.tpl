{{/*
For a list of the operator's arguments: a JSON list of the namespaces in which it grants Pod locks. As in `lookup`, the empty
name stands for all namespaces.
*/}}
{{- define "leasehold.podLockScope" -}}
{{- $namespaces := list -}}
{{- if has "--pod-locks" . -}}
{{- range regexFindAll " (-n|--namespace)[= ][^ ]+" (join " " .) -1 -}}
{{- $namespaces = append $namespaces (regexFind "[^= ]+$" .) -}}
{{- end -}}
{{- $namespaces = $namespaces | default (list "") -}}
{{- end -}}
{{- toJson $namespaces -}}
{{- end -}}

{{/* JSON with the name of the installed operator's `deployment`, and its `args`. `{}` if no operator has Pod locks. */}}
{{- define "leasehold.installedOperator" -}}
{{- $installed := dict -}}
{{- $namespace := include "leasehold.namespace" . -}}
{{- $live := lookup "apps/v1" "Deployment" $namespace (include "leasehold.operator" .) -}}
{{- if and (not $live) .Values.operator.enabled .Chart.IsRoot -}}
{{- /* The forgotten values may include the name. */ -}}
{{- range (lookup "apps/v1" "Deployment" $namespace "").items -}}
{{- $labels := .metadata.labels | default dict -}}
{{- if and (eq (get $labels "app.kubernetes.io/instance") $.Release.Name) (eq (get $labels "app.kubernetes.io/component") "operator") -}}
{{- $live = . -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- range dig "spec" "template" "spec" "containers" list $live -}}
{{- if has "--pod-locks" (.args | default list) -}}
{{- $installed = dict "deployment" $live.metadata.name "args" .args -}}
{{- end -}}
{{- end -}}
{{- toJson $installed -}}
{{- end -}}

{{/*
If this upgrade ends Pod locks in some namespace: JSON with the name of the installed `deployment`, `hadJobLocks`, and the scopes
`before` and `after`. Otherwise `{}`, as always with `helm template` and Argo CD, where lookups find nothing. Never an empty text, for which
`fromJson` returns a map with an error, which counts as true.
*/}}
{{- define "leasehold.podLockReduction" -}}
{{- $reduction := dict -}}
{{- $args := concat (include "leasehold.operatorArgs" . | fromJsonArray) (.Values.operator.extraArgs | default list) -}}
{{- $after := include "leasehold.podLockScope" (ternary $args list .Values.operator.enabled) | fromJsonArray -}}
{{- if and .Release.IsUpgrade (not (has "" $after)) -}}
{{- with include "leasehold.installedOperator" . | fromJson -}}
{{- $before := include "leasehold.podLockScope" .args | fromJsonArray -}}
{{- if gt (concat $before $after | uniq | len) (uniq $after | len) -}}
{{- $reduction = dict "deployment" .deployment "before" $before "after" $after "hadJobLocks" (has "--job-locks" .args) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- toJson $reduction -}}
{{- end -}}

{{/* For such a reduction: a JSON list of the Pods, as NAMESPACE/NAME, that the operator would abandon. */}}
{{- define "leasehold.abandonedPods" -}}
{{- $pods := dict -}}
{{- range .before -}}
{{- range (lookup "v1" "Pod" . "").items -}}
{{- $lockNamespace := dig "annotations" "leasehold.dev/lock-namespace" .metadata.namespace .metadata -}}
{{- $isKept := and (has .metadata.namespace $.after) (has $lockNamespace $.after) -}}
{{- $hasEnded := has (dig "status" "phase" "" .) (list "Succeeded" "Failed") -}}
{{- if and (dig "labels" "leasehold.dev/lock" "" .metadata) (not $hasEnded) (not $isKept) -}}
{{- $_ := set $pods (printf "%s/%s" .metadata.namespace .metadata.name) true -}}
{{- end -}}
{{- end -}}
{{- /* A holder may have lost its label, or be deleted and not yet released. */ -}}
{{- range $lease := (lookup "coordination.k8s.io/v1" "Lease" . "").items -}}
{{- range $key, $entry := $lease.metadata.annotations -}}
{{- if and (regexMatch `^(holder|queue)\.leasehold\.dev/` $key) (contains " pod=" $entry) -}}
{{- $pod := regexFind " name=[^ ]+" $entry | trimPrefix " name=" -}}
{{- if not (and (has $lease.metadata.namespace $.after) (has (dir $pod) $.after)) }}{{ $_ := set $pods $pod true }}{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- keys $pods | sortAlpha | toJson -}}
{{- end -}}

{{/* For such a reduction: what the upgrade does. */}}
{{- define "leasehold.reductionText" -}}
{{- if .after }}limits Pod locks to the namespaces {{ join ", " .after }}{{ else }}turns Pod locks off{{ end -}}
{{- end -}}
