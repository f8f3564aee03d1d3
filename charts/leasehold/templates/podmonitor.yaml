{{- with .Values.metrics.serviceMonitor }}
{{- if and $.Values.lockServers .enabled }}
{{- $namespace := .namespace | default (include "leasehold.namespace" $) }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "leasehold.uniqueName" (list $ "-servers" $namespace) | quote }}
  namespace: {{ $namespace | quote }}
  {{- include "leasehold.annotations" (list $ nil) }}
  labels:
    {{- include "leasehold.chartLabels" $ | nindent 4 }}
    app.kubernetes.io/component: lock-server
    {{- with include "leasehold.moreLabels" (list $ .labels) }}
    {{- . | nindent 4 }}
    {{- end }}
{{- $namespaces := list }}
spec:
  namespaceSelector:
    matchNames:
      {{- range include "leasehold.lockServers" $ | fromYamlArray }}
      {{- $namespaces = append $namespaces .namespace }}
      {{- end }}
      {{- toYaml (uniq $namespaces) | nindent 6 }}
  selector:
    matchLabels:
      {{- include "leasehold.allLockServersSelector" $ | nindent 6 }}
  podMetricsEndpoints:
    {{- include "leasehold.endpoint" . | nindent 4 }}
{{- end }}
{{- end }}
