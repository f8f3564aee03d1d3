{{- if .Values.operator.enabled }}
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
  "args" (include "leasehold.operatorArgs" . | fromJsonArray)
  "env" (list (dict "name" "NODE_OPTIONS" "value" (.Values.operator.nodeOptions | default "")))
  "ports" (dict "metrics" 8080)
) }}
{{- end }}
