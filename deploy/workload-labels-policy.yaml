# Written by `npm run chart` from charts/leasehold.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: 'leasehold-workload-labels'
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
    - name: old
      expression: >-
        request.operation == 'UPDATE' ? dyn(oldObject) : dyn({})
    # If the old template had the label, the other keys were no mistake.
    - name: hadLabel
      expression: >-
        variables.old.?spec.?template.?metadata.?labels[?'leasehold.dev/lock'].hasValue() ||
        variables.old.?spec.?jobTemplate.?spec.?template.?metadata.?labels[?'leasehold.dev/lock'].hasValue()
    - name: misplaced
      expression: >-
        variables.hasLabel ? [] : (
        dyn(object).?spec.?jobTemplate.?spec.?template.?metadata.?labels.orValue({}).map(key,
        variables.hadLabel || !variables.old.?spec.?jobTemplate.?spec.?template.?metadata.?labels[?key].hasValue(),
        {'path': 'spec.jobTemplate.spec.template.metadata.labels', 'key': string(key), 'value': string(dyn(object).spec.jobTemplate.spec.template.metadata.labels[key])}) +
        dyn(object).?spec.?jobTemplate.?spec.?template.?metadata.?annotations.orValue({}).map(key,
        variables.hadLabel || !variables.old.?spec.?jobTemplate.?spec.?template.?metadata.?annotations[?key].hasValue(),
        {'path': 'spec.jobTemplate.spec.template.metadata.annotations', 'key': string(key), 'value': string(dyn(object).spec.jobTemplate.spec.template.metadata.annotations[key])}) +
        dyn(object).?spec.?template.?metadata.?labels.orValue({}).map(key,
        variables.hadLabel || !variables.old.?spec.?template.?metadata.?labels[?key].hasValue(),
        {'path': 'spec.template.metadata.labels', 'key': string(key), 'value': string(dyn(object).spec.template.metadata.labels[key])}) +
        dyn(object).?spec.?template.?metadata.?annotations.orValue({}).map(key,
        variables.hadLabel || !variables.old.?spec.?template.?metadata.?annotations[?key].hasValue(),
        {'path': 'spec.template.metadata.annotations', 'key': string(key), 'value': string(dyn(object).spec.template.metadata.annotations[key])}) +
        dyn(object).?spec.?jobTemplate.?metadata.?labels.orValue({}).map(key,
        variables.hadLabel || !variables.old.?spec.?jobTemplate.?metadata.?labels[?key].hasValue(),
        {'path': 'spec.jobTemplate.metadata.labels', 'key': string(key), 'value': string(dyn(object).spec.jobTemplate.metadata.labels[key])}) +
        dyn(object).?spec.?jobTemplate.?metadata.?annotations.orValue({}).map(key,
        variables.hadLabel || !variables.old.?spec.?jobTemplate.?metadata.?annotations[?key].hasValue(),
        {'path': 'spec.jobTemplate.metadata.annotations', 'key': string(key), 'value': string(dyn(object).spec.jobTemplate.metadata.annotations[key])}) +
        dyn(object).?metadata.?labels.orValue({}).map(key,
        variables.hadLabel || !variables.old.?metadata.?labels[?key].hasValue(),
        {'path': 'metadata.labels', 'key': string(key), 'value': string(dyn(object).metadata.labels[key])}) +
        dyn(object).?metadata.?annotations.orValue({}).map(key,
        variables.hadLabel || !variables.old.?metadata.?annotations[?key].hasValue(),
        {'path': 'metadata.annotations', 'key': string(key), 'value': string(dyn(object).metadata.annotations[key])}) +
        []).filter(one, one.key.lowerAscii().matches('^(.{0,2}easehold|elasehold|l.{0,2}asehold|laesehold|le.{0,2}sehold|lesaehold|lea.{0,2}ehold|leaeshold|leas.{0,2}hold|leasheold|lease.{0,2}old|leaseohld|leaseh.{0,2}ld|leasehlod|leaseho.{0,2}d|leasehodl|leasehol.{0,2})((([._-]dev)?/([a-z]+[._-])*|[._-]dev[._-])(.{0,2}ock|olck|l.{0,2}ck|lcok|lo.{0,2}k|lokc|loc.{0,2})|[._-]lock)$'))
  validations:
    - expression: size(variables.misplaced) == 0
      messageExpression: >-
        variables.misplaced[0].key + ' in ' + variables.misplaced[0].path + " has no effect: remove it, and set 'leasehold.dev/lock: " +
        strings.quote(variables.misplaced[0].value) + "' in " + variables.path + 'metadata.labels'
      message: the Pods would run without their lock, because leasehold.dev/lock is not a label of the Pod template
    - expression: >-
        dyn(object).?spec.?jobTemplate.?spec.?template.?metadata.?labels[?'leasehold.dev/sidecar'].orValue('true') in ['true', 'false'] ||
        dyn(object).?spec.?jobTemplate.?spec.?template.?metadata.?labels[?'leasehold.dev/sidecar'] == variables.old.?spec.?jobTemplate.?spec.?template.?metadata.?labels[?'leasehold.dev/sidecar']
      messageExpression: >-
        'the label leasehold.dev/sidecar in spec.jobTemplate.spec.template.metadata.labels has the unknown value ' +
        strings.quote(dyn(object).spec.jobTemplate.spec.template.metadata.labels['leasehold.dev/sidecar']) + ': use "true" or "false"'
    - expression: >-
        dyn(object).?spec.?template.?metadata.?labels[?'leasehold.dev/sidecar'].orValue('true') in ['true', 'false'] ||
        dyn(object).?spec.?template.?metadata.?labels[?'leasehold.dev/sidecar'] == variables.old.?spec.?template.?metadata.?labels[?'leasehold.dev/sidecar']
      messageExpression: >-
        'the label leasehold.dev/sidecar in spec.template.metadata.labels has the unknown value ' +
        strings.quote(dyn(object).spec.template.metadata.labels['leasehold.dev/sidecar']) + ': use "true" or "false"'
    - expression: >-
        dyn(object).?spec.?jobTemplate.?metadata.?labels[?'leasehold.dev/sidecar'].orValue('true') in ['true', 'false'] ||
        dyn(object).?spec.?jobTemplate.?metadata.?labels[?'leasehold.dev/sidecar'] == variables.old.?spec.?jobTemplate.?metadata.?labels[?'leasehold.dev/sidecar']
      messageExpression: >-
        'the label leasehold.dev/sidecar in spec.jobTemplate.metadata.labels has the unknown value ' +
        strings.quote(dyn(object).spec.jobTemplate.metadata.labels['leasehold.dev/sidecar']) + ': use "true" or "false"'
    - expression: >-
        dyn(object).?metadata.?labels[?'leasehold.dev/sidecar'].orValue('true') in ['true', 'false'] ||
        dyn(object).?metadata.?labels[?'leasehold.dev/sidecar'] == variables.old.?metadata.?labels[?'leasehold.dev/sidecar']
      messageExpression: >-
        'the label leasehold.dev/sidecar in metadata.labels has the unknown value ' +
        strings.quote(dyn(object).metadata.labels['leasehold.dev/sidecar']) + ': use "true" or "false"'
---
# Rejects a workload, in any namespace, that asks for a lock or a sidecar in a way that has no effect. `leasehold doctor` has the
# same words. An update may keep an older mistake, so that the workload can still be scaled, suspended and deleted.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: 'leasehold-workload-labels'
  labels:
    app.kubernetes.io/name: 'leasehold'
    app.kubernetes.io/instance: 'leasehold'
    app.kubernetes.io/version: '0.13.0'
    app.kubernetes.io/component: operator
spec:
  policyName: 'leasehold-workload-labels'
  validationActions: [Deny]
