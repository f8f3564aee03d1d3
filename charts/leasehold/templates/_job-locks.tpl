{{/* Whether the operator handles the annotations for Jobs. */}}
{{- define "leasehold.jobLocks" -}}
{{- include "leasehold.operatorHasFlag" (list . "--job-locks") -}}
{{- end -}}

{{/*
CEL variables that follow `leasehold.requestVariables`. `jobMistake` says why valid annotations for Jobs cannot work, or is empty.
It has the same rules and words as src/diagnosis/workloads/jobs.ts.
*/}}
{{- define "leasehold.jobVariables" -}}
- name: jobSpec
  expression: >-
    variables.kind == 'CronJob' ? dyn(object).spec.jobTemplate.spec : dyn(object).spec
- name: jobPath
  expression: >-
    variables.kind == 'CronJob' ? 'spec.jobTemplate.spec' : 'spec'
- name: parallelism
  expression: int(variables.jobSpec.?parallelism.orValue(1))
- name: hasJobScope
  expression: variables.annotations[?'leasehold.dev/scope'].orValue('') == 'job'
- name: hasMaxWait
  expression: >-
    'leasehold.dev/max-wait' in variables.annotations
- name: jobMistake
  expression: >-
    !variables.hasLabel || !(variables.hasJobScope || variables.hasMaxWait) || variables.invalid != '' ? '' :
    !(variables.kind in ['Job', 'CronJob']) ?
    'the annotations leasehold.dev/scope and leasehold.dev/max-wait work only for the Pods of a Job: remove them, or use a Job' :
    variables.hasJobScope && 'leasehold.dev/permits' in variables.annotations && variables.parallelism > 1 ?
    "a Job with leasehold.dev/scope and leasehold.dev/permits has one permit, so its Pods cannot run in parallel: remove one of these annotations, or set 'parallelism: 1' in " + variables.jobPath :
    variables.hasJobScope && variables.parallelism > 100 ?
    "at most 100 Pods can hold a lock together: set 'parallelism: 100' in " + variables.jobPath :
    variables.hasMaxWait && variables.jobSpec.?managedBy.orValue('kubernetes.io/job-controller') != 'kubernetes.io/job-controller' ?
    'leasehold.dev/max-wait works only with the built-in Job controller: remove the annotation, or remove managedBy from ' + variables.jobPath :
    {{- if include "leasehold.jobLocks" . }}
    ''
    {{- else }}
    'the annotations leasehold.dev/scope and leasehold.dev/max-wait need Job locks, which are off: remove them, or upgrade the Helm release of leasehold with --reuse-values --set operator.jobLocks=true'
    {{- end }}
{{- end -}}
