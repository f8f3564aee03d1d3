# Written by `npm run chart` from charts/leasehold.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: leasehold
    app.kubernetes.io/name: leasehold
  name: leasehold-label-values
spec:
  failurePolicy: Ignore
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
          - UPDATE
        resources:
          - namespaces
        scope: '*'
      - apiGroups:
          - coordination.k8s.io
        apiVersions:
          - v1
        operations:
          - CREATE
          - UPDATE
        resources:
          - leases
        scope: '*'
  validations:
    - expression: '[dyn(object.metadata.?labels.orValue({}))].map(_labels, request.kind.kind
        != ''Lease'' || !(''leasehold.dev/guard'' in _labels) || _labels[''leasehold.dev/guard'']
        in ["enforced","off"] || _labels[?''leasehold.dev/guard''] == (oldObject ==
        null ? {} : oldObject.metadata.?labels.orValue({}))[?''leasehold.dev/guard''])[0]'
      messageExpression: "[dyn(object.metadata.?labels.orValue({}))].map(_labels, 'the
        label leasehold.dev/guard has the unknown value ' + strings.quote(_labels['leasehold.dev/guard'])
        + ': use enforced or off')[0]"
    - expression: '[dyn(object.metadata.?labels.orValue({}))].map(_labels, request.kind.kind
        != ''Namespace'' || !(''leasehold.dev/guard'' in _labels) || _labels[''leasehold.dev/guard'']
        in ["enforced","warn","off"] || _labels[?''leasehold.dev/guard''] == (oldObject
        == null ? {} : oldObject.metadata.?labels.orValue({}))[?''leasehold.dev/guard''])[0]'
      messageExpression: "[dyn(object.metadata.?labels.orValue({}))].map(_labels, 'the
        label leasehold.dev/guard has the unknown value ' + strings.quote(_labels['leasehold.dev/guard'])
        + ': use enforced, warn or off')[0]"
    - expression: '[dyn(object.metadata.?labels.orValue({}))].map(_labels, request.kind.kind
        != ''Lease'' || !(''leasehold.dev/leader-label'' in _labels) || _labels[''leasehold.dev/leader-label'']
        in ["enabled","disabled"] || _labels[?''leasehold.dev/leader-label''] == (oldObject
        == null ? {} : oldObject.metadata.?labels.orValue({}))[?''leasehold.dev/leader-label''])[0]'
      messageExpression: "[dyn(object.metadata.?labels.orValue({}))].map(_labels, 'the
        label leasehold.dev/leader-label has the unknown value ' + strings.quote(_labels['leasehold.dev/leader-label'])
        + ': use enabled or disabled')[0]"
    - expression: '[dyn(object.metadata.?labels.orValue({}))].map(_labels, request.kind.kind
        != ''Lease'' || !(''leasehold.dev/reclaim'' in _labels) || _labels[''leasehold.dev/reclaim'']
        in ["enabled","disabled"] || _labels[?''leasehold.dev/reclaim''] == (oldObject
        == null ? {} : oldObject.metadata.?labels.orValue({}))[?''leasehold.dev/reclaim''])[0]'
      messageExpression: "[dyn(object.metadata.?labels.orValue({}))].map(_labels, 'the
        label leasehold.dev/reclaim has the unknown value ' + strings.quote(_labels['leasehold.dev/reclaim'])
        + ': use enabled or disabled')[0]"
    - expression: '[dyn(object.metadata.?labels.orValue({}))].map(_labels, request.kind.kind
        != ''Namespace'' || !(''leasehold.dev/reclaim'' in _labels) || _labels[''leasehold.dev/reclaim'']
        in ["enabled","disabled"] || _labels[?''leasehold.dev/reclaim''] == (oldObject
        == null ? {} : oldObject.metadata.?labels.orValue({}))[?''leasehold.dev/reclaim''])[0]'
      messageExpression: "[dyn(object.metadata.?labels.orValue({}))].map(_labels, 'the
        label leasehold.dev/reclaim has the unknown value ' + strings.quote(_labels['leasehold.dev/reclaim'])
        + ': use enabled or disabled')[0]"
    - expression: '[dyn(object.metadata.?labels.orValue({}))].map(_labels, request.kind.kind
        != ''Namespace'' || !(''leasehold.dev/watched'' in _labels) || _labels[''leasehold.dev/watched'']
        in ["true","false"] || _labels[?''leasehold.dev/watched''] == (oldObject ==
        null ? {} : oldObject.metadata.?labels.orValue({}))[?''leasehold.dev/watched''])[0]'
      messageExpression: "[dyn(object.metadata.?labels.orValue({}))].map(_labels, 'the
        label leasehold.dev/watched has the unknown value ' + strings.quote(_labels['leasehold.dev/watched'])
        + ': use true or false')[0]"
---
# A selector spares other objects the evaluation, such as the heartbeats of nodes. It cannot select one of several labels.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: 'leasehold-label-values-guard'
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: leasehold
    app.kubernetes.io/name: leasehold
spec:
  policyName: 'leasehold-label-values'
  validationActions: [Deny]
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchExpressions:
        - key: leasehold.dev/guard
          operator: Exists
        - key: leasehold.dev/guard
          operator: NotIn
          values:
            - enforced
            - 'off'
---
# A selector spares other objects the evaluation, such as the heartbeats of nodes. It cannot select one of several labels.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: 'leasehold-label-values-leader-label'
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: leasehold
    app.kubernetes.io/name: leasehold
spec:
  policyName: 'leasehold-label-values'
  validationActions: [Deny]
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchExpressions:
        - key: leasehold.dev/leader-label
          operator: Exists
        - key: leasehold.dev/leader-label
          operator: NotIn
          values:
            - enabled
            - disabled
---
# A selector spares other objects the evaluation, such as the heartbeats of nodes. It cannot select one of several labels.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: 'leasehold-label-values-reclaim'
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: leasehold
    app.kubernetes.io/name: leasehold
spec:
  policyName: 'leasehold-label-values'
  validationActions: [Deny]
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchExpressions:
        - key: leasehold.dev/reclaim
          operator: Exists
        - key: leasehold.dev/reclaim
          operator: NotIn
          values:
            - enabled
            - disabled
---
# A selector spares other objects the evaluation, such as the heartbeats of nodes. It cannot select one of several labels.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: 'leasehold-label-values-watched'
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: leasehold
    app.kubernetes.io/name: leasehold
spec:
  policyName: 'leasehold-label-values'
  validationActions: [Deny]
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchExpressions:
        - key: leasehold.dev/watched
          operator: Exists
        - key: leasehold.dev/watched
          operator: NotIn
          values:
            - 'true'
            - 'false'
