{{- if and .Values.operator.enabled .Values.metrics.service }}
apiVersion: v1
kind: Service
metadata:
  {{- /* Names of Services begin with a letter and have no dots. */}}
  name: {{ regexReplaceAll "^[0-9]" (include "leasehold.operator" . | replace "." "-") "leasehold-${0}" | quote }}
  namespace: {{ include "leasehold.namespace" . | quote }}
  labels:
    {{- include "leasehold.operatorLabels" . | nindent 4 }}
  {{- include "leasehold.annotations" (list $ .Values.metrics.serviceAnnotations) }}
spec:
  # Each replica is asked by itself.
  clusterIP: None
  ports:
    - name: metrics
      port: 8080
      targetPort: metrics
  selector:
    {{- include "leasehold.operatorSelector" . | nindent 4 }}
{{- end }}
