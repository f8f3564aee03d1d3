# Elections and sessions: Leases that their holder renews. docs/operations/guard.md explains each rule.
# Variables are read through dyn(). Before Kubernetes 1.34, a typed read can crash an API server that is compiling a policy.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: leasehold-guard
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    resourceRules:
      - apiGroups: ['coordination.k8s.io']
        apiVersions: ['*']
        operations: ['CREATE', 'UPDATE', 'DELETE']
        resources: ['leases']
  matchConditions:
    # As it was: what is made a lock would leave this policy, and come under no other where only the
    # Lease has the label.
    - name: not-a-lock
      expression: >-
        (oldObject == null ? object : oldObject).metadata.?labels[?'leasehold.dev/role'].orValue('') != 'lock'
    # What outlives its holders belongs to all who use it, and is written by compare-and-swap alone.
    - name: not-a-state
      expression: >-
        ![object, oldObject].all(lease, lease == null
        || lease.metadata.?labels[?'leasehold.dev/role'].orValue('') in ['state', 'server'])
    # Left out: an election of a library that does not name principals. Who may steal sets the label.
    - name: not-left-out
      expression: >-
        oldObject == null || ![object, oldObject].all(lease, lease == null
        || lease.metadata.?labels[?'leasehold.dev/guard'].orValue('') == 'off')
    # The API server does not store such an update. The comparison includes managedFields, which are the guard's clock.
    - name: not-unchanged
      expression: object != oldObject
    - name: not-the-garbage-collector
      expression: >-
        !(request.userInfo.username in [
        'system:serviceaccount:kube-system:namespace-controller',
        'system:serviceaccount:kube-system:generic-garbage-collector',
        'system:kube-controller-manager'])
    # Asked last and not of a holder that renews: asking RBAC costs more than all the rest.
    - name: not-break-glass
      expression: >-
        (oldObject != null
        && 'authentication.kubernetes.io/pod-uid' in request.userInfo.?extra.orValue({})
        && oldObject.metadata.?annotations[?'leasehold.dev/holder-principal'].orValue('')
        == 'pod:' + request.userInfo.extra['authentication.kubernetes.io/pod-uid'][0])
        || !authorizer.group('coordination.k8s.io').resource('leases').namespace(request.namespace)
        .name(oldObject == null ? request.name : oldObject.metadata.name).check('steal').allowed()
  variables:
    # Who asks, as the API server itself knows it: the pod that the token is bound to, else the user.
    - name: me
      expression: >-
        'authentication.kubernetes.io/pod-uid' in request.userInfo.?extra.orValue({})
        ? 'pod:' + request.userInfo.extra['authentication.kubernetes.io/pod-uid'][0]
        : 'user:' + request.userInfo.username.replace('%', '%25').replace(' ', '%20')
    - name: update
      expression: request.operation == 'UPDATE'
    - name: write
      expression: request.operation != 'DELETE'
    - name: session
      expression: >-
        (oldObject == null ? object : oldObject).metadata.?labels[?'leasehold.dev/role'].orValue('') == 'session'
    - name: oldHolder
      expression: "oldObject == null ? '' : oldObject.?spec.?holderIdentity.orValue('')"
    - name: newHolder
      expression: "object == null ? '' : object.?spec.?holderIdentity.orValue('')"
    - name: oldNotes
      expression: 'oldObject == null ? {} : oldObject.metadata.?annotations.orValue({})'
    - name: newNotes
      expression: 'object == null ? {} : object.metadata.?annotations.orValue({})'
    - name: oldLabels
      expression: 'oldObject == null ? {} : oldObject.metadata.?labels.orValue({})'
    - name: newLabels
      expression: 'object == null ? {} : object.metadata.?labels.orValue({})'
    # The keys of the labels and of the annotations that this write removes, adds or changes.
    - name: labelled
      expression: >-
        dyn(variables).oldLabels.filter(key, !(key in dyn(variables).newLabels))
        + dyn(variables).newLabels.filter(key, dyn(variables).newLabels[?key] != dyn(variables).oldLabels[?key])
    - name: annotated
      expression: >-
        dyn(variables).oldNotes.filter(key, !(key in dyn(variables).newNotes))
        + dyn(variables).newNotes.filter(key, dyn(variables).newNotes[?key] != dyn(variables).oldNotes[?key])
    # The session of a Pod lock. The operator creates it, nobody renews it, and it never expires.
    - name: podSession
      expression: "'leasehold.dev/locking-pod' in dyn(variables).oldLabels || 'leasehold.dev/locking-pod' in dyn(variables).newLabels"
    - name: oldPrincipal
      expression: "dyn(variables).oldNotes[?'leasehold.dev/holder-principal'].orValue('')"
    - name: newPrincipal
      expression: "dyn(variables).newNotes[?'leasehold.dev/holder-principal'].orValue('')"
    - name: held
      expression: "dyn(variables).oldHolder != ''"
    - name: mine
      expression: dyn(variables).held && dyn(variables).oldPrincipal == dyn(variables).me
    # Who wrote spec.renewTime and when: the API server stamps the entry of the writer with its own
    # clock whenever the value changes, and takes the field from all others, whatever the body says.
    # A planted child of the leaf (f:renewTime/f:x) does not count.
    - name: oldStamps
      expression: >-
        oldObject == null ? [] : oldObject.metadata.?managedFields.orValue([]).filter(entry,
        [entry.?fieldsV1[?'f:spec'][?'f:renewTime'].orValue({'none': {}})].exists(leaf, leaf == {} || '.' in leaf))
    - name: newStamps
      expression: >-
        object == null ? [] : object.metadata.?managedFields.orValue([]).filter(entry,
        [entry.?fieldsV1[?'f:spec'][?'f:renewTime'].orValue({'none': {}})].exists(leaf, leaf == {} || '.' in leaf))
    # Entries past the tenth are merged into the one called ancient-changes, with a time of theirs.
    - name: dated
      expression: >-
        dyn(variables).newStamps.size() == 1 && has(dyn(variables).newStamps[0].time)
        && dyn(variables).newStamps[0].?manager.orValue('') != 'ancient-changes'
    # 1 s as stamps are whole seconds, and 1 s for API servers whose clocks differ.
    - name: expired
      expression: >-
        dyn(variables).dated && dyn(variables).oldStamps.size() > 0 && has(oldObject.spec.leaseDurationSeconds)
        && dyn(variables).oldStamps.all(stamp, has(stamp.time) && timestamp(dyn(variables).newStamps[0].time) - timestamp(stamp.time)
        >= duration(string(int(oldObject.spec.leaseDurationSeconds) + 2) + 's'))
    # What anybody may leave on a held Lease, once until its holder has seen it.
    - name: questions
      expression: >-
        dyn(variables).session ? ['leasehold.dev/challenge'] : ['leasehold.dev/resign', 'leasehold.dev/resign-to']
    # Of the field owners only the writer's own entry is new, which the API server has dated, and none where
    # nothing was changed. Without any it dates nothing, from then on: nobody could lead.
    - name: fieldsStay
      expression: >-
        object != null && oldObject != null && object.metadata.?managedFields.orValue([]).size() > 0
        && object.metadata.managedFields.size() <= 16
        && object.metadata.managedFields.filter(entry, !(entry in oldObject.metadata.?managedFields.orValue([]))).size()
        <= (dyn(variables).newNotes == dyn(variables).oldNotes && dyn(variables).newLabels == dyn(variables).oldLabels ? 0 : 1)
    # A request to the holder leaves the spec and leasehold's other keys unchanged, so it does not move the clock.
    # Foreign keys may change only together with a request: unlimited writes would make every renewal conflict.
    - name: asks
      expression: >-
        dyn(variables).update && dyn(variables).held && object.?spec == oldObject.?spec
        && dyn(variables).questions.all(key, !(key in dyn(variables).oldNotes) && dyn(variables).newNotes[?key].orValue('').size() <= 512)
        && dyn(variables).questions.exists(key, key in dyn(variables).newNotes)
        && dyn(variables).labelled.all(key, !key.contains('leasehold.dev/'))
        && dyn(variables).annotated.all(key, !key.contains('leasehold.dev/') || key in dyn(variables).questions)
        && dyn(variables).newStamps == dyn(variables).oldStamps && dyn(variables).fieldsStay
    # Opting a free Lease in, and nothing else.
    - name: optsIn
      expression: >-
        dyn(variables).update && !dyn(variables).held && dyn(variables).newHolder == '' && object.?spec == oldObject.?spec
        && dyn(variables).newNotes == dyn(variables).oldNotes && !('leasehold.dev/guard' in dyn(variables).oldLabels)
        && dyn(variables).oldLabels.all(key, key in dyn(variables).newLabels && dyn(variables).newLabels[key] == dyn(variables).oldLabels[key])
        && dyn(variables).newLabels.all(key, key in dyn(variables).oldLabels || key == 'leasehold.dev/guard')
        && dyn(variables).newLabels[?'leasehold.dev/guard'].orValue('enforced') == 'enforced' && dyn(variables).fieldsStay
    # The operator has proof of death that is not in the Lease.
    - name: settler
      expression: >-
        authorizer.group('coordination.k8s.io').resource('leases').namespace(request.namespace)
        .name(oldObject == null ? request.name : oldObject.metadata.name).check('settle').allowed()
    # The verb reserve applies only to a session that already has the label, which nobody but its holder can add.
    - name: reservation
      expression: "dyn(variables).session && 'leasehold.dev/reservation' in dyn(variables).oldLabels && 'leasehold.dev/reservation' in dyn(variables).newLabels"
    # The verb steal is checked here too, because not-break-glass skips it for a Pod's own Lease.
    - name: reserver
      expression: >-
        dyn(variables).reservation && ['reserve', 'steal'].exists(verb,
        authorizer.group('coordination.k8s.io').resource('leases').namespace(request.namespace).check(verb).allowed())
    # The end of a session is final: nobody will count from it.
    - name: ends
      expression: >-
        dyn(variables).update && dyn(variables).session && dyn(variables).held && dyn(variables).newHolder == ''
        && (dyn(variables).mine || dyn(variables).settler || dyn(variables).reserver)
    # Writes that say who holds from now on, and must therefore be dated.
    - name: keeps
      expression: >-
        dyn(variables).write && !dyn(variables).asks && !dyn(variables).optsIn && !dyn(variables).ends && (dyn(variables).held || dyn(variables).newHolder != '')
    - name: revokes
      expression: "dyn(variables).keeps && !dyn(variables).mine && dyn(variables).held && dyn(variables).newHolder == ''"
    # What a request or a revocation changes outside the domain leasehold.dev, typically through a mutating webhook.
    # These variables must not depend on `revokes`: it uses the authorizer, which a messageExpression does not have.
    - name: foreignLabels
      expression: "dyn(variables).labelled.filter(key, !key.contains('leasehold.dev/'))"
    - name: foreignNotes
      expression: "dyn(variables).asks ? dyn(variables).annotated.filter(key, !key.contains('leasehold.dev/')) : []"
    # Prefixes of the labels and annotations by which controllers select objects to delete. The chart appends guard.protectedKeys.
    - name: protectedKeys
      expression: >-
        ['argocd.argoproj.io/', 'app.kubernetes.io/instance', 'applyset.kubernetes.io/', 'kapp.k14s.io/',
        'cleanup.kyverno.io/', 'janitor/', 'k8s-ttl-controller.twin.sh/']
    - name: protected
      expression: (dyn(variables).foreignLabels + dyn(variables).foreignNotes).filter(key, dyn(variables).protectedKeys.exists(prefix, key.startsWith(prefix)))
    # The holder must keep room for its own annotations. Only growth is rejected.
    - name: oversized
      expression: >-
        dyn(variables).foreignLabels.filter(key, !(key in dyn(variables).oldLabels)
        && dyn(variables).newLabels.filter(other, !other.contains('leasehold.dev/')).size() > 32)
        + dyn(variables).foreignNotes.filter(key, key in dyn(variables).newNotes && (dyn(variables).newNotes[key].size() > 1024
        || (!(key in dyn(variables).oldNotes) && dyn(variables).newNotes.filter(other, !other.contains('leasehold.dev/')).size() > 16)))
    - name: namespaceGuarded
      expression: >-
        namespaceObject != null && [namespaceObject.metadata.?labels[?'leasehold.dev/guard'].orValue('')].exists(mode,
        mode == 'enforced' || (mode == 'warn' && dyn(variables).oldLabels[?'leasehold.dev/guard'].orValue('') != 'enforced'))
  validations:
    - expression: 'dyn(variables).write || (dyn(variables).namespaceGuarded && (!dyn(variables).held || dyn(variables).mine || (dyn(variables).session && dyn(variables).settler)))'
      reason: Forbidden
      messageExpression: >-
        'leasehold-guard/delete: ' + (dyn(variables).held ? 'held by ' + dyn(variables).oldHolder + ' (' + dyn(variables).oldPrincipal + ')' : 'free')
        + ', requester ' + dyn(variables).me
        + ': the RBAC verb steal is required to delete a Lease that has another holder, or that is guarded only by its own label'
    - expression: '!dyn(variables).write || object.metadata.?managedFields.orValue([]).size() <= 32'
      reason: Invalid
      message: 'leasehold-guard/fields: metadata.managedFields may have at most 32 entries'
    - expression: >-
        !dyn(variables).update || dyn(variables).newLabels[?'leasehold.dev/role'].orValue('') == dyn(variables).oldLabels[?'leasehold.dev/role'].orValue('')
      reason: Forbidden
      message: 'leasehold-guard/role: the label leasehold.dev/role is immutable'
    - expression: "request.operation != 'CREATE' || dyn(variables).newLabels[?'leasehold.dev/guard'].orValue('enforced') == 'enforced'"
      reason: Forbidden
      message: 'leasehold-guard/label: exempting a Lease from this policy with the label leasehold.dev/guard needs the RBAC verb steal'
    - expression: >-
        !dyn(variables).update || dyn(variables).optsIn || dyn(variables).newLabels[?'leasehold.dev/guard'].orValue('') == dyn(variables).oldLabels[?'leasehold.dev/guard'].orValue('')
      reason: Forbidden
      messageExpression: >-
        dyn(variables).newLabels[?'leasehold.dev/guard'].orValue('') == 'enforced' && !('leasehold.dev/guard' in dyn(variables).oldLabels)
        ? 'leasehold-guard/label: the label leasehold.dev/guard=enforced may be added only to a Lease that has managedFields and no holder, in a write that changes nothing else'
        : 'leasehold-guard/label: exempting a Lease from this policy, or changing or removing its label leasehold.dev/guard, needs the RBAC verb steal'
    # The session of a Pod changes only when the operator revokes it. No timestamp allows others to revoke it.
    - expression: >-
        !dyn(variables).write || !dyn(variables).podSession || (dyn(variables).update
        ? dyn(variables).ends && dyn(variables).settler
        : dyn(variables).session && dyn(variables).newPrincipal == '' && object.spec.?leaseDurationSeconds.orValue(0) == 2147483647
        && !has(object.metadata.ownerReferences) && dyn(variables).settler)
      reason: Forbidden
      message: 'leasehold-guard/pod: creating or revoking the session Lease of a Pod lock needs the RBAC verb settle; that Lease must have leaseDurationSeconds 2147483647, no holder-principal annotation and no ownerReferences'
    # leasehold also reads a Lease without a role as a lock, but leasehold-guard-locks does not check such a Lease.
    - expression: >-
        dyn(variables).session || !dyn(variables).newNotes.exists(key, key.startsWith('holder.leasehold.dev/') && dyn(variables).newNotes[key].contains(' pod='))
      reason: Forbidden
      message: 'leasehold-guard/pod: only a Lease with the label leasehold.dev/role=lock may list a Pod as a holder'
    # A session belongs to its own pod, so that it goes with it; nothing else has an owner.
    - expression: >-
        !dyn(variables).write || (object.metadata.?finalizers.orValue([]) == (oldObject == null ? [] : oldObject.metadata.?finalizers.orValue([]))
        && (dyn(variables).update
        ? object.metadata.?ownerReferences.orValue([]) == oldObject.metadata.?ownerReferences.orValue([])
        : object.metadata.?ownerReferences.orValue([]).all(owner, dyn(variables).session && owner.kind == 'Pod'
        && 'pod:' + owner.uid == dyn(variables).me && !owner.?controller.orValue(false))))
      reason: Forbidden
      message: 'leasehold-guard/owner: ownerReferences and finalizers must not be set or changed, except that a Pod may create a session Lease with itself as the owner'
    - expression: "!dyn(variables).write || !has(object.spec) || object.spec.?strategy.orValue('') == ''"
      reason: Invalid
      message: 'leasehold-guard/strategy: spec.strategy (coordinated leader election) must not be set on this Lease'
    - expression: >-
        !dyn(variables).update || dyn(variables).held || dyn(variables).optsIn || (!dyn(variables).session && dyn(variables).newHolder != '')
      reason: Forbidden
      message: 'leasehold-guard/free: an update of a Lease without a holder must set spec.holderIdentity, and a revoked session Lease must not be updated; other edits need the RBAC verb steal'
    - expression: >-
        !dyn(variables).update || !dyn(variables).held || dyn(variables).mine || dyn(variables).asks
        || (dyn(variables).expired && (!dyn(variables).session || dyn(variables).newHolder == ''))
        || (dyn(variables).newHolder == '' && dyn(variables).settler) || dyn(variables).ends
      reason: Forbidden
      messageExpression: >-
        'leasehold-guard/held: held by ' + dyn(variables).oldHolder + ' (' + dyn(variables).oldPrincipal + '), requester ' + dyn(variables).me
        + (dyn(variables).oldStamps.size() == 1 && has(dyn(variables).oldStamps[0].time) ? ', last renewed at server time ' + dyn(variables).oldStamps[0].time
        + ', may be ' + (dyn(variables).session ? 'revoked ' : 'taken over ') + string(int(oldObject.?spec.?leaseDurationSeconds.orValue(0)) + 2) + ' s later' : ', time of the last renewal unknown')
    - expression: "!dyn(variables).update || !dyn(variables).session || dyn(variables).newHolder == '' || dyn(variables).newHolder == dyn(variables).oldHolder"
      reason: Forbidden
      message: 'leasehold-guard/session: spec.holderIdentity of a session Lease may be cleared, but not changed to another holder'
    # The API server does not start to record managedFields in an update, so no write to this Lease could pass the next rule.
    - expression: >-
        !dyn(variables).keeps || !dyn(variables).update || has(oldObject.metadata.managedFields) || has(object.metadata.managedFields)
      reason: Invalid
      message: 'leasehold-guard/stamp: nobody can hold this Lease, because it has no metadata.managedFields, as when it is created with only a name: delete it, and create it again with any label'
    # Undated or future entries would hide when this write was made from the next writer. But the API server itself
    # leaves the entry of an apply undated if that apply changed no value, and it never merges such an entry with others.
    - expression: >-
        !dyn(variables).keeps || (has(object.spec.renewTime) && dyn(variables).dated
        && (!dyn(variables).update || oldObject.?spec.?renewTime.orValue('') != object.spec.renewTime)
        && object.metadata.managedFields.all(entry, has(entry.time)
        ? timestamp(entry.time) <= timestamp(dyn(variables).newStamps[0].time) + duration('10s') : entry.?operation.orValue('') == 'Apply'))
      reason: Invalid
      message: 'leasehold-guard/stamp: every write by the holder must update spec.renewTime, and must not set metadata.managedFields'
    # A revoked session keeps the name of whom it belonged to.
    - expression: >-
        !dyn(variables).keeps || (dyn(variables).newHolder == '' ? dyn(variables).newPrincipal == dyn(variables).oldPrincipal : dyn(variables).newPrincipal == dyn(variables).me)
        || dyn(variables).podSession
      reason: Forbidden
      # Clients read their principal from the end of this message.
      messageExpression: >-
        'leasehold-guard/principal: ' + (dyn(variables).session || dyn(variables).newHolder == '' ? ''
        : 'for an election of another library, such as client-go, create or label this Lease with leasehold.dev/guard=off, which needs the RBAC verb steal; otherwise ')
        + 'the annotation leasehold.dev/holder-principal must be ' + (dyn(variables).newHolder == '' ? dyn(variables).oldPrincipal : dyn(variables).me)
    - expression: >-
        !dyn(variables).revokes || (dyn(variables).labelled.all(key, !key.contains('leasehold.dev/'))
        && (!dyn(variables).session || object.spec.?leaseDurationSeconds == oldObject.spec.?leaseDurationSeconds))
      reason: Forbidden
      message: 'leasehold-guard/revoke: a write that clears the holderIdentity of another process must not change the labels in the domain leasehold.dev, or the leaseDurationSeconds of a session Lease'
    - expression: '!(dyn(variables).asks || dyn(variables).revokes) || dyn(variables).protected.size() == 0'
      reason: Forbidden
      messageExpression: >-
        'leasehold-guard/metadata: changing ' + dyn(variables).protected[0] + ' needs the RBAC verb steal, because that key can make a controller delete the Lease; '
        + 'if a mutating webhook sets it, exempt updates of Leases from that webhook'
    - expression: '!(dyn(variables).asks || dyn(variables).revokes) || dyn(variables).oversized.size() == 0'
      reason: Invalid
      messageExpression: >-
        'leasehold-guard/size: ' + dyn(variables).oversized[0] + ' exceeds the limit of 32 labels, and 16 annotations of 1024 characters, outside the domain leasehold.dev; '
        + 'if a mutating webhook sets it, exempt Leases from that webhook'
    - expression: >-
        !dyn(variables).keeps || !dyn(variables).dated || !has(object.spec.renewTime)
        || (timestamp(object.spec.renewTime) - timestamp(dyn(variables).newStamps[0].time) < duration('5m')
        && timestamp(dyn(variables).newStamps[0].time) - timestamp(object.spec.renewTime) < duration('5m'))
      reason: Invalid
      messageExpression: >-
        'leasehold-guard/clock: spec.renewTime ' + string(object.spec.renewTime) + ' is over 5 min from server time '
        + string(dyn(variables).newStamps[0].time) + ': synchronize the clock of the node'
    - expression: >-
        dyn(variables).newHolder == '' || (object.spec.?leaseDurationSeconds.orValue(0) >= 1 && object.spec.leaseDurationSeconds <= 3600)
        || dyn(variables).podSession
        || (dyn(variables).reservation && object.spec.?leaseDurationSeconds.orValue(0) == 2147483647 && (dyn(variables).asks || dyn(variables).reserver))
      reason: Invalid
      message: 'leasehold-guard/duration: spec.leaseDurationSeconds of a held Lease must be from 1 to 3600; a reservation needs the RBAC verb reserve'
    - expression: >-
        !dyn(variables).write || dyn(variables).newHolder == '' || dyn(variables).asks
        || (!dyn(variables).update ? object.spec.?leaseTransitions.orValue(0) <= 1
        : dyn(variables).newHolder != dyn(variables).oldHolder || dyn(variables).newPrincipal != dyn(variables).oldPrincipal
        ? object.spec.?leaseTransitions.orValue(0) == oldObject.?spec.?leaseTransitions.orValue(0) + 1
        : object.spec.?leaseTransitions.orValue(0) - oldObject.?spec.?leaseTransitions.orValue(0)
        in (object.spec.?acquireTime == oldObject.spec.?acquireTime ? [0] : [0, 1]))
      reason: Invalid
      message: 'leasehold-guard/transitions: spec.leaseTransitions must increase by 1 when the Lease is acquired, and must not change otherwise'
    - expression: >-
        !dyn(variables).update || dyn(variables).newHolder != '' || object.?spec.?leaseTransitions.orValue(0) == oldObject.?spec.?leaseTransitions.orValue(0)
      reason: Invalid
      message: 'leasehold-guard/transitions: spec.leaseTransitions must not change when the Lease is released'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: leasehold-guard-namespace
spec:
  policyName: leasehold-guard
  validationActions: ['Deny']
  matchResources:
    objectSelector:
      matchExpressions:
        - { key: leasehold.dev/role, operator: NotIn, values: ['lock'] }
    namespaceSelector:
      matchLabels: { leasehold.dev/guard: enforced }
      # Never where the heartbeats of nodes and of the control plane are.
      matchExpressions:
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values: [kube-system, kube-node-lease, kube-public]
---
# Single Leases of other namespaces. It applies when the old or the new object has the label.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: leasehold-guard-lease
spec:
  policyName: leasehold-guard
  validationActions: ['Deny']
  matchResources:
    objectSelector:
      matchLabels: { leasehold.dev/guard: enforced }
    namespaceSelector:
      matchExpressions:
        - { key: leasehold.dev/guard, operator: NotIn, values: ['enforced'] }
