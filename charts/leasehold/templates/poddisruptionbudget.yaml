{{- if and .Values.operator.enabled .Values.operator.podDisruptionBudget }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "leasehold.operator" . | quote }}
  namespace: {{ include "leasehold.namespace" . | quote }}
  {{- include "leasehold.annotations" (list $ nil) }}
  labels:
    {{- include "leasehold.operatorLabels" . | nindent 4 }}
spec:
  # Not minAvailable: with one replica that would keep nodes from being drained.
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "leasehold.operatorSelector" . | nindent 6 }}
{{- end }}
