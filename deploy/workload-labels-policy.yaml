# Written by `npm run chart` from charts/leasehold.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: leasehold
    app.kubernetes.io/name: leasehold
  name: leasehold-workload-labels
spec:
  failurePolicy: Ignore
  matchConditions:
    - expression:
        "!object.metadata.?ownerReferences.orValue([]).exists(owner, owner.?controller.orValue(false)
        && (owner.apiVersion in ['apps/v1', 'batch/v1'] || owner.kind == 'ReplicationController'))"
      name: has-no-built-in-owner
    - expression: ( dyn(object).?metadata.?labels.orValue({}).map(key, string(key))
        + dyn(object).?metadata.?annotations.orValue({}).map(key, string(key)) + dyn(object).?spec.?schedulingGates.orValue([]).map(gate,
        string(gate.name)) + dyn(object).?spec.?template.?metadata.?labels.orValue({}).map(key,
        string(key)) + dyn(object).?spec.?template.?metadata.?annotations.orValue({}).map(key,
        string(key)) + dyn(object).?spec.?template.?spec.?schedulingGates.orValue([]).map(gate,
        string(gate.name)) + dyn(object).?spec.?jobTemplate.?metadata.?labels.orValue({}).map(key,
        string(key)) + dyn(object).?spec.?jobTemplate.?metadata.?annotations.orValue({}).map(key,
        string(key)) + dyn(object).?spec.?jobTemplate.?spec.?schedulingGates.orValue([]).map(gate,
        string(gate.name)) + dyn(object).?spec.?jobTemplate.?spec.?template.?metadata.?labels.orValue({}).map(key,
        string(key)) + dyn(object).?spec.?jobTemplate.?spec.?template.?metadata.?annotations.orValue({}).map(key,
        string(key)) + dyn(object).?spec.?jobTemplate.?spec.?template.?spec.?schedulingGates.orValue([]).map(gate,
        string(gate.name)) + []).exists(key, key.lowerAscii().matches('^(.{0,2}easehold|elasehold|l.{0,2}asehold|laesehold|le.{0,2}sehold|lesaehold|lea.{0,2}ehold|leaeshold|leas.{0,2}hold|leasheold|lease.{0,2}old|leaseohld|leaseh.{0,2}ld|leasehlod|leaseho.{0,2}d|leasehodl|leasehol.{0,2})'))
      name: mentions-leasehold
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - apiGroups:
          - ''
        apiVersions:
          - v1
        operations:
          - CREATE
        resources:
          - pods
        scope: '*'
      - apiGroups:
          - ''
        apiVersions:
          - v1
        operations:
          - CREATE
          - UPDATE
        resources:
          - replicationcontrollers
        scope: '*'
      - apiGroups:
          - apps
        apiVersions:
          - v1
        operations:
          - CREATE
          - UPDATE
        resources:
          - deployments
          - replicasets
          - statefulsets
          - daemonsets
        scope: '*'
      - apiGroups:
          - batch
        apiVersions:
          - v1
        operations:
          - CREATE
          - UPDATE
        resources:
          - jobs
          - cronjobs
        scope: '*'
  validations:
    - expression: "[dyn((request.kind.kind) == 'Pod' ? dyn(object) : (request.kind.kind)
        == 'CronJob' ? dyn(object).spec.jobTemplate.spec.template : dyn(object).spec.template)].map(_template,
        [dyn(_template.?metadata.?labels.orValue({}))].map(_labels, [dyn(request.operation
        == 'UPDATE' ? dyn(oldObject) : dyn({}))].map(_old, [dyn(('leasehold.dev/lock'
        in _labels) ? [] : ( dyn(object).?spec.?jobTemplate.?spec.?template.?metadata.?labels.orValue({}).map(key,
        (_old.?spec.?template.?metadata.?labels[?'leasehold.dev/lock'].hasValue()
        || _old.?spec.?jobTemplate.?spec.?template.?metadata.?labels[?'leasehold.dev/lock'].hasValue())
        || !_old.?spec.?jobTemplate.?spec.?template.?metadata.?labels[?key].hasValue(),
        {'path': 'spec.jobTemplate.spec.template.metadata.labels', 'key': string(key),
        'value': string(dyn(object).spec.jobTemplate.spec.template.metadata.labels[key])})
        + dyn(object).?spec.?jobTemplate.?spec.?template.?metadata.?annotations.orValue({}).map(key,
        (_old.?spec.?template.?metadata.?labels[?'leasehold.dev/lock'].hasValue()
        || _old.?spec.?jobTemplate.?spec.?template.?metadata.?labels[?'leasehold.dev/lock'].hasValue())
        || !_old.?spec.?jobTemplate.?spec.?template.?metadata.?annotations[?key].hasValue(),
        {'path': 'spec.jobTemplate.spec.template.metadata.annotations', 'key':
        string(key), 'value': string(dyn(object).spec.jobTemplate.spec.template.metadata.annotations[key])})
        + dyn(object).?spec.?template.?metadata.?labels.orValue({}).map(key, (_old.?spec.?template.?metadata.?labels[?'leasehold.dev/lock'].hasValue()
        || _old.?spec.?jobTemplate.?spec.?template.?metadata.?labels[?'leasehold.dev/lock'].hasValue())
        || !_old.?spec.?template.?metadata.?labels[?key].hasValue(), {'path': 'spec.template.metadata.labels',
        'key': string(key), 'value': string(dyn(object).spec.template.metadata.labels[key])})
        + dyn(object).?spec.?template.?metadata.?annotations.orValue({}).map(key, (_old.?spec.?template.?metadata.?labels[?'leasehold.dev/lock'].hasValue()
        || _old.?spec.?jobTemplate.?spec.?template.?metadata.?labels[?'leasehold.dev/lock'].hasValue())
        || !_old.?spec.?template.?metadata.?annotations[?key].hasValue(), {'path':
        'spec.template.metadata.annotations', 'key': string(key), 'value': string(dyn(object).spec.template.metadata.annotations[key])})
        + dyn(object).?spec.?jobTemplate.?metadata.?labels.orValue({}).map(key, (_old.?spec.?template.?metadata.?labels[?'leasehold.dev/lock'].hasValue()
        || _old.?spec.?jobTemplate.?spec.?template.?metadata.?labels[?'leasehold.dev/lock'].hasValue())
        || !_old.?spec.?jobTemplate.?metadata.?labels[?key].hasValue(), {'path': 'spec.jobTemplate.metadata.labels',
        'key': string(key), 'value': string(dyn(object).spec.jobTemplate.metadata.labels[key])})
        + dyn(object).?spec.?jobTemplate.?metadata.?annotations.orValue({}).map(key,
        (_old.?spec.?template.?metadata.?labels[?'leasehold.dev/lock'].hasValue()
        || _old.?spec.?jobTemplate.?spec.?template.?metadata.?labels[?'leasehold.dev/lock'].hasValue())
        || !_old.?spec.?jobTemplate.?metadata.?annotations[?key].hasValue(), {'path':
        'spec.jobTemplate.metadata.annotations', 'key': string(key), 'value':
        string(dyn(object).spec.jobTemplate.metadata.annotations[key])}) + dyn(object).?metadata.?labels.orValue({}).map(key,
        (_old.?spec.?template.?metadata.?labels[?'leasehold.dev/lock'].hasValue()
        || _old.?spec.?jobTemplate.?spec.?template.?metadata.?labels[?'leasehold.dev/lock'].hasValue())
        || !_old.?metadata.?labels[?key].hasValue(), {'path': 'metadata.labels',
        'key': string(key), 'value': string(dyn(object).metadata.labels[key])})
        + dyn(object).?metadata.?annotations.orValue({}).map(key, (_old.?spec.?template.?metadata.?labels[?'leasehold.dev/lock'].hasValue()
        || _old.?spec.?jobTemplate.?spec.?template.?metadata.?labels[?'leasehold.dev/lock'].hasValue())
        || !_old.?metadata.?annotations[?key].hasValue(), {'path': 'metadata.annotations',
        'key': string(key), 'value': string(dyn(object).metadata.annotations[key])})
        + []).filter(one, one.key.lowerAscii().matches('^(.{0,2}easehold|elasehold|l.{0,2}asehold|laesehold|le.{0,2}sehold|lesaehold|lea.{0,2}ehold|leaeshold|leas.{0,2}hold|leasheold|lease.{0,2}old|leaseohld|leaseh.{0,2}ld|leasehlod|leaseho.{0,2}d|leasehodl|leasehol.{0,2})((([._-]dev)?/([a-z]+[._-])*|[._-]dev[._-])(.{0,2}ock|olck|l.{0,2}ck|lcok|lo.{0,2}k|lokc|loc.{0,2})|[._-][a-z]+/locks?|[._-]lock)$')))].map(_misplaced,
        size(_misplaced) == 0)[0])[0])[0])[0]"
      message: the Pods would run without their lock, because leasehold.dev/lock is
        not a label of the Pod template
      messageExpression: '[dyn((request.kind.kind) == ''Pod'' ? dyn(object) : (request.kind.kind)
        == ''CronJob'' ? dyn(object).spec.jobTemplate.spec.template : dyn(object).spec.template)].map(_template,
        [dyn(_template.?metadata.?labels.orValue({}))].map(_labels, [dyn(request.operation
        == ''UPDATE'' ? dyn(oldObject) : dyn({}))].map(_old, [dyn((''leasehold.dev/lock''
        in _labels) ? [] : ( dyn(object).?spec.?jobTemplate.?spec.?template.?metadata.?labels.orValue({}).map(key,
        (_old.?spec.?template.?metadata.?labels[?''leasehold.dev/lock''].hasValue()
        || _old.?spec.?jobTemplate.?spec.?template.?metadata.?labels[?''leasehold.dev/lock''].hasValue())
        || !_old.?spec.?jobTemplate.?spec.?template.?metadata.?labels[?key].hasValue(),
        {''path'': ''spec.jobTemplate.spec.template.metadata.labels'', ''key'': string(key),
        ''value'': string(dyn(object).spec.jobTemplate.spec.template.metadata.labels[key])})
        + dyn(object).?spec.?jobTemplate.?spec.?template.?metadata.?annotations.orValue({}).map(key,
        (_old.?spec.?template.?metadata.?labels[?''leasehold.dev/lock''].hasValue()
        || _old.?spec.?jobTemplate.?spec.?template.?metadata.?labels[?''leasehold.dev/lock''].hasValue())
        || !_old.?spec.?jobTemplate.?spec.?template.?metadata.?annotations[?key].hasValue(),
        {''path'': ''spec.jobTemplate.spec.template.metadata.annotations'', ''key'':
        string(key), ''value'': string(dyn(object).spec.jobTemplate.spec.template.metadata.annotations[key])})
        + dyn(object).?spec.?template.?metadata.?labels.orValue({}).map(key, (_old.?spec.?template.?metadata.?labels[?''leasehold.dev/lock''].hasValue()
        || _old.?spec.?jobTemplate.?spec.?template.?metadata.?labels[?''leasehold.dev/lock''].hasValue())
        || !_old.?spec.?template.?metadata.?labels[?key].hasValue(), {''path'': ''spec.template.metadata.labels'',
        ''key'': string(key), ''value'': string(dyn(object).spec.template.metadata.labels[key])})
        + dyn(object).?spec.?template.?metadata.?annotations.orValue({}).map(key, (_old.?spec.?template.?metadata.?labels[?''leasehold.dev/lock''].hasValue()
        || _old.?spec.?jobTemplate.?spec.?template.?metadata.?labels[?''leasehold.dev/lock''].hasValue())
        || !_old.?spec.?template.?metadata.?annotations[?key].hasValue(), {''path'':
        ''spec.template.metadata.annotations'', ''key'': string(key), ''value'': string(dyn(object).spec.template.metadata.annotations[key])})
        + dyn(object).?spec.?jobTemplate.?metadata.?labels.orValue({}).map(key, (_old.?spec.?template.?metadata.?labels[?''leasehold.dev/lock''].hasValue()
        || _old.?spec.?jobTemplate.?spec.?template.?metadata.?labels[?''leasehold.dev/lock''].hasValue())
        || !_old.?spec.?jobTemplate.?metadata.?labels[?key].hasValue(), {''path'': ''spec.jobTemplate.metadata.labels'',
        ''key'': string(key), ''value'': string(dyn(object).spec.jobTemplate.metadata.labels[key])})
        + dyn(object).?spec.?jobTemplate.?metadata.?annotations.orValue({}).map(key,
        (_old.?spec.?template.?metadata.?labels[?''leasehold.dev/lock''].hasValue()
        || _old.?spec.?jobTemplate.?spec.?template.?metadata.?labels[?''leasehold.dev/lock''].hasValue())
        || !_old.?spec.?jobTemplate.?metadata.?annotations[?key].hasValue(), {''path'':
        ''spec.jobTemplate.metadata.annotations'', ''key'': string(key), ''value'':
        string(dyn(object).spec.jobTemplate.metadata.annotations[key])}) + dyn(object).?metadata.?labels.orValue({}).map(key,
        (_old.?spec.?template.?metadata.?labels[?''leasehold.dev/lock''].hasValue()
        || _old.?spec.?jobTemplate.?spec.?template.?metadata.?labels[?''leasehold.dev/lock''].hasValue())
        || !_old.?metadata.?labels[?key].hasValue(), {''path'': ''metadata.labels'',
        ''key'': string(key), ''value'': string(dyn(object).metadata.labels[key])})
        + dyn(object).?metadata.?annotations.orValue({}).map(key, (_old.?spec.?template.?metadata.?labels[?''leasehold.dev/lock''].hasValue()
        || _old.?spec.?jobTemplate.?spec.?template.?metadata.?labels[?''leasehold.dev/lock''].hasValue())
        || !_old.?metadata.?annotations[?key].hasValue(), {''path'': ''metadata.annotations'',
        ''key'': string(key), ''value'': string(dyn(object).metadata.annotations[key])})
        + []).filter(one, one.key.lowerAscii().matches(''^(.{0,2}easehold|elasehold|l.{0,2}asehold|laesehold|le.{0,2}sehold|lesaehold|lea.{0,2}ehold|leaeshold|leas.{0,2}hold|leasheold|lease.{0,2}old|leaseohld|leaseh.{0,2}ld|leasehlod|leaseho.{0,2}d|leasehodl|leasehol.{0,2})((([._-]dev)?/([a-z]+[._-])*|[._-]dev[._-])(.{0,2}ock|olck|l.{0,2}ck|lcok|lo.{0,2}k|lokc|loc.{0,2})|[._-][a-z]+/locks?|[._-]lock)$'')))].map(_misplaced,
        _misplaced[0].key + '' in '' + _misplaced[0].path + " has no effect: remove
        it, and set ''leasehold.dev/lock: " + strings.quote(_misplaced[0].value) + "''
        in " + ((request.kind.kind) == ''Pod'' ? '''' : (request.kind.kind) == ''CronJob''
        ? ''spec.jobTemplate.spec.template.'' : ''spec.template.'') + ''metadata.labels'')[0])[0])[0])[0]'
    - expression: "[dyn(request.operation == 'UPDATE' ? dyn(oldObject) : dyn({}))].map(_old,
        dyn(object).?spec.?jobTemplate.?spec.?template.?metadata.?labels[?'leasehold.dev/sidecar'].orValue('true')
        in ['true', 'false'] || dyn(object).?spec.?jobTemplate.?spec.?template.?metadata.?labels[?'leasehold.dev/sidecar']
        == _old.?spec.?jobTemplate.?spec.?template.?metadata.?labels[?'leasehold.dev/sidecar'])[0]"
      messageExpression:
        '''the label leasehold.dev/sidecar in spec.jobTemplate.spec.template.metadata.labels
        has the unknown value '' + strings.quote(dyn(object).spec.jobTemplate.spec.template.metadata.labels[''leasehold.dev/sidecar''])
        + '': use "true" or "false"'''
    - expression: "[dyn(request.operation == 'UPDATE' ? dyn(oldObject) : dyn({}))].map(_old,
        dyn(object).?spec.?template.?metadata.?labels[?'leasehold.dev/sidecar'].orValue('true')
        in ['true', 'false'] || dyn(object).?spec.?template.?metadata.?labels[?'leasehold.dev/sidecar']
        == _old.?spec.?template.?metadata.?labels[?'leasehold.dev/sidecar'])[0]"
      messageExpression: '''the label leasehold.dev/sidecar in spec.template.metadata.labels
        has the unknown value '' + strings.quote(dyn(object).spec.template.metadata.labels[''leasehold.dev/sidecar''])
        + '': use "true" or "false"'''
    - expression: "[dyn(request.operation == 'UPDATE' ? dyn(oldObject) : dyn({}))].map(_old,
        dyn(object).?spec.?jobTemplate.?metadata.?labels[?'leasehold.dev/sidecar'].orValue('true')
        in ['true', 'false'] || dyn(object).?spec.?jobTemplate.?metadata.?labels[?'leasehold.dev/sidecar']
        == _old.?spec.?jobTemplate.?metadata.?labels[?'leasehold.dev/sidecar'])[0]"
      messageExpression: '''the label leasehold.dev/sidecar in spec.jobTemplate.metadata.labels
        has the unknown value '' + strings.quote(dyn(object).spec.jobTemplate.metadata.labels[''leasehold.dev/sidecar''])
        + '': use "true" or "false"'''
    - expression: "[dyn(request.operation == 'UPDATE' ? dyn(oldObject) : dyn({}))].map(_old,
        dyn(object).?metadata.?labels[?'leasehold.dev/sidecar'].orValue('true')
        in ['true', 'false'] || dyn(object).?metadata.?labels[?'leasehold.dev/sidecar']
        == _old.?metadata.?labels[?'leasehold.dev/sidecar'])[0]"
      messageExpression: '''the label leasehold.dev/sidecar in metadata.labels has the
        unknown value '' + strings.quote(dyn(object).metadata.labels[''leasehold.dev/sidecar''])
        + '': use "true" or "false"'''
---
# Rejects a workload, in any namespace, that asks for a lock or a sidecar in a way that has no effect. `leasehold doctor` has the
# same words. An update may keep an older mistake, so that the workload can still be scaled, suspended and deleted.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: 'leasehold-workload-labels'
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: leasehold
    app.kubernetes.io/name: leasehold
spec:
  policyName: 'leasehold-workload-labels'
  validationActions: [Deny]
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    excludeResourceRules:
      - { apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods], scope: '*' }
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: 'leasehold-workload-labels-pods'
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: leasehold
    app.kubernetes.io/name: leasehold
spec:
  policyName: 'leasehold-workload-labels'
  validationActions: [Deny]
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchExpressions:
        - key: leasehold.dev/sidecar
          operator: Exists
    resourceRules:
      - { apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods], scope: '*' }
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: 'leasehold-workload-labels-other-pods'
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: leasehold
    app.kubernetes.io/name: leasehold
spec:
  policyName: 'leasehold-workload-labels'
  validationActions: [Deny]
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchExpressions:
        - key: leasehold.dev/sidecar
          operator: DoesNotExist
        - key: pod-template-hash
          operator: DoesNotExist
        - key: controller-revision-hash
          operator: DoesNotExist
        - key: batch.kubernetes.io/controller-uid
          operator: DoesNotExist
    resourceRules:
      - { apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods], scope: '*' }
