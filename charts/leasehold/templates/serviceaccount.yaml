{{- if and .Values.operator.enabled (ne (toString (.Values.operator.serviceAccount).create) "false") }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "leasehold.operatorAccount" . | quote }}
  namespace: {{ include "leasehold.namespace" . | quote }}
  labels:
    {{- include "leasehold.operatorLabels" . | nindent 4 }}
  {{- include "leasehold.annotations" (list $ .Values.operator.serviceAccountAnnotations) }}
{{- end }}
