# Break-glass leaves a trail: whoever has the verb steal and writes on what others hold is warned, and
# the audit log says so. It never refuses.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: leasehold-guard-steal
spec:
  failurePolicy: Ignore
  matchConstraints:
    matchPolicy: Equivalent
    resourceRules:
      - apiGroups: ['coordination.k8s.io']
        apiVersions: ['*']
        operations: ['UPDATE', 'DELETE']
        resources: ['leases']
  matchConditions:
    - name: held-by-others
      expression: >-
        oldObject.?spec.?holderIdentity.orValue('') != '' && ['authentication.kubernetes.io/pod-uid' in request.userInfo.?extra.orValue({})
        ? 'pod:' + request.userInfo.extra['authentication.kubernetes.io/pod-uid'][0]
        : 'user:' + request.userInfo.username.replace('%', '%25').replace(' ', '%20')].exists(me,
        oldObject.metadata.?labels[?'leasehold.dev/role'].orValue('') == 'lock'
        ? oldObject.metadata.?annotations.orValue({}).size() > 160
        || oldObject.metadata.?annotations.orValue({}).exists(key, key.startsWith('holder.leasehold.dev/')
        && !(' ' + oldObject.metadata.annotations[key] + ' ').contains(' principal=' + me + ' '))
        : oldObject.metadata.?annotations[?'leasehold.dev/holder-principal'].orValue('') != me)
    # The guard does not check these Leases, so no write needs the verb.
    - name: not-a-state
      expression: >-
        ![object, oldObject].all(lease, lease == null
        || lease.metadata.?labels[?'leasehold.dev/role'].orValue('') in ['state', 'server'])
    - name: not-unchanged
      expression: object != oldObject
    - name: break-glass
      expression: >-
        authorizer.group('coordination.k8s.io').resource('leases').namespace(request.namespace)
        .name(oldObject.metadata.name).check('steal').allowed()
  validations:
    # Anybody may add a request to the holder, if the write changes nothing else. The stamps of renewTime are the guard's clock.
    - expression: >-
        object != null && object.?spec == oldObject.?spec && object.metadata.?labels == oldObject.metadata.?labels
        && object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences && object.metadata.?finalizers == oldObject.metadata.?finalizers
        && [oldObject.metadata.?annotations.orValue({})].all(before, [object.metadata.?annotations.orValue({})].all(after,
        after.size() > before.size() && after.size() <= 160 && !('leasehold.dev/resign' in before)
        && before.all(key, after[?key] == before[?key])
        && after.all(key, key in before || key.startsWith('release.leasehold.dev/')
        || key in ['leasehold.dev/resign', 'leasehold.dev/resign-to', 'leasehold.dev/challenge'])))
        && (oldObject.metadata.?labels[?'leasehold.dev/role'].orValue('') == 'lock'
        || [[oldObject, object].map(lease, lease.metadata.?managedFields.orValue([])
        .filter(entry, entry.?fieldsV1[?'f:spec'][?'f:renewTime'].hasValue()))].all(stamps, stamps[0] == stamps[1]))
      messageExpression: >-
        'leasehold-guard/steal: ' + request.userInfo.username + ' uses the RBAC verb steal to change or delete Lease ' + oldObject.metadata.name
        + ', held by ' + oldObject.spec.holderIdentity
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: leasehold-guard-steal
spec:
  policyName: leasehold-guard-steal
  validationActions: ['Warn', 'Audit']
  matchResources:
    namespaceSelector:
      matchLabels: { leasehold.dev/guard: enforced }
---
# Single Leases of other namespaces, as for leasehold-guard-lease.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: leasehold-guard-steal-lease
spec:
  policyName: leasehold-guard-steal
  validationActions: ['Warn', 'Audit']
  matchResources:
    objectSelector:
      matchLabels: { leasehold.dev/guard: enforced }
    namespaceSelector:
      matchExpressions:
        - { key: leasehold.dev/guard, operator: NotIn, values: ['enforced'] }
