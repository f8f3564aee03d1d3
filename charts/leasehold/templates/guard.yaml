{{- if .Values.guard.enabled }}
{{- include "leasehold.claim" (list . "admissionregistration.k8s.io/v1" "ValidatingAdmissionPolicy" "" "leasehold-guard" "one guard serves the whole cluster, so set guard.enabled=false here") }}
{{- $files := dict }}
{{- range $path, $bytes := .Files.Glob "files/guard/*.yaml" }}
{{- $_ := set $files (base $path) (toString $bytes) }}
{{- end }}
{{- $mutating := .Values.guard.mutating }}
{{- if kindIs "invalid" $mutating }}
{{- $mutating = .Capabilities.APIVersions.Has "admissionregistration.k8s.io/v1/MutatingAdmissionPolicy" }}
{{- end }}
{{- if $mutating }}
{{- $_ := set $files "locks.yaml" (.Files.Get "files/guard-1.36/locks.yaml") }}
{{- else }}
# The guard for all versions of Kubernetes. `guard.mutating=true` costs less on 1.36 and later.
{{- end }}
{{- range $text := $files }}
{{- range regexSplit "(?m)^---$" $text -1 }}
{{- $object := fromYaml . }}
{{- range $variable := dig "spec" "variables" list $object }}
{{- if and (eq $variable.name "protectedKeys") $.Values.guard.protectedKeys }}
{{- $_ := set $variable "expression" (printf "%s + %s" $variable.expression (toJson $.Values.guard.protectedKeys)) }}
{{- end }}
{{- end }}
{{- $labels := include (ternary "leasehold.policyLabels" "leasehold.labels" (contains "AdmissionPolicy" $object.kind)) $ | fromYaml }}
{{- $_ := set $object.metadata "labels" (set $labels "app.kubernetes.io/component" "guard") }}
{{- with include "leasehold.annotations" (list $ $object.metadata.annotations) | fromYaml }}
{{- $_ := set $object.metadata "annotations" .annotations }}
{{- end }}
---
{{ toYaml $object }}
{{- end }}
{{- end }}
{{- end }}
