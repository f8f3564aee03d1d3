{{/* A regular expression for a word with at most one typo, like `withTypo` in src/diagnosis/workloads/keys.ts. */}}
{{- define "leasehold.withTypo" -}}
{{- $variants := list -}}
{{- range $index, $letter := splitList "" . -}}
{{- $head := substr 0 $index $ -}}
{{- $tail := trimPrefix (print $head $letter) $ -}}
{{- $variants = append $variants (print $head ".{0,2}" $tail) -}}
{{- if $tail }}{{ $variants = append $variants (print $head (trunc 1 $tail) $letter (substr 1 -1 $tail)) }}{{ end -}}
{{- end -}}
({{ join "|" $variants }})
{{- end -}}

{{/*
The start of the `spec` of a policy that warns about manifests, up to its first variables. With Warn and Ignore, not even an error
in such a policy can reject a request.
*/}}
{{- define "leasehold.manifestPolicy" -}}
failurePolicy: Ignore
matchConstraints:
  resourceRules:
    - { apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods] }
    - { apiGroups: [''], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [replicationcontrollers] }
    - { apiGroups: [apps], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [deployments, replicasets, statefulsets, daemonsets] }
    - { apiGroups: [batch], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [jobs, cronjobs] }
matchConditions:
  # The owner has got the warning. This also spares most Pods the evaluation.
  - name: has-no-built-in-owner
    expression: >-
      !object.metadata.?ownerReferences.orValue([]).exists(owner, owner.?controller.orValue(false) &&
      (owner.apiVersion in ['apps/v1', 'batch/v1'] || owner.kind == 'ReplicationController'))
variables:
  - name: kind
    expression: request.kind.kind
  - name: template
    expression: >-
      variables.kind == 'Pod' ? dyn(object) :
      variables.kind == 'CronJob' ? dyn(object).spec.jobTemplate.spec.template : dyn(object).spec.template
  - name: labels
    expression: variables.template.?metadata.?labels.orValue({})
  - name: hasLabel
    expression: >-
      'leasehold.dev/lock' in variables.labels
{{- end -}}
