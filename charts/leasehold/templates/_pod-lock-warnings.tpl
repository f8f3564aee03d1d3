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
A regular expression for the label in lower case, with typos. Another top-level domain may belong to somebody else, so
there a name that only resembles `lock`, such as `block`, is left to the warnings.
*/}}
{{- define "leasehold.lockKey" -}}
^{{ include "leasehold.withTypo" "leasehold" }}((([._-]dev)?/([a-z]+[._-])*|[._-]dev[._-]){{ include "leasehold.withTypo" "lock" }}|[._-][a-z]+/locks?|[._-]lock)$
{{- end -}}

{{/*
The start of the `spec` of a policy that checks manifests, up to its first variables. It matches all workloads, so an error
in such a policy must not reject a request.
*/}}
{{- define "leasehold.manifestPolicy" -}}
failurePolicy: Ignore
matchConstraints:
  matchPolicy: Equivalent
  namespaceSelector: {}
  objectSelector: {}
  resourceRules:
    - { apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods], scope: '*' }
    - { apiGroups: [''], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [replicationcontrollers], scope: '*' }
    - { apiGroups: [apps], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [deployments, replicasets, statefulsets, daemonsets], scope: '*' }
    - { apiGroups: [batch], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [jobs, cronjobs], scope: '*' }
matchConditions:
  # The owner has been checked.
  - name: has-no-built-in-owner
    expression: >-
      !object.metadata.?ownerReferences.orValue([]).exists(owner, owner.?controller.orValue(false) &&
      (owner.apiVersion in ['apps/v1', 'batch/v1'] || owner.kind == 'ReplicationController'))
  # Spares other workloads the validations.
  - name: mentions-leasehold
    expression: >-
      ({{- range $template := list "" "spec.?template.?" "spec.?jobTemplate.?" "spec.?jobTemplate.?spec.?template.?" }}
      {{- range list "labels" "annotations" }}
      dyn(object).?{{ $template }}metadata.?{{ . }}.orValue({}).map(key, string(key)) +
      {{- end }}
      dyn(object).?{{ $template }}spec.?schedulingGates.orValue([]).map(gate, string(gate.name)) +
      {{- end }}
      []).exists(key, key.lowerAscii().matches('^{{ include "leasehold.withTypo" "leasehold" }}'))
variables:
  - name: kind
    expression: request.kind.kind
  - name: template
    expression: >-
      variables.kind == 'Pod' ? dyn(object) :
      variables.kind == 'CronJob' ? dyn(object).spec.jobTemplate.spec.template : dyn(object).spec.template
  - name: path
    expression: >-
      variables.kind == 'Pod' ? '' : variables.kind == 'CronJob' ? 'spec.jobTemplate.spec.template.' : 'spec.template.'
  - name: labels
    expression: variables.template.?metadata.?labels.orValue({})
  - name: hasLabel
    expression: >-
      'leasehold.dev/lock' in variables.labels
{{- end -}}

{{/* CEL variables that follow those. `invalid` is the error of `parseRequest`, or empty. */}}
{{- define "leasehold.requestVariables" -}}
- name: annotations
  expression: variables.template.?metadata.?annotations.orValue({})
- name: spec
  expression: variables.template.spec
- name: invalid
  expression: >-
    !variables.hasLabel ? '' :
    variables.labels['leasehold.dev/lock'] == '' ? "the label leasehold.dev/lock is empty: set it to a lock's name" :
    {{- range .Files.Get "files/pod-lock-options.yaml" | fromYamlArray }}
    !{{ include "leasehold.optionIsValid" . }} ?
    {{ include "leasehold.optionMessage" . }} :
    {{- end }}
    ''
{{- end -}}
