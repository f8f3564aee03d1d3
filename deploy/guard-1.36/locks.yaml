# Written by `npm run chart` from deploy/guard/locks.yaml, which it replaces on Kubernetes 1.36 and later. There the API
# server itself marks the writes that take others out of a lock, and asks the sessions for these alone.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata:
  name: leasehold-guard-mark
spec:
  failurePolicy: Fail
  reinvocationPolicy: Never
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - scope: '*'
        apiGroups:
          - coordination.k8s.io
        apiVersions:
          - '*'
        operations:
          - UPDATE
        resources:
          - leases
  matchConditions:
    - name: mark-is-wrong
      expression: >-
        has(object.metadata.labels) && ('leasehold.dev/settles' in object.metadata.?labels.orValue({})) !=
        ((oldObject.metadata.?labels[?'leasehold.dev/role'].orValue('') == 'lock' &&
        oldObject.metadata.?annotations.orValue({}).size() <= 160 &&
        oldObject.metadata.?annotations.orValue({}).exists(key, !(key in object.metadata.?annotations.orValue({})) &&
        (key.startsWith('holder.leasehold.dev/') || (key.startsWith('queue.leasehold.dev/') &&
        oldObject.metadata.annotations[key].split(' ').filter(field, field.startsWith('uid=') ||
        field.startsWith('principal=')) != object.metadata.?annotations[?('holder.leasehold.dev/' +
        key.substring(20))].orValue('').split(' ') .filter(field, field.startsWith('uid=') ||
        field.startsWith('principal=')))) && !(' ' + oldObject.metadata.annotations[key] + ' ').contains(' principal=' +
        ( 'authentication.kubernetes.io/pod-uid' in request.userInfo.?extra.orValue({}) ? 'pod:' +
        request.userInfo.extra['authentication.kubernetes.io/pod-uid'][0] : 'user:' +
        request.userInfo.username.replace('%', '%25').replace(' ', '%20')) + ' '))) && (['settle', 'steal'].all(verb,
        !authorizer.group('coordination.k8s.io').resource('leases')
        .namespace(request.namespace).name(oldObject.metadata.name).check(verb).allowed())))
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          'leasehold.dev/settles' in object.metadata.?labels.orValue({}) ? [JSONPatch{op: 'remove', path:
          '/metadata/labels/' + jsonpatch.escapeKey('leasehold.dev/settles')}] : [JSONPatch{op: 'add', path:
          '/metadata/labels/' + jsonpatch.escapeKey('leasehold.dev/settles'), value: 'others'}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: leasehold-guard-mark
spec:
  policyName: leasehold-guard-mark
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        - key: leasehold.dev/guard
          operator: In
          values:
            - enforced
            - warn
    objectSelector:
      matchLabels:
        leasehold.dev/role: lock
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: leasehold-guard-locks
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    resourceRules:
      - apiGroups:
          - coordination.k8s.io
        apiVersions:
          - '*'
        operations:
          - CREATE
          - UPDATE
          - DELETE
        resources:
          - leases
  matchConditions:
    - name: lock
      expression: >-
        [object, oldObject].exists(lease, lease != null && lease.metadata.?labels[?'leasehold.dev/role'].orValue('') ==
        'lock')
    - name: not-unchanged
      expression: object != oldObject
    - name: not-the-garbage-collector
      expression: >-
        !(request.userInfo.username in [ 'system:serviceaccount:kube-system:namespace-controller',
        'system:serviceaccount:kube-system:generic-garbage-collector', 'system:kube-controller-manager'])
    - name: not-break-glass
      expression: >-
        !authorizer.group('coordination.k8s.io').resource('leases').namespace(request.namespace) .name(oldObject == null
        ? request.name : oldObject.metadata.name).check('steal').allowed()
  variables:
    - name: me
      expression: >-
        'authentication.kubernetes.io/pod-uid' in request.userInfo.?extra.orValue({}) ? 'pod:' +
        request.userInfo.extra['authentication.kubernetes.io/pod-uid'][0] : 'user:' +
        request.userInfo.username.replace('%', '%25').replace(' ', '%20')
    - name: mark
      expression: "' principal=' + dyn(variables).me + ' '"
    - name: update
      expression: request.operation == 'UPDATE'
    - name: write
      expression: request.operation != 'DELETE'
    - name: before
      expression: 'oldObject == null ? {} : oldObject.metadata.?annotations.orValue({})'
    - name: after
      expression: 'object == null ? {} : object.metadata.?annotations.orValue({})'
    - name: bounded
      expression: dyn(variables).before.size() <= 160 && dyn(variables).after.size() <= 160
    - name: annotated
      expression: >-
        !dyn(variables).bounded ? [] : dyn(variables).before.filter(key, !(key in dyn(variables).after)) +
        dyn(variables).after.filter(key, !(key in dyn(variables).before) || dyn(variables).after[key] !=
        dyn(variables).before[key])
    - name: removed
      expression: dyn(variables).annotated.filter(key, !(key in dyn(variables).after) && key.contains('leasehold.dev/'))
    - name: added
      expression: dyn(variables).annotated.filter(key, !(key in dyn(variables).before) && key.contains('leasehold.dev/'))
    - name: changed
      expression: >-
        dyn(variables).annotated.filter(key, key in dyn(variables).before && key in dyn(variables).after &&
        key.contains('leasehold.dev/'))
    - name: oldLabels
      expression: 'oldObject == null ? {} : oldObject.metadata.?labels.orValue({})'
    - name: newLabels
      expression: 'object == null ? {} : object.metadata.?labels.orValue({})'
    - name: labelled
      expression: >-
        !dyn(variables).update || dyn(variables).newLabels == dyn(variables).oldLabels ? [] :
        dyn(variables).oldLabels.filter(key, !(key in dyn(variables).newLabels)) + dyn(variables).newLabels.filter(key,
        dyn(variables).newLabels[?key] != dyn(variables).oldLabels[?key])
    - name: foreign
      expression: >-
        dyn(variables).update ? (dyn(variables).labelled + dyn(variables).annotated).filter(key,
        !key.contains('leasehold.dev/')) : []
    - name: protectedKeys
      expression: >-
        ['argocd.argoproj.io/', 'app.kubernetes.io/instance', 'applyset.kubernetes.io/', 'kapp.k14s.io/',
        'cleanup.kyverno.io/', 'janitor/', 'k8s-ttl-controller.twin.sh/']
    - name: protected
      expression: dyn(variables).foreign.filter(key, dyn(variables).protectedKeys.exists(prefix, key.startsWith(prefix)))
    - name: arrivalMarks
      expression: >-
        ['leasehold-arrival-0', 'leasehold-arrival-1', 'leasehold-arrival-2', 'leasehold-arrival-3',
        'leasehold-arrival-4', 'leasehold-arrival-5', 'leasehold-arrival-6', 'leasehold-arrival-7'].filter(key, key in
        dyn(variables).after)
    - name: oversized
      expression: >-
        dyn(variables).labelled.filter(key, !key.contains('leasehold.dev/') && !(key in dyn(variables).oldLabels) &&
        dyn(variables).newLabels.filter(other, !other.contains('leasehold.dev/')).size() > 32) +
        dyn(variables).annotated.filter(key, !key.contains('leasehold.dev/') && key in dyn(variables).after &&
        (dyn(variables).after[key].size() > 1024 || (!(key in dyn(variables).before) && !(key in
        dyn(variables).arrivalMarks) && dyn(variables).after.filter(other, !other.contains('leasehold.dev/')).size() -
        dyn(variables).arrivalMarks.size() > 16)))
    - name: holdersBefore
      expression: "dyn(variables).bounded ? dyn(variables).before.filter(key, key.startsWith('holder.leasehold.dev/')) : []"
    - name: holdersAfter
      expression: "dyn(variables).bounded ? dyn(variables).after.filter(key, key.startsWith('holder.leasehold.dev/')) : []"
    - name: queueAfter
      expression: "dyn(variables).bounded ? dyn(variables).after.filter(key, key.startsWith('queue.leasehold.dev/')) : []"
    - name: holdersAdded
      expression: dyn(variables).added.filter(key, key.startsWith('holder.leasehold.dev/'))
    - name: granted
      expression: dyn(variables).holdersAdded.filter(key, ('queue.leasehold.dev/' + key.substring(21)) in dyn(variables).removed)
    - name: entered
      expression: dyn(variables).holdersAdded.filter(key, !(key in dyn(variables).granted))
    - name: podsAdded
      expression: >-
        (dyn(variables).added + dyn(variables).changed).filter(key, (key.startsWith('queue.leasehold.dev/') || key in
        dyn(variables).entered) && dyn(variables).after[key].contains(' pod='))
    - name: taken
      expression: >-
        dyn(variables).removed.filter(key, key.startsWith('holder.leasehold.dev/') && !(' ' + dyn(variables).before[key]
        + ' ').contains(dyn(variables).mark))
    - name: dropped
      expression: >-
        dyn(variables).removed.filter(key, key.startsWith('queue.leasehold.dev/') && dyn(variables).before[key].split('
        ').filter(field, field.startsWith('uid=') || field.startsWith('principal=')) !=
        dyn(variables).after[?('holder.leasehold.dev/' + key.substring(20))].orValue('').split(' ') .filter(field,
        field.startsWith('uid=') || field.startsWith('principal=')) && !(' ' + dyn(variables).before[key] + '
        ').contains(dyn(variables).mark))
    - name: downgraded
      expression: >-
        dyn(variables).changed.filter(key, key.startsWith('holder.leasehold.dev/') && 'mode=exclusive' in
        dyn(variables).before[key].split(' ') && 'mode=shared' in dyn(variables).after[key].split(' '))
    - name: holds
      expression: dyn(variables).holdersBefore.exists(key, (' ' + dyn(variables).before[key] + ' ').contains(dyn(variables).mark))
    - name: handedOver
      expression: >-
        dyn(variables).holdersBefore.filter(key, dyn(variables).holds && dyn(variables).holdersBefore.size() == 1 && key
        in dyn(variables).removed) .map(key, ' ' + dyn(variables).before[key] + ' ') .filter(text, text.contains('
        mode=exclusive ') && text.matches(' fence=[0-9]{1,19} ')) .map(text, uint(text.split(' fence=')[1].split('
        ')[0]))
    - name: labelsFront
      expression: >-
        dyn(variables).holds && dyn(variables).holdersBefore.exists(key, key in dyn(variables).removed) &&
        object.metadata.?labels.orValue({}).filter(key, key.startsWith('front.leasehold.dev/')).size() <= 3
    - name: vacant
      expression: dyn(variables).holdersBefore.size() == 0
    - name: settler
      expression: >-
        authorizer.group('coordination.k8s.io').resource('leases').namespace(request.namespace) .name(oldObject == null
        ? request.name : oldObject.metadata.name).check('settle').allowed()
    - name: jobFields
      expression: >-
        dyn(variables).update && dyn(variables).entered.size() > 0 &&
        dyn(variables).after[dyn(variables).entered[0]].contains(' job=') ? [' job=[^ ]+ ', ' name=[^ /]+/', '
        mode=[a-z]+ ', ' pod='].map(field, (dyn(variables).after[dyn(variables).entered[0]] + ' ').find(field)) : ['']
    - name: siblings
      expression: >-
        '' in dyn(variables).jobFields ? [] : dyn(variables).holdersBefore.filter(key,
        dyn(variables).jobFields.all(field, (dyn(variables).before[key] + ' ').contains(field)))
    - name: joins
      expression: >-
        dyn(variables).siblings.size() > 0 && dyn(variables).granted.size() + dyn(variables).downgraded.size() == 0 &&
        dyn(variables).settler && dyn(variables).entered.all(key, dyn(variables).jobFields.all(field,
        (dyn(variables).after[key] + ' ').contains(field)))
    - name: settles
      expression: >-
        dyn(variables).update && (dyn(variables).taken + dyn(variables).dropped + dyn(variables).holdersAdded).size() >
        0
    - name: waits
      expression: >-
        dyn(variables).update && object.?spec == oldObject.?spec && (dyn(variables).added + dyn(variables).removed +
        dyn(variables).changed).all(key, key.startsWith('queue.leasehold.dev/')) && (dyn(variables).removed +
        dyn(variables).changed).all(key, (' ' + dyn(variables).before[key] + ' ').contains(dyn(variables).mark))
    - name: asks
      expression: >-
        dyn(variables).update && object.?spec == oldObject.?spec && (dyn(variables).removed +
        dyn(variables).changed).size() == 0 && dyn(variables).added.all(key, key.startsWith('release.leasehold.dev/'))
    - name: company
      expression: >-
        dyn(variables).holdersAdded.size() + dyn(variables).downgraded.size() > 0 && !dyn(variables).joins ?
        dyn(variables).holdersAfter.map(key, ' ' + dyn(variables).after[key] + ' ') : []
    - name: permits
      expression: >-
        dyn(variables).company.all(text, text.contains(' mode=permit ') && text.split(' weight=').size() == 2 &&
        text.split(' of=').size() == 2 && text.matches(' weight=[1-9][0-9]{0,6} ') && text.matches(' of=[1-9][0-9]{0,6}
        '))
    - name: resized
      expression: dyn(variables).before[?'leasehold.dev/permits'].orValue('')
    - name: limit
      expression: >-
        dyn(variables).company.size() == 0 || !dyn(variables).permits ? 0 :
        [dyn(variables).resized.matches('^limit=([0-9]{1,6}|0[0-9]{6}|1000000) stated=([1-9][0-9]{0,5}|1000000)$') ?
        [int(dyn(variables).resized.split('=')[2]), int(dyn(variables).resized.split(' ')[0].substring(6))] : [0,
        0]].map(resize, dyn(variables).company.map(text, int(text.split(' of=')[1].split(' ')[0])).map(of, of ==
        resize[0] ? resize[1] : of).min())[0]
    - name: stamps
      expression: >-
        object.metadata.?managedFields.orValue([]).filter(entry,
        [entry.?fieldsV1[?'f:spec'][?'f:renewTime'].orValue({'none': {}})].exists(leaf, leaf == {} || '.' in leaf))
    - name: written
      expression: >-
        !dyn(variables).update ? [] : object.?spec.?renewTime != oldObject.?spec.?renewTime ? dyn(variables).stamps :
        object.metadata.?managedFields.orValue([]).filter(entry, (dyn(variables).added +
        dyn(variables).changed).exists(key, entry.?fieldsV1[?'f:metadata'][?'f:annotations'][?('f:' +
        key)].orValue({'none': {}}) == {}))
    - name: dated
      expression: >-
        !dyn(variables).update ? [] : object.metadata.?managedFields.orValue([]).filter(entry,
        entry.?manager.orValue('') != 'ancient-changes' && !oldObject.metadata.?managedFields.orValue([]).exists(old,
        old.?manager == entry.?manager && old.?operation == entry.?operation && old.?time == entry.?time))
  validations:
    - expression: dyn(variables).bounded == true
      reason: Invalid
      message: 'leasehold-guard/size: the Lease of a lock may have at most 160 annotations'
    - expression: >-
        dyn(variables).labelled.all(key, !key.contains('leasehold.dev/') || key == 'leasehold.dev/settles' ||
        (key.startsWith('front.leasehold.dev/') && dyn(variables).labelsFront))
      reason: Forbidden
      message: >-
        leasehold-guard/role: the labels on the Lease of a lock are immutable in the domain leasehold.dev, except for up
        to 3 labels front.leasehold.dev/* that its holder sets at its release
    - expression: >-
        dyn(variables).foreign.size() == 0 || (dyn(variables).added + dyn(variables).removed +
        dyn(variables).changed).size() > 0 || object.?spec != oldObject.?spec || object.metadata.?managedFields ==
        oldObject.metadata.?managedFields
      reason: Forbidden
      messageExpression: >-
        'leasehold-guard/metadata: changing ' + dyn(variables).foreign[0] + ' needs the RBAC verb steal, unless the same
        write acquires, awaits or releases the lock'
    - expression: dyn(variables).protected.size() == 0
      reason: Forbidden
      messageExpression: >-
        'leasehold-guard/metadata: changing ' + dyn(variables).protected[0] + ' needs the RBAC verb steal, because that
        key can make a controller delete the Lease; ' + 'if a mutating webhook sets it, exempt updates of Leases from
        that webhook'
    - expression: dyn(variables).oversized.size() == 0
      reason: Invalid
      messageExpression: >-
        'leasehold-guard/size: ' + dyn(variables).oversized[0] + ' exceeds the limit of 32 labels, and 16 annotations of
        1024 characters, outside the domain leasehold.dev; ' + 'if a mutating webhook sets it, exempt Leases from that
        webhook'
    - expression: >-
        !dyn(variables).write || dyn(variables).holdersAdded.size() > 0 ||
        dyn(variables).after[?'leasehold.dev/permits'] == dyn(variables).before[?'leasehold.dev/permits']
      reason: Forbidden
      message: 'leasehold-guard/annotations: resizing, pausing or resuming a lock needs the RBAC verb steal'
    - expression: >-
        !dyn(variables).write || (object.metadata.?finalizers.orValue([]).all(name, dyn(variables).update && name in
        oldObject.metadata.?finalizers.orValue([])) && object.metadata.?ownerReferences.orValue([]) == [])
      reason: Forbidden
      message: 'leasehold-guard/owner: the Lease of a lock must not have ownerReferences or new finalizers'
    - expression: >-
        !dyn(variables).write || (object.spec.?strategy.orValue('') == '' &&
        object.spec.?leaseDurationSeconds.orValue(0) == 2147483647)
      reason: Invalid
      message: 'leasehold-guard/spec: the Lease of a lock must have spec.leaseDurationSeconds 2147483647 and no spec.strategy'
    - expression: '!dyn(variables).write || object.metadata.?managedFields.orValue([]).size() <= 32'
      reason: Invalid
      message: 'leasehold-guard/fields: metadata.managedFields may have at most 32 entries'
    - expression: >-
        !dyn(variables).write || (dyn(variables).update ? (object.metadata.?managedFields.orValue([]).size() > 0 ||
        oldObject.metadata.?managedFields.orValue([]).size() == 0) && dyn(variables).dated.all(entry,
        dyn(variables).written.exists(own, own.?time == entry.?time)) :
        object.metadata.?managedFields.orValue([]).size() == 1)
      reason: Invalid
      message: 'leasehold-guard/fields: clients must not set or clear metadata.managedFields'
    - expression: >-
        dyn(variables).podsAdded.size() == 0 || (dyn(variables).settler && dyn(variables).podsAdded.all(key,
        dyn(variables).after[key].contains(' ttl=2147483647 ') && !dyn(variables).after[key].contains(' principal=')))
      reason: Forbidden
      message: >-
        leasehold-guard/pod: adding a Pod as a holder or waiter needs the RBAC verb settle, and its annotation must have
        ttl=2147483647 and no principal= field
    - expression: >-
        (dyn(variables).added + dyn(variables).changed).filter(key, key.startsWith('queue.leasehold.dev/') || key in
        dyn(variables).holdersAdded).all(key, key.matches('^[a-z]+[.]leasehold[.]dev/[0-9a-z]+-[0-9]+$') &&
        dyn(variables).after[key].size() <= (dyn(variables).after[key].contains(' pod=') ? 768 : 640) &&
        dyn(variables).after[key].matches('^v=1( [a-z]+=[^ ]+)+$') && [dyn(variables).after[key].split(' ')].all(fields,
        fields.size() <= 16 && fields.filter(field,
        field.matches('^(session=.+|uid=.+|ttl=([1-9][0-9]{0,2}|[12][0-9]{3}|3[0-5][0-9]{2}|3600|2147483647)|mode=(exclusive|shared|permit))$')).size()
        == 4 && (!('ttl=2147483647' in fields) || dyn(variables).after[key].contains(' pod=')) && fields.all(field,
        !(field.startsWith('seen=') || field.startsWith('fence=')) || field.matches('^[a-z]+=[0-9]{1,19}$')) &&
        [fields.map(field, field.split('=')[0])].all(names, names.all(name, names.exists_one(other, other == name))) &&
        (!('mode=permit' in fields) || (fields.filter(field, field.matches('^(weight|of)=[1-9][0-9]{0,6}$')).size() == 2
        && fields.all(weight, !weight.startsWith('weight=') || fields.exists(of, of.startsWith('of=') &&
        int(weight.substring(7)) <= int(of.substring(3))))))))
      reason: Invalid
      message: >-
        leasehold-guard/entry: a holder or queue annotation must have the fields v=1, session=, uid=, ttl= (at most
        3600) and mode= (exclusive, shared or permit), and no duplicate field; mode=permit also needs weight= and of= (1
        to 9999999)
    - expression: >-
        !dyn(variables).update || object.spec.?holderIdentity.orValue('') == oldObject.?spec.?holderIdentity.orValue('')
        || (dyn(variables).holdersAfter.size() == 0 ? object.spec.?holderIdentity.orValue('') == '' :
        dyn(variables).holdersAfter.exists(key, (' ' + dyn(variables).after[key] + ' ').contains(' session=' +
        object.spec.?holderIdentity.orValue('').split(' ')[0] + ' ')))
      reason: Forbidden
      message: 'leasehold-guard/spec: spec.holderIdentity must name the session Lease of a current holder'
    - expression: >-
        request.operation != 'CREATE' || (dyn(variables).holdersAfter.size() == 1 && dyn(variables).after.all(key, key
        in dyn(variables).holdersAfter || key == 'leasehold.dev/name' || !key.contains('leasehold.dev/')) &&
        dyn(variables).holdersAfter.all(key, (key in dyn(variables).podsAdded || (' ' + dyn(variables).after[key] + '
        ').contains(dyn(variables).mark)) && !dyn(variables).after[key].contains(' fence=')))
      reason: Forbidden
      messageExpression: >-
        'leasehold-guard/principal: a new lock must have exactly one holder annotation, which identifies the requester
        with principal=' + dyn(variables).me
    - expression: >-
        request.operation != 'DELETE' || (dyn(variables).resized == '' && ((dyn(variables).taken.size() == 0 &&
        dyn(variables).dropped.size() == 0) || dyn(variables).settler))
      reason: Forbidden
      messageExpression: >-
        dyn(variables).resized != '' ? 'leasehold-guard/delete: this Lease stores the limit of a resized or paused lock,
        so deleting it needs the RBAC verb steal' : 'leasehold-guard/delete: the Lease cannot be deleted while the lock
        has holders or waiters other than the requester ' + dyn(variables).me
    - expression: >-
        !dyn(variables).update || dyn(variables).waits || dyn(variables).asks || dyn(variables).holds ||
        dyn(variables).vacant || dyn(variables).settles || dyn(variables).settler
      reason: Forbidden
      messageExpression: >-
        'leasehold-guard/queue: the requester ' + dyn(variables).me + ' does not hold this lock: it may only add or
        remove queue entries of its own'
    - expression: >-
        !dyn(variables).update || dyn(variables).changed.all(key, !key.startsWith('queue.leasehold.dev/') || (' ' +
        dyn(variables).before[key] + ' ').contains(dyn(variables).mark))
      reason: Forbidden
      message: 'leasehold-guard/queue: a queue annotation may be changed only by the waiter that it belongs to'
    - expression: >-
        !dyn(variables).update || !(dyn(variables).taken + dyn(variables).dropped).exists(key,
        dyn(variables).before[key].contains(' pod=')) || dyn(variables).settler
      reason: Forbidden
      message: >-
        leasehold-guard/settle: only the operator (RBAC verb settle) may remove a Pod from the holders or waiters of a
        lock
    - expression: >-
        !dyn(variables).update || dyn(variables).taken.size() == 0 || dyn(variables).settler ||
        (oldObject.?spec.?renewTime.orValue('') != object.?spec.?renewTime.orValue('') && dyn(variables).stamps.size()
        == 1 && has(dyn(variables).stamps[0].time) && dyn(variables).stamps[0].?manager.orValue('') != 'ancient-changes'
        && timestamp(dyn(variables).stamps[0].time) - timestamp(object.metadata.creationTimestamp) >= duration('5s'))
      reason: Forbidden
      message: >-
        leasehold-guard/settle: this write removes another holder from the lock: retry with a new spec.renewTime, once
        the Lease is at least 5 s old
    - expression: >-
        !dyn(variables).update || dyn(variables).granted.all(key, dyn(variables).before['queue.leasehold.dev/' +
        key.substring(21)].split(' ') .filter(field, !field.startsWith('seen=') && !field.startsWith('since=') &&
        !field.startsWith('fence=')) == dyn(variables).after[key].split(' ') .filter(field, !field.startsWith('seen=')
        && !field.startsWith('since=') && !field.startsWith('fence=')))
      reason: Forbidden
      message: >-
        leasehold-guard/grant: the annotation of a new holder must match its queue annotation, except for the fields
        seen=, since= and fence=
    - expression: >-
        !dyn(variables).holdersAdded.exists(key, dyn(variables).after[key].contains(' pod=') &&
        dyn(variables).after[key].contains(' seen='))
      reason: Forbidden
      message: 'leasehold-guard/grant: the holder annotation of a Pod must not have the field seen=, which is only for waiters'
    - expression: >-
        !dyn(variables).update || dyn(variables).entered.size() == 0 || dyn(variables).joins ||
        (dyn(variables).entered.size() == 1 && dyn(variables).queueAfter.size() == 0 && dyn(variables).entered.all(key,
        (' ' + dyn(variables).after[key] + ' ').contains(dyn(variables).mark)))
      reason: Forbidden
      message: >-
        leasehold-guard/grant: a new holder must come from the queue; if the queue is empty, the requester may add only
        itself as a holder
    - expression: >-
        !dyn(variables).update || dyn(variables).granted.size() == 0 || [dyn(variables).granted.map(key, ' ' +
        dyn(variables).before['queue.leasehold.dev/' + key.substring(21)] + ' ') .map(text, text.matches('
        seen=[0-9]{1,19} ') ? uint(text.split(' seen=')[1].split(' ')[0]) : 0u).max()].all(last,
        dyn(variables).queueAfter.filter(key, dyn(variables).after[key].startsWith('v=1 ')).map(key, ' ' +
        dyn(variables).after[key] + ' ') .all(text, !text.matches(' seen=[0-9]{1,19} ') || uint(text.split('
        seen=')[1].split(' ')[0]) >= last))
      reason: Forbidden
      message: 'leasehold-guard/order: waiters must get the lock in queue order (the field seen= of their annotations)'
    - expression: >-
        !dyn(variables).update || dyn(variables).changed.all(key, !key.startsWith('holder.leasehold.dev/') || key in
        dyn(variables).downgraded || ([(' ' + dyn(variables).before[key] + ' ').contains(dyn(variables).mark) ? 'data='
        : 'fence='].all(free, dyn(variables).before[key].split(' ').filter(field, !field.startsWith('fence=') &&
        !field.startsWith(free)) == dyn(variables).after[key].split(' ').filter(field, !field.startsWith('fence=') &&
        !field.startsWith(free))) && dyn(variables).after[key].size() <= (dyn(variables).before[key].contains(' pod=') ?
        768 : 700) && dyn(variables).after[key].split(' data=').size() <= 2))
      reason: Forbidden
      message: 'leasehold-guard/holder: the fields session=, uid=, mode= and principal= of a holder annotation must not change'
    - expression: >-
        !dyn(variables).update || dyn(variables).downgraded.all(key, (' ' + dyn(variables).before[key] + '
        ').contains(dyn(variables).mark) && dyn(variables).before[key].split(' ').filter(field,
        field.startsWith('mode=')) == ['mode=exclusive'] && dyn(variables).after[key].split(' ').filter(field,
        field.startsWith('mode=')) == ['mode=shared'] && dyn(variables).before[key].split(' ').filter(field,
        !field.startsWith('fence=') && !field.startsWith('mode=')) == dyn(variables).after[key].split(' ').filter(field,
        !field.startsWith('fence=') && !field.startsWith('mode=')))
      reason: Forbidden
      message: 'leasehold-guard/holder: only the holder itself may change its lock mode, and only from exclusive to shared'
    - expression: >-
        dyn(variables).company.size() <= 1 || (dyn(variables).company.all(text, text.contains(' v=1 ') && text.split('
        mode=').size() == 2) && (dyn(variables).company.all(text, text.contains(' mode=shared ')) ||
        dyn(variables).permits))
      reason: Forbidden
      message: >-
        leasehold-guard/exclusive: a lock may have several holders only if all use shared mode, or all use it as a
        semaphore
    - expression: >-
        dyn(variables).company.size() == 0 || !dyn(variables).company.exists(text, text.contains(' mode=permit ')) ||
        (dyn(variables).permits && dyn(variables).company.map(text, int(text.split(' weight=')[1].split(' ')[0])).sum()
        <= dyn(variables).limit)
      reason: Forbidden
      messageExpression: >-
        'leasehold-guard/permits: the holders would use more permits than the semaphore has (' +
        string(dyn(variables).limit) + ')'
    - expression: >-
        !dyn(variables).joins || !(' mode=permit ' in dyn(variables).jobFields) || (dyn(variables).entered.all(key,
        dyn(variables).after[key].contains(' weight=1 ')) && dyn(variables).entered.size() <=
        dyn(variables).siblings.filter(key, !(key in dyn(variables).after)).size())
      reason: Forbidden
      message: 'leasehold-guard/permits: a Pod that joins its Job must take over the permit of another Pod of that Job'
    - expression: >-
        !dyn(variables).update || dyn(variables).holdersAdded.all(key, [dyn(variables).after[key].split('
        ').filter(field, field.startsWith('fence='))].all(fence, fence == ['fence=' +
        string(int(oldObject.metadata.resourceVersion) + 1)] || (dyn(variables).joins && fence.size() == 1 &&
        dyn(variables).siblings.exists(sibling, (dyn(variables).before[sibling] + ' ').contains(' ' + fence[0] + ' ')))
        || (dyn(variables).handedOver.size() == 1 && fence.size() == 1 && fence[0].matches('^fence=[0-9]{1,19}$') &&
        uint(fence[0].substring(6)) > dyn(variables).handedOver[0] && uint(fence[0].substring(6)) <=
        uint(oldObject.metadata.resourceVersion))))
      reason: Forbidden
      message: >-
        leasehold-guard/fence: the fencing token of a new holder must be the resourceVersion that the requester read,
        plus 1
    - expression: >-
        !dyn(variables).update || dyn(variables).changed.all(key, !key.startsWith('holder.leasehold.dev/') ||
        dyn(variables).after[key].split(' ').filter(field, field.startsWith('fence=')) in
        [dyn(variables).before[key].split(' ').filter(field, field.startsWith('fence=')),
        dyn(variables).before[key].contains(' fence=') ? ['none'] : ['fence=' + oldObject.metadata.resourceVersion]])
      reason: Forbidden
      message: >-
        leasehold-guard/fence: the fencing token of a holder must not change; a missing token may only be set to the
        current resourceVersion
    - expression: >-
        (dyn(variables).added + dyn(variables).changed).all(key, !key.startsWith('queue.leasehold.dev/') || key in
        dyn(variables).podsAdded || (dyn(variables).after[key].size() <= 576 && dyn(variables).after[key].split('
        ').filter(field, field.startsWith('principal=')) == ['principal=' + dyn(variables).me]))
      reason: Forbidden
      messageExpression: >-
        'leasehold-guard/principal: a queue annotation may have at most 576 bytes, and must identify the requester with
        principal=' + dyn(variables).me
    - expression: >-
        !dyn(variables).write || (!dyn(variables).added.exists(key, !key.startsWith('holder.leasehold.dev/')) &&
        dyn(variables).entered.size() == 0) || dyn(variables).after.size() - dyn(variables).arrivalMarks.size() <= 128
      reason: Forbidden
      message: 'leasehold-guard/full: a lock may have at most 128 holders, waiters and release requests in total'
    - expression: >-
        !dyn(variables).added.exists(key, key.startsWith('queue.leasehold.dev/')) ||
        dyn(variables).queueAfter.filter(key, dyn(variables).after[key].contains(dyn(variables).mark)).size() <= 8
      reason: Forbidden
      message: 'leasehold-guard/full: one Pod or user may have at most 8 waiters in the queue of a lock'
    - expression: >-
        !dyn(variables).update || !dyn(variables).added.exists(key, key.startsWith('queue.leasehold.dev/') || key in
        dyn(variables).entered) || dyn(variables).holdersAfter.filter(key,
        dyn(variables).after[key].contains(dyn(variables).mark)).size() <= 32
      reason: Forbidden
      message: 'leasehold-guard/full: one Pod or user may hold a lock at most 32 times at once'
    - expression: >-
        (dyn(variables).added + dyn(variables).changed + dyn(variables).removed).all(key,
        key.startsWith('queue.leasehold.dev/') || key.startsWith('holder.leasehold.dev/') ||
        (key.startsWith('release.leasehold.dev/') && !(key in dyn(variables).changed) && (key in dyn(variables).after)
        == (('holder.leasehold.dev/' + key.substring(22)) in dyn(variables).after) &&
        dyn(variables).after[?key].orValue('').size() <= 256) || (request.operation == 'CREATE' &&
        dyn(variables).after[key].size() <= 1024) || request.operation == 'DELETE')
      reason: Forbidden
      message: >-
        leasehold-guard/annotations: in the domain leasehold.dev, a write may change only the holder and queue
        annotations of a lock, and add one release request per holder
    - expression: >-
        !dyn(variables).update || dyn(variables).taken.size() + dyn(variables).dropped.size() == 0 ||
        dyn(variables).settler || 'leasehold.dev/settles' in object.metadata.?labels.orValue({})
      reason: Forbidden
      message: 'leasehold-guard/settle: the MutatingAdmissionPolicy leasehold-guard-mark has not marked this write'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: leasehold-guard-locks
spec:
  policyName: leasehold-guard-locks
  validationActions:
    - Deny
  matchResources:
    objectSelector:
      matchLabels:
        leasehold.dev/role: lock
    namespaceSelector:
      matchLabels:
        leasehold.dev/guard: enforced
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: leasehold-guard-settle
spec:
  failurePolicy: Fail
  paramKind:
    apiVersion: coordination.k8s.io/v1
    kind: Lease
  matchConstraints:
    matchPolicy: Equivalent
    resourceRules:
      - apiGroups:
          - coordination.k8s.io
        apiVersions:
          - '*'
        operations:
          - UPDATE
        resources:
          - leases
  matchConditions:
    - name: removes-an-entry-of-the-session
      expression: >-
        params != null && has(oldObject.metadata.annotations) && oldObject.metadata.annotations.size() <= 160 &&
        oldObject.metadata.annotations.exists(key, oldObject.metadata.annotations[key].contains(params.metadata.uid) &&
        !(key in object.metadata.?annotations.orValue({}))) &&
        oldObject.metadata.?labels[?'leasehold.dev/role'].orValue('') == 'lock'
  variables:
    - name: exempt
      expression: >-
        ['settle', 'steal'].exists(verb, authorizer.group('coordination.k8s.io').resource('leases')
        .namespace(request.namespace).name(oldObject.metadata.name).check(verb).allowed())
    - name: mark
      expression: >-
        ' principal=' + ('authentication.kubernetes.io/pod-uid' in request.userInfo.?extra.orValue({}) ? 'pod:' +
        request.userInfo.extra['authentication.kubernetes.io/pod-uid'][0] : 'user:' +
        request.userInfo.username.replace('%', '%25').replace(' ', '%20')) + ' '
  validations:
    - expression: >-
        dyn(variables).exempt || params.?spec.?holderIdentity.orValue('') == '' ||
        oldObject.metadata.annotations.all(key, key in object.metadata.?annotations.orValue({}) ||
        !(key.startsWith('holder.leasehold.dev/') || (key.startsWith('queue.leasehold.dev/') &&
        oldObject.metadata.annotations[key].split(' ').filter(field, field.startsWith('uid=') ||
        field.startsWith('principal=')) != object.metadata.?annotations[?('holder.leasehold.dev/' +
        key.substring(20))].orValue('').split(' ') .filter(field, field.startsWith('uid=') ||
        field.startsWith('principal=')))) || !(' ' + oldObject.metadata.annotations[key] + ' ').contains(' uid=' +
        params.metadata.uid + ' ') || (' ' + oldObject.metadata.annotations[key] + ' ').contains(dyn(variables).mark) ||
        key.split('/')[1] in params.metadata.?annotations[?'leasehold.dev/void'].orValue('').split(' '))
      reason: Forbidden
      messageExpression: >-
        'leasehold-guard/settle: another holder or waiter cannot be removed while its session ' + params.metadata.name +
        ' has not ended'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: leasehold-guard-settle
spec:
  policyName: leasehold-guard-settle
  validationActions:
    - Deny
  paramRef:
    selector:
      matchLabels:
        leasehold.dev/role: session
    parameterNotFoundAction: Allow
  matchResources:
    objectSelector:
      matchLabels:
        leasehold.dev/role: lock
      matchExpressions:
        - key: leasehold.dev/settles
          operator: Exists
    namespaceSelector:
      matchLabels:
        leasehold.dev/guard: enforced
