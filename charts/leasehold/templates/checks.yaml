{{- /* Renders nothing. What would fail in the middle of an install or upgrade fails here, before anything has changed. */}}
{{- if and (include "leasehold.podLockPolicies" .) (semverCompare "<1.30-0" .Capabilities.KubeVersion.Version) }}
{{- fail (printf "operator.podLocks needs Kubernetes 1.30 or later, but this is %s: upgrade the cluster, or set operator.podLocks=false. With helm template, pass --kube-version" .Capabilities.KubeVersion.Version) }}
{{- end }}
{{- if and (include "leasehold.limitsWrites" .) (semverCompare "<1.30-0" .Capabilities.KubeVersion.Version) }}
{{- fail (printf "operator.limitWrites needs Kubernetes 1.30 or later, but this is %s: leave it off, and limit the operator with operator.namespaces. With helm template, pass --kube-version" .Capabilities.KubeVersion.Version) }}
{{- end }}
{{- if and (include "leasehold.injectsSidecar" .) (semverCompare "<1.36-0" .Capabilities.KubeVersion.Version) }}
{{- fail (printf "sidecar.injection.enabled needs Kubernetes 1.36 or later, but this is %s: leave it off, and add the sidecar with the Helm template or Kustomize (docs/guides/sidecar.md). With helm template, pass --kube-version" .Capabilities.KubeVersion.Version) }}
{{- end }}
{{- $named := dict }}
{{- with .Values.metrics.serviceMonitor }}
{{- if and .enabled .namespace }}{{ $_ := set $named .namespace "metrics.serviceMonitor" }}{{ end }}
{{- end }}
{{- with .Values.operator }}
{{- if and .enabled $.Values.namespaceOverride }}{{ $_ := set $named $.Values.namespaceOverride "namespaceOverride" }}{{ end }}
{{- if and .enabled (ne (toString $.Values.rbac.create) "false") }}
{{- range .namespaces }}{{ $_ := set $named . "operator.namespaces" }}{{ end }}
{{- end }}
{{- end }}
{{- range include "leasehold.lockServers" . | fromYamlArray }}{{ $_ := set $named .namespace "lockServers" }}{{ end }}
{{- range .Values.rbac.applications }}{{ $_ := set $named .namespace "rbac.applications" }}{{ end }}
{{- $named = omit $named .Release.Namespace }}
{{- /* This or a parent chart may create them. Whoever may use one namespace only cannot ask for `default`. */}}
{{- if and $named .Chart.IsRoot (not .Values.extraObjects) }}
{{- if or (lookup "v1" "Namespace" "" .Release.Namespace) (lookup "v1" "Namespace" "" "default") }}
{{- range $namespace, $value := $named }}
{{- if not (lookup "v1" "Namespace" "" $namespace) }}
{{- fail (printf "%s names the namespace %s, which does not exist: create it first (kubectl create namespace %s)" $value $namespace $namespace) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- /* A forbidden lookup fails the upgrade. Whoever created the operator's roles may also list its Pods and Leases. */}}
{{- if ne (toString .Values.rbac.create) "false" }}
{{- with $reduction := include "leasehold.podLockReduction" . | fromJson }}
{{- with include "leasehold.abandonedPods" . | fromJsonArray }}
{{- fail (printf `this upgrade %s, but Pods still use them, such as %s (%d in all). Waiting Pods would never start, and new Pods could run without their lock.
To keep Pod locks, pass your earlier values again, or add: --reset-then-reuse-values --set operator.enabled=true,operator.podLocks=true%s --set-json 'operator.namespaces=%s'
To stop using them, first remove the Pods: see docs/operations/install.md#release-all-pods
To upgrade anyway, for example because another Helm release will manage these Pods, first run: kubectl delete deployment %s -n %s`
  (include "leasehold.reductionText" $reduction) (first .) (len .) (ternary ",operator.jobLocks=true" "" $reduction.hadJobLocks)
  (compact $reduction.before | toJson) $reduction.deployment (include "leasehold.namespace" $)) }}
{{- end }}
{{- end }}
{{- with $removal := include "leasehold.jobLockRemoval" . | fromJson }}
{{- with include "leasehold.abandonedJobs" . | fromJsonArray }}
{{- fail (printf `this upgrade turns Job locks off, but Jobs still use them, such as %s (%d in all). A Job would lose its lock between retries, and could start after its max-wait.
To keep Job locks, pass your earlier values again, or add: --reset-then-reuse-values --set operator.podLocks=true,operator.jobLocks=true
To stop using them, remove the annotations leasehold.dev/scope, max-wait and on-timeout from your Pod templates, and let these Jobs finish.
To upgrade anyway, first run: kubectl delete deployment %s -n %s`
  (first .) (len .) $removal.deployment (include "leasehold.namespace" $)) }}
{{- end }}
{{- end }}
{{- end }}
{{- if and .Release.IsUpgrade (include "leasehold.podLockPolicies" .) }}
{{- with include "leasehold.ungatedWorkloads" . | fromJsonArray }}
{{- fail (printf `this upgrade would reject the next Pods of these workloads, which have the label leasehold.dev/lock but no scheduling gate (%d in all):
  %s
Add "schedulingGates: [{ name: leasehold.dev/lock }]" to the spec of their Pod templates, or remove the label. Let a Job finish, or delete it. Then upgrade again.
A gated Pod starts only if an operator with Pod locks watches its namespace. To turn these on before you add the gates, add: --set operator.podLockPolicies.enabled=false
After you have added the gates, upgrade with: --set operator.podLockPolicies.enabled=true`
  (len .) (slice . 0 (min 20 (len .)) | join "\n  ")) }}
{{- end }}
{{- end }}
