{{/*
If this upgrade turns Job locks off: JSON with the name of the installed `deployment`, and its scope `before`. Otherwise `{}`,
like `leasehold.podLockReduction`.
*/}}
{{- define "leasehold.jobLockRemoval" -}}
{{- $removal := dict -}}
{{- if and .Release.IsUpgrade (not (and .Values.operator.enabled (include "leasehold.jobLocks" .))) -}}
{{- with include "leasehold.installedOperator" . | fromJson -}}
{{- if has "--job-locks" .args -}}
{{- $removal = dict "deployment" .deployment "before" (include "leasehold.podLockScope" .args | fromJsonArray) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- toJson $removal -}}
{{- end -}}

{{/*
For such a removal: a JSON list of the Jobs, as NAMESPACE/NAME, that hold or await a lock with annotations for Jobs. It reads
only Pods and Leases, because the user may lack the permission to list Jobs, and a forbidden lookup fails the upgrade.
*/}}
{{- define "leasehold.abandonedJobs" -}}
{{- $jobs := dict -}}
{{- range .before -}}
{{- range $pod := (lookup "v1" "Pod" . "").items -}}
{{- $annotations := .metadata.annotations | default dict -}}
{{- $hasJobOptions := or (eq (get $annotations "leasehold.dev/scope") "job") (hasKey $annotations "leasehold.dev/max-wait") -}}
{{- $hasEnded := has (dig "status" "phase" "" .) (list "Succeeded" "Failed") -}}
{{- if and (dig "labels" "leasehold.dev/lock" "" .metadata) $hasJobOptions (not $hasEnded) -}}
{{- range .metadata.ownerReferences -}}
{{- if eq .kind "Job" }}{{ $_ := set $jobs (printf "%s/%s" $pod.metadata.namespace .name) true }}{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- /* Between two attempts, a Job holds its lock without a Pod. */ -}}
{{- range (lookup "coordination.k8s.io/v1" "Lease" . "").items -}}
{{- range $key, $entry := .metadata.annotations -}}
{{- if and (regexMatch `^(holder|queue)\.leasehold\.dev/` $key) (contains " job=" $entry) -}}
{{- $namespace := regexFind " name=[^ /]+" $entry | trimPrefix " name=" -}}
{{- $name := regexFind " job=[a-z0-9.-]+" $entry | trimPrefix " job=" -}}
{{- $_ := set $jobs (printf "%s/%s" $namespace $name) true -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- keys $jobs | sortAlpha | toJson -}}
{{- end -}}
