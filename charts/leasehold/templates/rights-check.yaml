{{- /*
Helm notices a missing right only when it creates the object, which may be after it has replaced the operator. So these hooks
first create and delete an object that needs the same rights, and has no effect. They appear only when a release first needs these
rights, and never with `helm template` and Argo CD, where lookups find nothing.
*/}}
{{- $hook := dict "helm.sh/hook" "pre-install,pre-upgrade" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- if include "leasehold.podLockPolicies" . }}
{{- with include "leasehold.installedBindings" . | fromJson }}
{{- $installed := list }}
{{- range .items }}{{ $installed = append $installed .metadata.name }}{{ end }}
{{- if not (has (include "leasehold.uniqueName" (list $ "-pod-lock-request")) $installed) }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "leasehold.uniqueName" (list $ "-rights-for-pod-lock-policies") | quote }}
  {{- include "leasehold.annotations" (list $ $hook) }}
  labels:
    {{- include "leasehold.operatorLabels" $ | nindent 4 }}
spec:
  matchConstraints:
    resourceRules:
      - { apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods] }
  validations:
    - expression: 'true'
{{- end }}
{{- end }}
{{- end }}
{{- /* Nobody may grant what they lack, and the role `admin` of a namespace cannot write the status of Jobs. */}}
{{- with .Values.operator }}
{{- if and .enabled .podLocks .jobLocks .namespaces (ne (toString $.Values.rbac.create) "false") (not $.Values.rbac.roles) }}
{{- $hasJobLocks := has "--job-locks" ((include "leasehold.installedOperator" $ | fromJson).args | default list) }}
{{- if and (not $hasJobLocks) (lookup "v1" "Namespace" "" (first .namespaces)) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "leasehold.uniqueName" (list $ "-rights-for-job-locks" (first .namespaces)) | quote }}
  namespace: {{ first .namespaces | quote }}
  {{- include "leasehold.annotations" (list $ $hook) }}
  labels:
    {{- include "leasehold.operatorLabels" $ | nindent 4 }}
rules:
  {{- include "leasehold.operatorRules" $ | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}
