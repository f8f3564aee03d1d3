{{- /*
These objects must outlive the guard: files/guard-cache/policy.yaml says why.

Helm creates them as hooks, which belong to no release. So no uninstall or rollback deletes them, and no other release has to
adopt them. Helm replaces a hook by deleting it first, so an existing object is left out. With `helm template` and Argo CD,
where lookups find nothing, they are ordinary objects that must not be pruned.
*/}}
{{- if .Values.guard.enabled }}
{{- $annotations := include "leasehold.kept" . | fromYaml }}
{{- $labels := include "leasehold.policyLabels" . | fromYaml }}
{{- /* Every cluster has this ClusterRole, and installing the guard already needs `get` on ClusterRoles. */}}
{{- if lookup "rbac.authorization.k8s.io/v1" "ClusterRole" "" "cluster-admin" }}
{{- $_ := set $annotations "helm.sh/hook" "pre-install,pre-upgrade" }}
{{- $labels = omit $labels "app.kubernetes.io/instance" }}
{{- end }}
{{- range regexSplit "(?m)^---$" (.Files.Get "files/guard-cache/policy.yaml") -1 }}
{{- $object := fromYaml . }}
{{- if not (lookup $object.apiVersion $object.kind "" $object.metadata.name) }}
{{- $own := merge (dict) $annotations ($object.metadata.annotations | default dict) }}
{{- $_ := set $object.metadata "annotations" (include "leasehold.annotations" (list $ $own) | fromYaml).annotations }}
{{- $_ := set $object.metadata "labels" (set $labels "app.kubernetes.io/component" "guard-cache") }}
---
# If you delete this object, a later guard reads a frozen cache. Without Helm, uninstall with:
#   kubectl delete -f FILE -l 'app.kubernetes.io/component notin (guard-cache,application,viewer,repair)'
{{ toYaml $object }}
{{- end }}
{{- end }}
{{- end }}
