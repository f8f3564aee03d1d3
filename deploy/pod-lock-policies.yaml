# Written by `npm run chart` from charts/leasehold.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: 'leasehold-pod-lock-name'
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: leasehold
    app.kubernetes.io/name: leasehold
spec:
  failurePolicy: Ignore
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchExpressions:
        - { key: leasehold.dev/lock, operator: DoesNotExist }
        - { key: pod-template-hash, operator: DoesNotExist }
        - { key: controller-revision-hash, operator: DoesNotExist }
        - { key: batch.kubernetes.io/controller-uid, operator: DoesNotExist }
    resourceRules:
      - { apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods], scope: '*' }
  validations:
    - expression: >-
        !object.spec.?schedulingGates.orValue([]).exists(gate, gate.name == 'leasehold.dev/lock')
      message: >-
        the Pod has the scheduling gate leasehold.dev/lock, but no label leasehold.dev/lock: add the label, or remove the gate
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: leasehold
    app.kubernetes.io/name: leasehold
  name: leasehold-pod-lock-request
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchExpressions:
        - key: leasehold.dev/lock
          operator: Exists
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
  validations:
    - expression: request.operation != 'CREATE' || object.spec.?nodeName.orValue('')
        == ''
      messageExpression: '[dyn(dyn(object.spec))].map(_spec, "a Pod with nodeName cannot
        wait for a lock: remove it, and set ''nodeSelector: { kubernetes.io/hostname:
        " + strings.quote(_spec.nodeName) + " }'' in " + ''spec'')[0]'
    - expression:
        request.operation != 'CREATE' || object.spec.?schedulingGates.orValue([]).exists(gate,
        gate.name == 'leasehold.dev/lock')
      message: 'the Pod has the label leasehold.dev/lock but no scheduling gate, so
        it would run without the lock: add "schedulingGates: [{ name: leasehold.dev/lock
        }]" to the Pod''s spec'
    - expression: object.metadata.?labels[?'leasehold.dev/lock'].orValue('absent') !=
        ''
      message: "the label leasehold.dev/lock is empty: set it to a lock's name"
    - expression: "[dyn(object.metadata.?annotations.orValue({}))].map(_annotations,
        _annotations[?'leasehold.dev/permits'].optMap(value, value.matches('^([1-9][0-9]{0,5}|1000000)$')).orValue(true))[0]"
      message: 'the annotation leasehold.dev/permits is invalid: use a whole number
        from 1 to 1000000'
      messageExpression: '[dyn(object.metadata.?annotations.orValue({}))].map(_annotations,
        ''the annotation leasehold.dev/permits is '' + strings.quote(_annotations[''leasehold.dev/permits''])
        + ": use a whole number from 1 to 1000000")[0]'
    - expression: "[dyn(object.metadata.?annotations.orValue({}))].map(_annotations,
        _annotations[?'leasehold.dev/mode'].optMap(value, value in ['read', 'write']).orValue(true))[0]"
      message: 'the annotation leasehold.dev/mode is invalid: use read or write'
      messageExpression: '[dyn(object.metadata.?annotations.orValue({}))].map(_annotations,
        ''the annotation leasehold.dev/mode is '' + strings.quote(_annotations[''leasehold.dev/mode''])
        + ": use read or write")[0]'
    - expression: "[dyn(object.metadata.?annotations.orValue({}))].map(_annotations,
        _annotations[?'leasehold.dev/mode'].optMap(value, !('leasehold.dev/permits'
        in _annotations)).orValue(true))[0]"
      message: 'the annotation leasehold.dev/mode is invalid: remove it, or remove leasehold.dev/permits'
      messageExpression: '[dyn(object.metadata.?annotations.orValue({}))].map(_annotations,
        ''the annotation leasehold.dev/mode is '' + strings.quote(_annotations[''leasehold.dev/mode''])
        + ": remove it, or remove leasehold.dev/permits")[0]'
    - expression: "[dyn(object.metadata.?annotations.orValue({}))].map(_annotations,
        _annotations[?'leasehold.dev/until'].optMap(value, value in ['end', 'ready']
        || (value.startsWith('exited:') && value != 'exited:')).orValue(true))[0]"
      message: 'the annotation leasehold.dev/until is invalid: use end, ready or exited:<container>'
      messageExpression: '[dyn(object.metadata.?annotations.orValue({}))].map(_annotations,
        ''the annotation leasehold.dev/until is '' + strings.quote(_annotations[''leasehold.dev/until''])
        + ": use end, ready or exited:<container>")[0]'
    - expression: "[dyn(object.metadata.?annotations.orValue({}))].map(_annotations,
        [dyn(dyn(object.spec))].map(_spec, _annotations[?'leasehold.dev/until'].optMap(value,
        !value.startsWith('exited:') || _spec.containers.exists(one, value == 'exited:'
        + one.name)).orValue(true))[0])[0]"
      message: "the annotation leasehold.dev/until is invalid: name one of the Pod's
        containers"
      messageExpression: '[dyn(object.metadata.?annotations.orValue({}))].map(_annotations,
        ''the annotation leasehold.dev/until is '' + strings.quote(_annotations[''leasehold.dev/until''])
        + ": name one of the Pod''s containers")[0]'
    - expression: "[dyn(object.metadata.?annotations.orValue({}))].map(_annotations,
        [dyn(dyn(object.spec))].map(_spec, _annotations[?'leasehold.dev/until'].optMap(value,
        _spec.containers.all(one, value != 'exited:' + one.name || one.?restartPolicy.orValue(_spec.?restartPolicy.orValue('Always'))
        != 'Always')).orValue(true))[0])[0]"
      message: 'the annotation leasehold.dev/until is invalid: set restartPolicy to
        Never or OnFailure, as this annotation does not work with restartPolicy Always'
      messageExpression: '[dyn(object.metadata.?annotations.orValue({}))].map(_annotations,
        ''the annotation leasehold.dev/until is '' + strings.quote(_annotations[''leasehold.dev/until''])
        + ": set restartPolicy to Never or OnFailure, as this annotation does not work
        with restartPolicy Always")[0]'
    - expression: "[dyn(object.metadata.?annotations.orValue({}))].map(_annotations,
        [dyn(dyn(object.spec))].map(_spec, _annotations[?'leasehold.dev/until'].optMap(value,
        _spec.containers.all(one, value != 'exited:' + one.name || one.?restartPolicy.orValue('')
        != 'Never' || _spec.?restartPolicy.orValue('') == 'Never')).orValue(true))[0])[0]"
      message: "the annotation leasehold.dev/until is invalid: set the container's
        restartPolicy to OnFailure, or the Pod's to Never, as the kubelet may otherwise
        run the container again"
      messageExpression: '[dyn(object.metadata.?annotations.orValue({}))].map(_annotations,
        ''the annotation leasehold.dev/until is '' + strings.quote(_annotations[''leasehold.dev/until''])
        + ": set the container''s restartPolicy to OnFailure, or the Pod''s to Never,
        as the kubelet may otherwise run the container again")[0]'
    - expression: "[dyn(object.metadata.?annotations.orValue({}))].map(_annotations,
        _annotations[?'leasehold.dev/at-most'].optMap(value, value.matches('^[1-9]')
        && value.matches('^([0-9]{1,3}h)?([0-9]{1,5}m)?([0-9]{1,7}s)?$') && duration(value)
        <= duration('2147483s')).orValue(true))[0]"
      message: 'the annotation leasehold.dev/at-most is invalid: use a duration such
        as 90s, 10m or 1h30m, up to 596h'
      messageExpression: '[dyn(object.metadata.?annotations.orValue({}))].map(_annotations,
        ''the annotation leasehold.dev/at-most is '' + strings.quote(_annotations[''leasehold.dev/at-most''])
        + ": use a duration such as 90s, 10m or 1h30m, up to 596h")[0]'
    - expression: "[dyn(object.metadata.?annotations.orValue({}))].map(_annotations,
        _annotations[?'leasehold.dev/lock-namespace'].optMap(value, value.matches('^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$')).orValue(true))[0]"
      message: 'the annotation leasehold.dev/lock-namespace is invalid: use the name
        of a namespace'
      messageExpression: '[dyn(object.metadata.?annotations.orValue({}))].map(_annotations,
        ''the annotation leasehold.dev/lock-namespace is '' + strings.quote(_annotations[''leasehold.dev/lock-namespace''])
        + ": use the name of a namespace")[0]'
    - expression: "[dyn(object.metadata.?annotations.orValue({}))].map(_annotations,
        _annotations[?'leasehold.dev/scope'].optMap(value, value in ['pod', 'job']).orValue(true))[0]"
      message: 'the annotation leasehold.dev/scope is invalid: use pod or job'
      messageExpression: '[dyn(object.metadata.?annotations.orValue({}))].map(_annotations,
        ''the annotation leasehold.dev/scope is '' + strings.quote(_annotations[''leasehold.dev/scope''])
        + ": use pod or job")[0]'
    - expression: "[dyn(object.metadata.?annotations.orValue({}))].map(_annotations,
        _annotations[?'leasehold.dev/scope'].optMap(value, value != 'job' || (_annotations[?'leasehold.dev/until'].orValue('end')
        == 'end' && !('leasehold.dev/at-most' in _annotations))).orValue(true))[0]"
      message: 'the annotation leasehold.dev/scope is invalid: remove it, or remove
        leasehold.dev/until and leasehold.dev/at-most, which end a hold before its Job'
      messageExpression: '[dyn(object.metadata.?annotations.orValue({}))].map(_annotations,
        ''the annotation leasehold.dev/scope is '' + strings.quote(_annotations[''leasehold.dev/scope''])
        + ": remove it, or remove leasehold.dev/until and leasehold.dev/at-most, which
        end a hold before its Job")[0]'
    - expression: "[dyn(object.metadata.?annotations.orValue({}))].map(_annotations,
        _annotations[?'leasehold.dev/max-wait'].optMap(value, value == '0s' || (value.matches('^[1-9]')
        && value.matches('^([0-9]{1,3}h)?([0-9]{1,5}m)?([0-9]{1,7}s)?$') && duration(value)
        <= duration('2147483s'))).orValue(true))[0]"
      message: 'the annotation leasehold.dev/max-wait is invalid: use a duration such
        as 0s, 10m or 1h30m, up to 596h'
      messageExpression: '[dyn(object.metadata.?annotations.orValue({}))].map(_annotations,
        ''the annotation leasehold.dev/max-wait is '' + strings.quote(_annotations[''leasehold.dev/max-wait''])
        + ": use a duration such as 0s, 10m or 1h30m, up to 596h")[0]'
    - expression: "[dyn(object.metadata.?annotations.orValue({}))].map(_annotations,
        _annotations[?'leasehold.dev/on-timeout'].optMap(value, value in ['fail',
        'skip']).orValue(true))[0]"
      message: 'the annotation leasehold.dev/on-timeout is invalid: use fail or skip'
      messageExpression: '[dyn(object.metadata.?annotations.orValue({}))].map(_annotations,
        ''the annotation leasehold.dev/on-timeout is '' + strings.quote(_annotations[''leasehold.dev/on-timeout''])
        + ": use fail or skip")[0]'
    - expression: "[dyn(object.metadata.?annotations.orValue({}))].map(_annotations,
        _annotations[?'leasehold.dev/on-timeout'].optMap(value, 'leasehold.dev/max-wait'
        in _annotations).orValue(true))[0]"
      message: 'the annotation leasehold.dev/on-timeout is invalid: remove it, or add
        leasehold.dev/max-wait'
      messageExpression: '[dyn(object.metadata.?annotations.orValue({}))].map(_annotations,
        ''the annotation leasehold.dev/on-timeout is '' + strings.quote(_annotations[''leasehold.dev/on-timeout''])
        + ": remove it, or add leasehold.dev/max-wait")[0]'
    - expression: "[dyn(object.metadata.?annotations.orValue({}))].map(_annotations,
        (_annotations[?'leasehold.dev/lock-namespace'].orValue(request.namespace))
        == request.namespace || ['create', 'update'].all(verb, authorizer.serviceAccount(request.namespace,
        (object.spec.?serviceAccountName.orValue('default'))) .group('coordination.k8s.io').resource('leases').namespace((_annotations[?'leasehold.dev/lock-namespace'].orValue(request.namespace))).check(verb).allowed()))[0]"
      messageExpression: "[dyn(object.metadata.?annotations.orValue({}))].map(_annotations,
        'ServiceAccount ' + (object.spec.?serviceAccountName.orValue('default'))
        + ' may not create and update Leases in the lock namespace ' + (_annotations[?'leasehold.dev/lock-namespace'].orValue(request.namespace))
        + '. To allow it: kubectl -n ' + (_annotations[?'leasehold.dev/lock-namespace'].orValue(request.namespace))
        + ' create role pod-locks --verb=create,update --resource=leases.coordination.k8s.io'
        + '; kubectl -n ' + (_annotations[?'leasehold.dev/lock-namespace'].orValue(request.namespace))
        + ' create rolebinding pod-locks-' + request.namespace + '-' + (object.spec.?serviceAccountName.orValue('default'))
        + ' --role=pod-locks --serviceaccount=' + request.namespace + ':' + (object.spec.?serviceAccountName.orValue('default')))[0]"
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: 'leasehold-pod-lock-label'
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: leasehold
    app.kubernetes.io/name: leasehold
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchExpressions: [{ key: leasehold.dev/lock, operator: Exists }]
    resourceRules:
      - { apiGroups: [''], apiVersions: [v1], operations: [UPDATE], resources: [pods], scope: '*' }
  validations:
    - expression: >-
        request.operation != 'UPDATE' || 'leasehold.dev/lock' in oldObject.metadata.?labels.orValue({}) ||
        object.spec.?schedulingGates.orValue([]).exists(gate, gate.name == 'leasehold.dev/lock')
      message: >-
        the label leasehold.dev/lock cannot be added to an existing Pod, which would run without the lock:
        add the label to the Pod template, and replace the Pod
    # The operator may have queued the Pod already. The Pod would then hold or block a lock that it no longer names.
    - expression: >-
        !object.spec.?schedulingGates.orValue([]).exists(gate, gate.name == 'leasehold.dev/lock') || (
        object.metadata.?annotations[?'leasehold.dev/lock-namespace'].orValue('') == oldObject.metadata.?annotations[?'leasehold.dev/lock-namespace'].orValue('') &&
        [oldObject.metadata.?labels[?'leasehold.dev/lock'].orValue('')].all(before,
        before == '' || object.metadata.?labels[?'leasehold.dev/lock'].orValue(before) == before))
      message: >-
        the lock and the lock namespace of a waiting Pod cannot be changed: change the Pod template, and replace the Pod
    # The operator of another release has an unknown name, but every operator writes a new fencing token as it removes the gate.
    - expression: >-
        !oldObject.spec.?schedulingGates.orValue([]).exists(gate, gate.name == 'leasehold.dev/lock') ||
        object.spec.?schedulingGates.orValue([]).exists(gate, gate.name == 'leasehold.dev/lock') ||
        !('leasehold.dev/lock' in object.metadata.?labels.orValue({})) ||
        request.userInfo.username == 'system:serviceaccount:leasehold:leasehold-operator' ||
        (!(object.metadata.?annotations[?'leasehold.dev/fence'].orValue('') in ['', string(oldObject.metadata.?annotations[?'leasehold.dev/fence'].orValue(''))]) &&
        authorizer.group('coordination.k8s.io').resource('leases').namespace(request.namespace).check('update').allowed())
      reason: Forbidden
      messageExpression: >-
        'only the operator of leasehold removes the scheduling gate leasehold.dev/lock, when the Pod holds its lock. ' +
        'To run the Pod without the lock, remove its label too: kubectl patch pod ' + request.name + ' -n ' + request.namespace + " -p '" +
        '{"metadata":{"labels":{"leasehold.dev/lock":null}},"spec":{"schedulingGates":[{"name":"leasehold.dev/lock","$patch":"delete"}]}}' + "'"
---
# Rejects a new Pod that has the gate, but names no lock.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: 'leasehold-pod-lock-name'
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: leasehold
    app.kubernetes.io/name: leasehold
spec:
  policyName: 'leasehold-pod-lock-name'
  validationActions: [Deny]
---
# Rejects a new Pod that would run without its lock, or would never start.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: 'leasehold-pod-lock-request'
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: leasehold
    app.kubernetes.io/name: leasehold
spec:
  policyName: 'leasehold-pod-lock-request'
  validationActions: [Deny]
---
# Rejects updates after which a Pod would run without the lock that its label names.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: 'leasehold-pod-lock-label'
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: leasehold
    app.kubernetes.io/name: leasehold
spec:
  policyName: 'leasehold-pod-lock-label'
  validationActions: [Deny]
