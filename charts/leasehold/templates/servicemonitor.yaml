{{- with .Values.metrics.serviceMonitor }}
{{- if and $.Values.operator.enabled .enabled }}
{{- if not $.Values.metrics.service }}
{{- fail "metrics.serviceMonitor needs metrics.service: set it to true, because the ServiceMonitor scrapes that Service" }}
{{- end }}
{{- $namespace := .namespace | default (include "leasehold.namespace" $) }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "leasehold.uniqueName" (list $ "-operator" $namespace) | quote }}
  namespace: {{ $namespace | quote }}
  {{- include "leasehold.annotations" (list $ nil) }}
  labels:
    {{- include "leasehold.chartLabels" $ | nindent 4 }}
    app.kubernetes.io/component: operator
    {{- with include "leasehold.moreLabels" (list $ .labels) }}
    {{- . | nindent 4 }}
    {{- end }}
spec:
  {{- if .namespace }}
  namespaceSelector:
    matchNames:
      - {{ include "leasehold.namespace" $ | quote }}
  {{- end }}
  selector:
    matchLabels:
      {{- include "leasehold.operatorSelector" $ | nindent 6 }}
  endpoints:
    {{- include "leasehold.endpoint" . | nindent 4 }}
{{- end }}
{{- end }}
