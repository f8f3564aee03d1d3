{{- if and .Values.operator.enabled .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "leasehold.operator" . | quote }}
  namespace: {{ include "leasehold.namespace" . | quote }}
  {{- include "leasehold.annotations" (list $ nil) }}
  labels:
    {{- include "leasehold.operatorLabels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "leasehold.operatorSelector" . | nindent 6 }}
  {{- include "leasehold.networkPolicy" (list .) | nindent 2 }}
{{- end }}
