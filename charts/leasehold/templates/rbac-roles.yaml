{{- /* All of these stay after an uninstall, as applications would lose their locks with them. */}}
{{- /* Helm releases of the same name share these roles, so their rules must not depend on values. */}}
{{- define "leasehold.lastingRoles" }}
{{- $name := include "leasehold.fullname" . }}
# For Pods that use locks and elections.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ printf "%s-application" $name | quote }}
  {{- include "leasehold.annotations" (list $ (include "leasehold.keep" $ | fromYaml)) }}
  labels:
    {{- include "leasehold.labels" . | nindent 4 }}
    app.kubernetes.io/component: application
    {{- if .Values.rbac.aggregate }}
    rbac.authorization.k8s.io/aggregate-to-edit: 'true'
    {{- end }}
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, watch, create, update, patch, delete]
---
# For people: leasehold ls, describe and watch.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ printf "%s-viewer" $name | quote }}
  {{- include "leasehold.annotations" (list $ (include "leasehold.keep" $ | fromYaml)) }}
  labels:
    {{- include "leasehold.labels" . | nindent 4 }}
    app.kubernetes.io/component: viewer
    {{- if .Values.rbac.aggregate }}
    rbac.authorization.k8s.io/aggregate-to-view: 'true'
    {{- end }}
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, list, watch]
  # Events and nodes in leasehold describe.
  - apiGroups: ['']
    resources: [events]
    verbs: [list]
  - apiGroups: ['']
    resources: [pods]
    verbs: [get]
---
# For people on call: leasehold release, revoke, resign, resize, pause, resume and trigger.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ printf "%s-repair" $name | quote }}
  {{- include "leasehold.annotations" (list $ (include "leasehold.keep" $ | fromYaml)) }}
  labels:
    {{- include "leasehold.labels" . | nindent 4 }}
    app.kubernetes.io/component: repair
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, list, create, update, patch, delete]
  - apiGroups: ['']
    resources: [events]
    verbs: [create]
{{- $bound := dict }}
{{- range .Values.rbac.applications }}
{{- if hasKey $bound .namespace }}
{{- fail (printf "rbac.applications names the namespace %s twice: name it once, with all of its serviceAccounts" .namespace) }}
{{- end }}
{{- $_ := set $bound .namespace true }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ printf "%s-application" $name | quote }}
  namespace: {{ .namespace | quote }}
  {{- include "leasehold.annotations" (list $ (include "leasehold.keep" $ | fromYaml)) }}
  labels:
    {{- include "leasehold.labels" $ | nindent 4 }}
    app.kubernetes.io/component: application
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ printf "%s-application" $name | quote }}
subjects:
  {{- $namespace := .namespace }}
  {{- range .serviceAccounts }}
  - kind: ServiceAccount
    name: {{ . | quote }}
    namespace: {{ $namespace | quote }}
  {{- end }}
{{- end }}
{{- end }}
{{- if include "leasehold.roles" . }}
{{- range regexSplit "(?m)^---$" (include "leasehold.lastingRoles" .) -1 }}
{{- if not (include "leasehold.borrowed" (list $ (fromYaml .))) }}
---
{{ trim . }}
{{- end }}
{{- end }}
{{- else if .Values.rbac.applications }}
{{- fail "rbac.applications needs rbac.roles and rbac.create, as it binds one of the roles" }}
{{- end }}
