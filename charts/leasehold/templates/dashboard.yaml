{{- with .Values.metrics.dashboard }}
{{- if and (or $.Values.operator.enabled $.Values.lockServers) .enabled }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ printf "%s-dashboard" (include "leasehold.fullname" $) | quote }}
  namespace: {{ include "leasehold.namespace" $ | quote }}
  labels:
    {{- include "leasehold.chartLabels" $ | nindent 4 }}
    app.kubernetes.io/component: dashboard
    {{- with include "leasehold.moreLabels" (list $ .labels) }}
    {{- . | nindent 4 }}
    {{- end }}
  {{- include "leasehold.annotations" (list $ .annotations) }}
data:
  {{- if $.Values.operator.enabled }}
  leasehold.json: |
    {{- $.Files.Get "files/dashboard.json" | nindent 4 }}
  {{- end }}
  {{- if $.Values.lockServers }}
  leasehold-servers.json: |
    {{- $.Files.Get "files/lock-server-dashboard.json" | nindent 4 }}
  {{- end }}
{{- end }}
{{- end }}
