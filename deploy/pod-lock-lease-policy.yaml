# Written by `npm run chart` from charts/leasehold.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: leasehold
    app.kubernetes.io/name: leasehold
  name: leasehold-pod-lock-lease
spec:
  failurePolicy: Ignore
  matchConditions:
    - expression: '!dyn(request.options).?preconditions.?resourceVersion.hasValue()'
      name: is-unconditional
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchExpressions:
        - key: leasehold.dev/role
          operator: In
          values:
            - lock
            - session
    resourceRules:
      - apiGroups:
          - coordination.k8s.io
        apiVersions:
          - v1
        operations:
          - DELETE
        resources:
          - leases
        scope: '*'
  validations:
    - expression:
        size((oldObject.metadata.?annotations.orValue({}) .filter(key, key.startsWith('holder.leasehold.dev/')
        && oldObject.metadata.annotations[key].contains(' pod=')) .map(key, string(oldObject.metadata.annotations[key]))))
        == 0 || (namespaceObject.status.phase == 'Terminating')
      message: 'a Pod holds this lock: delete the Pod, or use kubectl leasehold release
        --force'
      messageExpression: "(((oldObject.metadata.?annotations.orValue({}) .filter(key,
        key.startsWith('holder.leasehold.dev/') && oldObject.metadata.annotations[key].contains('
        pod=')) .map(key, string(oldObject.metadata.annotations[key])))[0].find('
        job=[^ /]+').replace(' job=', '')) == '' ? 'Pod ' + ((oldObject.metadata.?annotations.orValue({})
        .filter(key, key.startsWith('holder.leasehold.dev/') && oldObject.metadata.annotations[key].contains('
        pod=')) .map(key, string(oldObject.metadata.annotations[key])))[0].find('
        name=[^ ]+').replace(' name=', '').split('/'))[1] : 'Job ' + ((oldObject.metadata.?annotations.orValue({})
        .filter(key, key.startsWith('holder.leasehold.dev/') && oldObject.metadata.annotations[key].contains('
        pod=')) .map(key, string(oldObject.metadata.annotations[key])))[0].find('
        job=[^ /]+').replace(' job=', ''))) + ' holds this lock, and would keep
        running without it. ' + (((oldObject.metadata.?annotations.orValue({}) .filter(key,
        key.startsWith('holder.leasehold.dev/') && oldObject.metadata.annotations[key].contains('
        pod=')) .map(key, string(oldObject.metadata.annotations[key])))[0].find('
        name=[^ ]+').replace(' name=', '').split('/'))[0] == request.namespace
        ? 'To release the lock: kubectl delete ' + (((oldObject.metadata.?annotations.orValue({})
        .filter(key, key.startsWith('holder.leasehold.dev/') && oldObject.metadata.annotations[key].contains('
        pod=')) .map(key, string(oldObject.metadata.annotations[key])))[0].find('
        job=[^ /]+').replace(' job=', '')) == '' ? 'Pod ' + ((oldObject.metadata.?annotations.orValue({})
        .filter(key, key.startsWith('holder.leasehold.dev/') && oldObject.metadata.annotations[key].contains('
        pod=')) .map(key, string(oldObject.metadata.annotations[key])))[0].find('
        name=[^ ]+').replace(' name=', '').split('/'))[1] : 'Job ' + ((oldObject.metadata.?annotations.orValue({})
        .filter(key, key.startsWith('holder.leasehold.dev/') && oldObject.metadata.annotations[key].contains('
        pod=')) .map(key, string(oldObject.metadata.annotations[key])))[0].find('
        job=[^ /]+').replace(' job=', ''))).lowerAscii() : 'To check that ' +
        (((oldObject.metadata.?annotations.orValue({}) .filter(key, key.startsWith('holder.leasehold.dev/')
        && oldObject.metadata.annotations[key].contains(' pod=')) .map(key, string(oldObject.metadata.annotations[key])))[0].find('
        job=[^ /]+').replace(' job=', '')) == '' ? 'Pod ' + ((oldObject.metadata.?annotations.orValue({})
        .filter(key, key.startsWith('holder.leasehold.dev/') && oldObject.metadata.annotations[key].contains('
        pod=')) .map(key, string(oldObject.metadata.annotations[key])))[0].find('
        name=[^ ]+').replace(' name=', '').split('/'))[1] : 'Job ' + ((oldObject.metadata.?annotations.orValue({})
        .filter(key, key.startsWith('holder.leasehold.dev/') && oldObject.metadata.annotations[key].contains('
        pod=')) .map(key, string(oldObject.metadata.annotations[key])))[0].find('
        job=[^ /]+').replace(' job=', ''))).split(' ')[0] + ': kubectl leasehold
        describe ' + oldObject.metadata.name) + ' -n ' + request.namespace + ';
        to take the lock from a Pod that may still run: kubectl leasehold release '
        + oldObject.metadata.name + ' -n ' + request.namespace + ' --force'"
      reason: Forbidden
    - expression: "!('leasehold.dev/locking-pod' in oldObject.metadata.labels) ||
        oldObject.?spec.?holderIdentity.orValue('') == '' || (namespaceObject.status.phase
        == 'Terminating')"
      messageExpression: "'this is the session of Pod ' + oldObject.spec.holderIdentity
        + ', which would lose its lock. Delete the Pod, and the operator deletes the
        session' + '; to take the lock from a Pod that may still run: kubectl leasehold
        revoke ' + oldObject.metadata.name + ' -n ' + request.namespace + ' --now'"
      reason: Forbidden
---
# Rejects `kubectl delete` of a Pod's lock or session. The next Pod would start while the holder still runs.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: 'leasehold-pod-lock-lease'
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: leasehold
    app.kubernetes.io/name: leasehold
spec:
  policyName: 'leasehold-pod-lock-lease'
  validationActions: [Deny]
  matchResources:
    matchPolicy: Equivalent
    # Without a selector, nobody could delete what a removed namespace has left behind, whatever the failurePolicy.
    namespaceSelector:
      matchExpressions: [{ key: kubernetes.io/metadata.name, operator: Exists }]
    objectSelector: {}
