{{- define "leasehold.podLockLeasePolicy" }}
{{- if include "leasehold.podLockPolicies" . }}
# Rejects `kubectl delete` of a Pod's lock or session. The next Pod would start while the holder still runs.
{{ include "leasehold.podPolicy" (list . "Deletion" "-pod-lock-lease") }}
spec:
  # Programs delete their Leases all the time, and must not depend on this policy.
  failurePolicy: Ignore
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchExpressions: [{ key: leasehold.dev/role, operator: In, values: [lock, session] }]
    resourceRules:
      - { apiGroups: [coordination.k8s.io], apiVersions: [v1], operations: [DELETE], resources: [leases], scope: '*' }
  matchConditions:
    # All versions of leasehold delete by compare-and-swap. Helm and kubectl do not.
    - name: is-unconditional
      expression: >-
        !dyn(request.options).?preconditions.?resourceVersion.hasValue()
  variables:
    - name: namespaceIsDeleted
      expression: namespaceObject.status.phase == 'Terminating'
    # The entries of the Pods that hold the lock.
    - name: holders
      expression: >-
        oldObject.metadata.?annotations.orValue({})
        .filter(key, key.startsWith('holder.leasehold.dev/') && oldObject.metadata.annotations[key].contains(' pod='))
        .map(key, string(oldObject.metadata.annotations[key]))
    # The namespace and name of one of these Pods.
    - name: pod
      expression: variables.holders[0].find(' name=[^ ]+').replace(' name=', '').split('/')
    # A Job would replace a deleted Pod, and keep the lock.
    - name: job
      expression: variables.holders[0].find(' job=[^ /]+').replace(' job=', '')
    - name: holder
      expression: >-
        variables.job == '' ? 'Pod ' + variables.pod[1] : 'Job ' + variables.job
  validations:
    # A Lease that names a Pod of another namespace may be a restored copy, so do not suggest deleting that Pod.
    - expression: size(variables.holders) == 0 || variables.namespaceIsDeleted
      reason: Forbidden
      messageExpression: >-
        variables.holder + ' holds this lock, and would keep running without it. ' +
        (variables.pod[0] == request.namespace ? 'To release the lock: kubectl delete ' + variables.holder.lowerAscii() :
        'To check that ' + variables.holder.split(' ')[0] + ': kubectl leasehold describe ' + oldObject.metadata.name) + ' -n ' + request.namespace +
        '; to take the lock from a Pod that may still run: kubectl leasehold release ' +
        oldObject.metadata.name + ' -n ' + request.namespace + ' --force'
      message: 'a Pod holds this lock: delete the Pod, or use kubectl leasehold release --force'
    # A revoked session has no holderIdentity.
    - expression: >-
        !('leasehold.dev/locking-pod' in oldObject.metadata.labels) ||
        oldObject.?spec.?holderIdentity.orValue('') == '' || variables.namespaceIsDeleted
      reason: Forbidden
      messageExpression: >-
        'this is the session of Pod ' + oldObject.spec.holderIdentity + ', which would lose its lock. Delete the Pod, and the operator deletes the session' +
        '; to take the lock from a Pod that may still run: kubectl leasehold revoke ' + oldObject.metadata.name + ' -n ' + request.namespace + ' --now'
{{- end }}
{{- end }}
{{- include "leasehold.renderPolicies" (list . "leasehold.podLockLeasePolicy") }}
