{{- range include "leasehold.lockServers" . | fromYamlArray }}
{{- $labels := include "leasehold.lockServerLabels" (list $ .name) }}
{{- $selector := include "leasehold.lockServerSelector" (list $ .name) }}
{{- $account := (.serviceAccount).name | default .fullname }}
{{- $args := list "server" .name "--port=7118" "--http-port=8080" }}
{{- with .ttl }}
{{- $args = append $args (printf "--ttl=%s" .) }}
{{- end }}
{{- if .verbose }}
{{- $args = append $args "--verbose" }}
{{- end }}
{{- include "leasehold.claim" (list $ "apps/v1" "Deployment" .namespace .fullname "give this server or this release another name") }}
---
{{ include "leasehold.deployment" (dict
  "root" $
  "values" .
  "name" .fullname
  "namespace" .namespace
  "account" $account
  "priorityClass" .priorityClassName
  "container" "server"
  "labels" $labels
  "selector" $selector
  "args" $args
  "env" (list (dict "name" "POD_IP" "valueFrom" (dict "fieldRef" (dict "fieldPath" "status.podIP"))))
  "ports" (dict "locks" 7118 "metrics" 8080)
  "gracePeriod" 60
) }}
{{- if .podDisruptionBudget }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .fullname | quote }}
  namespace: {{ .namespace | quote }}
  {{- include "leasehold.annotations" (list $ nil) }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- $selector | nindent 6 }}
{{- end }}
{{- if ne (toString (.serviceAccount).create) "false" }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $account | quote }}
  namespace: {{ .namespace | quote }}
  labels:
    {{- $labels | nindent 4 }}
  {{- include "leasehold.annotations" (list $ .serviceAccountAnnotations) }}
{{- end }}
{{- if ne (toString $.Values.rbac.create) "false" }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ .fullname | quote }}
  namespace: {{ .namespace | quote }}
  {{- include "leasehold.annotations" (list $ nil) }}
  labels:
    {{- $labels | nindent 4 }}
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, watch, create, update, patch, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ .fullname | quote }}
  namespace: {{ .namespace | quote }}
  {{- include "leasehold.annotations" (list $ nil) }}
  labels:
    {{- $labels | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ .fullname | quote }}
subjects:
  - kind: ServiceAccount
    name: {{ $account | quote }}
    namespace: {{ .namespace | quote }}
{{- end }}
{{- if $.Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .fullname | quote }}
  namespace: {{ .namespace | quote }}
  {{- include "leasehold.annotations" (list $ nil) }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- $selector | nindent 6 }}
  {{- $clients := list (dict "podSelector" dict) }}
  {{- with .clientsFrom }}
  {{- /* And the Pods of this release: `helm test`, and commands in a server's Pod, which ask the other servers. */}}
  {{- $own := omit (include "leasehold.allLockServersSelector" $ | fromYaml) "app.kubernetes.io/component" }}
  {{- $clients = append . (dict "podSelector" (dict "matchLabels" $own)) }}
  {{- end }}
  {{- include "leasehold.networkPolicy" (list $ (dict "ports" (list (dict "port" "locks" "protocol" "TCP")) "from" $clients)) | nindent 2 }}
{{- end }}
{{- end }}
