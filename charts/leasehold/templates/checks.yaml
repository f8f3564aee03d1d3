{{- /* Renders nothing. What would fail in the middle of an install or upgrade fails here, before anything has changed. */}}
{{- if and (include "leasehold.podLockPolicies" .) (semverCompare "<1.30-0" .Capabilities.KubeVersion.Version) }}
{{- fail (printf "operator.podLocks needs Kubernetes 1.30 or later, but this is %s: upgrade the cluster, or leave operator.podLocks off" .Capabilities.KubeVersion.Version) }}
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
