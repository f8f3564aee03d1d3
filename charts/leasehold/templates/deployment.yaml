{{- if .Values.operator.enabled }}
{{- $args := list "operator" "--port=8080" }}
{{- range .Values.operator.namespaces }}
{{- $args = append $args (printf "--namespace=%s" .) }}
{{- end }}
{{- if .Values.operator.leaderLabel }}
{{- $args = append $args "--leader-label" }}
{{- end }}
{{- if .Values.operator.podLocks }}
{{- $args = append $args "--pod-locks" }}
{{- end }}
{{- range .Values.operator.holderPatterns }}
{{- $args = append $args (printf "--holder-pattern=%s" .) }}
{{- end }}
{{- if not (kindIs "invalid" .Values.operator.stuckAfter) }}
{{- $args = append $args (printf "--stuck-after=%s" (toJson .Values.operator.stuckAfter)) }}
{{- end }}
{{- if .Values.operator.verbose }}
{{- $args = append $args "--verbose" }}
{{- end }}
{{- include "leasehold.deployment" (dict
  "root" .
  "values" .Values.operator
  "name" (include "leasehold.operator" .)
  "namespace" (include "leasehold.namespace" .)
  "account" (include "leasehold.operatorAccount" .)
  "priorityClass" (include "leasehold.priorityClass" .)
  "container" "operator"
  "labels" (include "leasehold.operatorLabels" .)
  "selector" (include "leasehold.operatorSelector" .)
  "args" $args
  "env" (list (dict "name" "NODE_OPTIONS" "value" (.Values.operator.nodeOptions | default "")))
  "ports" (dict "metrics" 8080)
) }}
{{- end }}
