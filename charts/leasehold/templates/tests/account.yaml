{{- if and .Values.test (include "leasehold.roles" .) }}
{{- $name := include "leasehold.tester" . }}
# What the Pod of `helm test` may do. No hooks: `helm test --logs` of Helm 3 fails at those that are no Pods.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  {{- include "leasehold.annotations" (list $ nil) }}
  labels:
    {{- include "leasehold.labels" . | nindent 4 }}
    app.kubernetes.io/component: test
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  {{- include "leasehold.annotations" (list $ nil) }}
  labels:
    {{- include "leasehold.labels" . | nindent 4 }}
    app.kubernetes.io/component: test
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ printf "%s-application" (include "leasehold.fullname" .) | quote }}
subjects:
  - kind: ServiceAccount
    name: {{ $name | quote }}
    namespace: {{ .Release.Namespace | quote }}
{{- if and .Values.networkPolicy.enabled .Values.networkPolicy.egress.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  {{- include "leasehold.annotations" (list $ nil) }}
  labels:
    {{- include "leasehold.labels" . | nindent 4 }}
    app.kubernetes.io/component: test
spec:
  podSelector:
    matchLabels:
      {{- omit (include "leasehold.allLockServersSelector" . | fromYaml) "app.kubernetes.io/component" | toYaml | nindent 6 }}
      app.kubernetes.io/component: test
  policyTypes: [Egress]
  {{- include "leasehold.egress" . | nindent 2 }}
{{- end }}
{{- end }}
