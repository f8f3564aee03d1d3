# Written by `npm run chart` from charts/leasehold.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: 'leasehold-job-lock-request'
  labels:
    app.kubernetes.io/name: 'leasehold'
    app.kubernetes.io/instance: 'leasehold'
    app.kubernetes.io/version: '0.13.0'
    app.kubernetes.io/component: operator
spec:
  failurePolicy: Ignore
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - { apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods], scope: '*' }
      - {
          apiGroups: [''],
          apiVersions: [v1],
          operations: [CREATE, UPDATE],
          resources: [replicationcontrollers],
          scope: '*',
        }
      - {
          apiGroups: [apps],
          apiVersions: [v1],
          operations: [CREATE, UPDATE],
          resources: [deployments, replicasets, statefulsets, daemonsets],
          scope: '*',
        }
      - {
          apiGroups: [batch],
          apiVersions: [v1],
          operations: [CREATE, UPDATE],
          resources: [jobs, cronjobs],
          scope: '*',
        }
  matchConditions:
    # The owner has been checked. This also spares most Pods the evaluation.
    - name: has-no-built-in-owner
      expression: >-
        !object.metadata.?ownerReferences.orValue([]).exists(owner, owner.?controller.orValue(false) &&
        (owner.apiVersion in ['apps/v1', 'batch/v1'] || owner.kind == 'ReplicationController'))
    # Other workloads evaluate no variables. Before Kubernetes 1.36, doing so while a policy is compiled can crash the API server.
    - name: mentions-leasehold
      expression: >-
        (
        dyn(object).?metadata.?labels.orValue({}).map(key, string(key)) +
        dyn(object).?metadata.?annotations.orValue({}).map(key, string(key)) +
        dyn(object).?spec.?schedulingGates.orValue([]).map(gate, string(gate.name)) +
        dyn(object).?spec.?template.?metadata.?labels.orValue({}).map(key, string(key)) +
        dyn(object).?spec.?template.?metadata.?annotations.orValue({}).map(key, string(key)) +
        dyn(object).?spec.?template.?spec.?schedulingGates.orValue([]).map(gate, string(gate.name)) +
        dyn(object).?spec.?jobTemplate.?metadata.?labels.orValue({}).map(key, string(key)) +
        dyn(object).?spec.?jobTemplate.?metadata.?annotations.orValue({}).map(key, string(key)) +
        dyn(object).?spec.?jobTemplate.?spec.?schedulingGates.orValue([]).map(gate, string(gate.name)) +
        dyn(object).?spec.?jobTemplate.?spec.?template.?metadata.?labels.orValue({}).map(key, string(key)) +
        dyn(object).?spec.?jobTemplate.?spec.?template.?metadata.?annotations.orValue({}).map(key, string(key)) +
        dyn(object).?spec.?jobTemplate.?spec.?template.?spec.?schedulingGates.orValue([]).map(gate, string(gate.name)) +
        []).exists(key, key.lowerAscii().matches('^(.{0,2}easehold|elasehold|l.{0,2}asehold|laesehold|le.{0,2}sehold|lesaehold|lea.{0,2}ehold|leaeshold|leas.{0,2}hold|leasheold|lease.{0,2}old|leaseohld|leaseh.{0,2}ld|leasehlod|leaseho.{0,2}d|leasehodl|leasehol.{0,2})'))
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
    - name: annotations
      expression: variables.template.?metadata.?annotations.orValue({})
    - name: spec
      expression: variables.template.spec
    - name: invalid
      expression: >-
        !variables.hasLabel ? '' :
        variables.labels['leasehold.dev/lock'] == '' ? "the label leasehold.dev/lock is empty: set it to a lock's name" :
        !variables.annotations[?'leasehold.dev/permits'].optMap(value, value.matches('^([1-9][0-9]{0,5}|1000000)$')).orValue(true) ?
        'the annotation leasehold.dev/permits is ' + strings.quote(variables.annotations['leasehold.dev/permits']) + ": use a whole number from 1 to 1000000" :
        !variables.annotations[?'leasehold.dev/mode'].optMap(value, value in ['read', 'write']).orValue(true) ?
        'the annotation leasehold.dev/mode is ' + strings.quote(variables.annotations['leasehold.dev/mode']) + ": use read or write" :
        !variables.annotations[?'leasehold.dev/mode'].optMap(value, !('leasehold.dev/permits' in variables.annotations)).orValue(true) ?
        'the annotation leasehold.dev/mode is ' + strings.quote(variables.annotations['leasehold.dev/mode']) + ": remove it, or remove leasehold.dev/permits" :
        !variables.annotations[?'leasehold.dev/until'].optMap(value, value in ['end', 'ready'] || (value.startsWith('exited:') && value != 'exited:')).orValue(true) ?
        'the annotation leasehold.dev/until is ' + strings.quote(variables.annotations['leasehold.dev/until']) + ": use end, ready or exited:<container>" :
        !variables.annotations[?'leasehold.dev/until'].optMap(value, !value.startsWith('exited:') || variables.spec.containers.exists(one, value == 'exited:' + one.name)).orValue(true) ?
        'the annotation leasehold.dev/until is ' + strings.quote(variables.annotations['leasehold.dev/until']) + ": name one of the Pod's containers" :
        !variables.annotations[?'leasehold.dev/until'].optMap(value, variables.spec.containers.all(one, value != 'exited:' + one.name || one.?restartPolicy.orValue(variables.spec.?restartPolicy.orValue('Always')) != 'Always')).orValue(true) ?
        'the annotation leasehold.dev/until is ' + strings.quote(variables.annotations['leasehold.dev/until']) + ": set restartPolicy to Never or OnFailure, as this annotation does not work with restartPolicy Always" :
        !variables.annotations[?'leasehold.dev/until'].optMap(value, variables.spec.containers.all(one, value != 'exited:' + one.name || one.?restartPolicy.orValue('') != 'Never' || variables.spec.?restartPolicy.orValue('') == 'Never')).orValue(true) ?
        'the annotation leasehold.dev/until is ' + strings.quote(variables.annotations['leasehold.dev/until']) + ": set the container's restartPolicy to OnFailure, or the Pod's to Never, as the kubelet may otherwise run the container again" :
        !variables.annotations[?'leasehold.dev/at-most'].optMap(value, value.matches('^[1-9]') && value.matches('^([0-9]{1,3}h)?([0-9]{1,5}m)?([0-9]{1,7}s)?$') && duration(value) <= duration('2147483s')).orValue(true) ?
        'the annotation leasehold.dev/at-most is ' + strings.quote(variables.annotations['leasehold.dev/at-most']) + ": use a duration such as 90s, 10m or 1h30m, up to 596h" :
        !variables.annotations[?'leasehold.dev/lock-namespace'].optMap(value, value.matches('^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$')).orValue(true) ?
        'the annotation leasehold.dev/lock-namespace is ' + strings.quote(variables.annotations['leasehold.dev/lock-namespace']) + ": use the name of a namespace" :
        !variables.annotations[?'leasehold.dev/scope'].optMap(value, value in ['pod', 'job']).orValue(true) ?
        'the annotation leasehold.dev/scope is ' + strings.quote(variables.annotations['leasehold.dev/scope']) + ": use pod or job" :
        !variables.annotations[?'leasehold.dev/scope'].optMap(value, value != 'job' || (variables.annotations[?'leasehold.dev/until'].orValue('end') == 'end' && !('leasehold.dev/at-most' in variables.annotations))).orValue(true) ?
        'the annotation leasehold.dev/scope is ' + strings.quote(variables.annotations['leasehold.dev/scope']) + ": remove it, or remove leasehold.dev/until and leasehold.dev/at-most, which end a hold before its Job" :
        !variables.annotations[?'leasehold.dev/max-wait'].optMap(value, value == '0s' || (value.matches('^[1-9]') && value.matches('^([0-9]{1,3}h)?([0-9]{1,5}m)?([0-9]{1,7}s)?$') && duration(value) <= duration('2147483s'))).orValue(true) ?
        'the annotation leasehold.dev/max-wait is ' + strings.quote(variables.annotations['leasehold.dev/max-wait']) + ": use a duration such as 0s, 10m or 1h30m, up to 596h" :
        !variables.annotations[?'leasehold.dev/on-timeout'].optMap(value, value in ['fail', 'skip']).orValue(true) ?
        'the annotation leasehold.dev/on-timeout is ' + strings.quote(variables.annotations['leasehold.dev/on-timeout']) + ": use fail or skip" :
        !variables.annotations[?'leasehold.dev/on-timeout'].optMap(value, 'leasehold.dev/max-wait' in variables.annotations).orValue(true) ?
        'the annotation leasehold.dev/on-timeout is ' + strings.quote(variables.annotations['leasehold.dev/on-timeout']) + ": remove it, or add leasehold.dev/max-wait" :
        ''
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
        ''
    - name: oldSpec
      expression: >-
        variables.kind == 'CronJob' ? dyn(oldObject).spec.jobTemplate.spec : dyn(oldObject).spec
    # An existing object with a mistake can still be suspended, scaled down and deleted.
    - name: keepsRequest
      expression: >-
        request.operation == 'UPDATE' && 'leasehold.dev/lock' in variables.oldSpec.template.?metadata.?labels.orValue({}) &&
        ["leasehold.dev/permits","leasehold.dev/mode","leasehold.dev/until","leasehold.dev/at-most","leasehold.dev/lock-namespace","leasehold.dev/scope","leasehold.dev/max-wait","leasehold.dev/on-timeout"].all(key,
        variables.oldSpec.template.?metadata.?annotations[?key] == variables.annotations[?key]) &&
        variables.parallelism <= [1, int(variables.oldSpec.?parallelism.orValue(1))].max() &&
        variables.jobSpec.?managedBy == variables.oldSpec.?managedBy
    - name: isExempt
      expression: >-
        !variables.hasLabel || !['scope', 'max-wait', 'on-timeout'].exists(name, 'leasehold.dev/' + name in variables.annotations) ||
        variables.keepsRequest
  validations:
    - expression: variables.isExempt || variables.invalid == ''
      messageExpression: string(variables.invalid)
      message: an annotation of leasehold is too long to be valid
    - expression: variables.isExempt || variables.jobMistake == ''
      messageExpression: string(variables.jobMistake)
---
# Rejects a manifest whose annotations for Jobs cannot work.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: 'leasehold-job-lock-request'
  labels:
    app.kubernetes.io/name: 'leasehold'
    app.kubernetes.io/instance: 'leasehold'
    app.kubernetes.io/version: '0.13.0'
    app.kubernetes.io/component: operator
spec:
  policyName: 'leasehold-job-lock-request'
  validationActions: [Deny]
