{{/*
The labels of admission policies and their bindings. They have no version, because the API server compiles a policy again
after any write, so an upgrade must not touch a policy that has not changed.
*/}}
{{- define "leasehold.policyLabels" -}}
{{- omit (include "leasehold.operatorLabels" . | fromYaml) "helm.sh/chart" "app.kubernetes.io/version" | toYaml -}}
{{- end -}}

{{/* An object up to its `spec`. It takes a list of the root, the kind, and the suffix of the name. */}}
{{- define "leasehold.policyHead" -}}
apiVersion: admissionregistration.k8s.io/v1
kind: {{ index . 1 }}
metadata:
  name: {{ include "leasehold.uniqueName" (list (first .) (last .)) | quote }}
  {{- include "leasehold.annotations" (list (first .) nil) }}
  labels:
    {{- include "leasehold.policyLabels" (first .) | nindent 4 }}
{{- end -}}

{{/*
The binding of an admission policy. It takes a dict:

- `root`, and `policy`, the suffix of the policy's name. `suffix` continues the name of a further binding.
- `purpose`: "Mutating", "Validating" or "Warning". For the other namespaces, it is "Elsewhere", which validates, or
  "Unwatched", which warns. "Deletion" validates too, and is for a policy with `failurePolicy: Ignore` that matches deletions.
- `namespaces`, which are empty for all.
- `labels`: the expressions of an object selector.
- `pods`: "only" or "none", if the binding does not cover all resources of the policy.

A policy and its binding must state all defaults of `matchConstraints` and `matchResources`, which are atomic. Otherwise a
server-side apply conflicts with a client-side one, and Argo CD reports a mutating policy as OutOfSync.
*/}}
{{- define "leasehold.binding" -}}
{{- $type := ternary "Mutating" "Validating" (eq .purpose "Mutating") -}}
{{ include "leasehold.policyHead" (list .root (print $type "AdmissionPolicyBinding") (print .policy (.suffix | default ""))) }}
spec:
  policyName: {{ include "leasehold.uniqueName" (list .root .policy) | quote }}
  {{- if eq $type "Validating" }}
  validationActions: [{{ ternary "Warn" "Deny" (has .purpose (list "Warning" "Unwatched")) }}]
  {{- end }}
  {{- if or .namespaces .labels .pods (eq .purpose "Deletion") }}
  matchResources:
    matchPolicy: Equivalent
    {{- if .namespaces }}
    namespaceSelector:
      matchExpressions:
        - key: kubernetes.io/metadata.name
          operator: {{ ternary "NotIn" "In" (has .purpose (list "Elsewhere" "Unwatched")) }}
          values: {{ toJson .namespaces }}
        {{- if eq .purpose "Unwatched" }}
        - { key: leasehold.dev/watched, operator: NotIn, values: ['true'] }
        {{- end }}
    {{- else if eq .purpose "Deletion" }}
    # Without a selector, nobody could delete what a removed namespace has left behind, whatever the failurePolicy.
    namespaceSelector:
      matchExpressions: [{ key: kubernetes.io/metadata.name, operator: Exists }]
    {{- else }}
    namespaceSelector: {}
    {{- end }}
    {{- with .labels }}
    objectSelector:
      matchExpressions:
        {{- toYaml . | nindent 8 }}
    {{- else }}
    objectSelector: {}
    {{- end }}
    {{- with .pods }}
    {{ ternary "resourceRules" "excludeResourceRules" (eq . "only") }}:
      - { apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods], scope: '*' }
    {{- end }}
  {{- end }}
{{- end -}}

{{/* A binding, and then its policy up to the `spec`. It takes a list of the root, `purpose`, `policy` and `namespaces`. */}}
{{- define "leasehold.boundPolicy" -}}
{{- $purpose := index . 1 -}}
{{ include "leasehold.binding" (dict "root" (first .) "purpose" $purpose "policy" (index . 2) "namespaces" (last .)) }}
---
{{ include "leasehold.policyHead" (list (first .) (ternary "MutatingAdmissionPolicy" "ValidatingAdmissionPolicy" (eq $purpose "Mutating")) (index . 2)) }}
{{- end -}}

{{/* `leasehold.boundPolicy` for the watched namespaces. */}}
{{- define "leasehold.podPolicy" -}}
{{- include "leasehold.boundPolicy" (append . (first .).Values.operator.namespaces) -}}
{{- end -}}

{{/*
The expressions of a selector for the Pods that lack a label, except those of Deployments, StatefulSets, DaemonSets and Jobs.
Their workloads have been checked, and even a policy whose matchConditions are false costs the API server much CPU time.
*/}}
{{- define "leasehold.otherPods" -}}
{{- range list . "pod-template-hash" "controller-revision-hash" "batch.kubernetes.io/controller-uid" }}
- { key: {{ . }}, operator: DoesNotExist }
{{- end }}
{{- end -}}

{{/*
The bindings of a policy that checks manifests, and then the policy up to its `spec`. It takes the dict of `leasehold.binding`,
with the `label` that the policy is about, and `otherPods` if it also looks for mistakes in Pods without that label.

Workloads need their own binding, because a Job has the labels of its Pods. No two bindings overlap, or warnings would repeat.
*/}}
{{- define "leasehold.boundManifestPolicy" -}}
{{- $bindings := list (dict "pods" "none") (dict "pods" "only" "suffix" "-pods" "labels" (list (dict "key" .label "operator" "Exists"))) -}}
{{- if .otherPods -}}
{{- $bindings = append $bindings (dict "pods" "only" "suffix" "-other-pods" "labels" (include "leasehold.otherPods" .label | fromYamlArray)) -}}
{{- end -}}
{{- range $binding := $bindings -}}
{{- range $key, $value := $ }}{{ $_ := set $binding $key $value }}{{ end -}}
{{ include "leasehold.binding" $binding }}
---
{{ end -}}
{{ include "leasehold.policyHead" (list .root "ValidatingAdmissionPolicy" .policy) }}
{{- end -}}

{{/*
Renders a template with validating policies. It takes a list of the root and the template's name.

Before Kubernetes 1.34, it inlines their CEL variables. Those API servers can crash if they compile the
variables of one policy while they evaluate the variables of another, because both use one map without a lock.
*/}}
{{- define "leasehold.renderPolicies" -}}
{{- $text := include (last .) (first .) -}}
{{- if semverCompare ">=1.34-0" (first .).Capabilities.KubeVersion.Version -}}
{{ $text }}
{{- else -}}
{{- range regexSplit "(?m)^---$" $text -1 }}
---
{{- $object := fromYaml . }}
{{- with $variables := dig "spec" "variables" list $object }}
{{- range $validation := $object.spec.validations }}
{{- range $field, $expression := pick $validation "expression" "messageExpression" }}
{{- $_ := set $validation $field (include "leasehold.inlineVariables" (list $variables $expression)) }}
{{- end }}
{{- end }}
{{- $_ := unset $object.spec "variables" }}
{{ toYaml $object }}
{{- else }}
{{ . }}
{{- end }}
{{- end }}
{{- end -}}
{{- end -}}

{{/*
For a list of a policy's variables and one of its expressions: that expression without variables.

Most variables are replaced with their text, and so stay lazy. The `$shared` ones are used so often that copies would take seconds
to compile, and Kubernetes 1.30 cannot compile `optMap` on such a copy. So `map` binds each of them once. It evaluates them even
if they are not needed, so a variable with one of these names must never fail.
*/}}
{{- define "leasehold.inlineVariables" -}}
{{- $shared := list "template" "labels" "annotations" "spec" "old" "misplaced" "candidates" -}}
{{- $text := last . -}}
{{- range reverse (first .) -}}
{{- $reference := printf `\bvariables\.%s\b` .name -}}
{{- if not (has .name $shared) -}}
{{- $text = regexReplaceAllLiteral $reference $text (printf "(%s)" .expression) -}}
{{- else if regexMatch $reference $text -}}
{{- $text = printf "[dyn(%s)].map(_%s, %s)[0]" .expression .name (regexReplaceAllLiteral $reference $text (print "_" .name)) -}}
{{- end -}}
{{- end -}}
{{- $text -}}
{{- end -}}
