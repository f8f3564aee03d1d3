{{- if and .Values.operator.enabled .Values.operator.priorityClass.create }}
{{- include "leasehold.claim" (list . "scheduling.k8s.io/v1" "PriorityClass" "" (include "leasehold.priorityClass" .) "set operator.priorityClass.create=false to use it, or choose another name") }}
{{- /* With system-cluster-critical, the operator could evict what DNS and the network need. */}}
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: {{ include "leasehold.priorityClass" . | quote }}
  {{- include "leasehold.annotations" (list $ nil) }}
  labels:
    {{- include "leasehold.operatorLabels" . | nindent 4 }}
value: {{ .Values.operator.priorityClass.value | int64 }}
globalDefault: false
description: The operator of leasehold, before the applications whose locks it frees.
{{- end }}
