# Written by `npm run chart` from charts/leasehold.
# Rejects an unknown value of a label, which would have no effect. An update may keep one, so that a leader can renew its Lease.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: 'leasehold-label-values'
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
      - {
          apiGroups: [''],
          apiVersions: [v1],
          operations: [CREATE, UPDATE],
          resources: [namespaces],
          scope: '*',
        }
      - {
          apiGroups: [coordination.k8s.io],
          apiVersions: [v1],
          operations: [CREATE, UPDATE],
          resources: [leases],
          scope: '*',
        }
  variables:
    - name: labels
      expression: object.metadata.?labels.orValue({})
    - name: oldLabels
      expression: >-
        oldObject == null ? {} : oldObject.metadata.?labels.orValue({})
  validations:
    - expression: >-
        request.kind.kind != 'Lease' || !('leasehold.dev/guard' in variables.labels) ||
        variables.labels['leasehold.dev/guard'] in ["enforced","off"] || variables.labels[?'leasehold.dev/guard'] == variables.oldLabels[?'leasehold.dev/guard']
      messageExpression: >-
        'the label leasehold.dev/guard has the unknown value ' + strings.quote(variables.labels['leasehold.dev/guard']) +
        ': use enforced or off'
    - expression: >-
        request.kind.kind != 'Namespace' || !('leasehold.dev/guard' in variables.labels) ||
        variables.labels['leasehold.dev/guard'] in ["enforced","warn","off"] || variables.labels[?'leasehold.dev/guard'] == variables.oldLabels[?'leasehold.dev/guard']
      messageExpression: >-
        'the label leasehold.dev/guard has the unknown value ' + strings.quote(variables.labels['leasehold.dev/guard']) +
        ': use enforced, warn or off'
    - expression: >-
        request.kind.kind != 'Lease' || !('leasehold.dev/leader-label' in variables.labels) ||
        variables.labels['leasehold.dev/leader-label'] in ["enabled","disabled"] || variables.labels[?'leasehold.dev/leader-label'] == variables.oldLabels[?'leasehold.dev/leader-label']
      messageExpression: >-
        'the label leasehold.dev/leader-label has the unknown value ' + strings.quote(variables.labels['leasehold.dev/leader-label']) +
        ': use enabled or disabled'
    - expression: >-
        request.kind.kind != 'Lease' || !('leasehold.dev/reclaim' in variables.labels) ||
        variables.labels['leasehold.dev/reclaim'] in ["enabled","disabled"] || variables.labels[?'leasehold.dev/reclaim'] == variables.oldLabels[?'leasehold.dev/reclaim']
      messageExpression: >-
        'the label leasehold.dev/reclaim has the unknown value ' + strings.quote(variables.labels['leasehold.dev/reclaim']) +
        ': use enabled or disabled'
    - expression: >-
        request.kind.kind != 'Namespace' || !('leasehold.dev/reclaim' in variables.labels) ||
        variables.labels['leasehold.dev/reclaim'] in ["enabled","disabled"] || variables.labels[?'leasehold.dev/reclaim'] == variables.oldLabels[?'leasehold.dev/reclaim']
      messageExpression: >-
        'the label leasehold.dev/reclaim has the unknown value ' + strings.quote(variables.labels['leasehold.dev/reclaim']) +
        ': use enabled or disabled'
    - expression: >-
        request.kind.kind != 'Namespace' || !('leasehold.dev/watched' in variables.labels) ||
        variables.labels['leasehold.dev/watched'] in ["true","false"] || variables.labels[?'leasehold.dev/watched'] == variables.oldLabels[?'leasehold.dev/watched']
      messageExpression: >-
        'the label leasehold.dev/watched has the unknown value ' + strings.quote(variables.labels['leasehold.dev/watched']) +
        ': use true or false'
---
# A selector spares other objects the evaluation, such as the heartbeats of nodes. It cannot select one of several labels.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: 'leasehold-label-values-guard'
  labels:
    app.kubernetes.io/name: 'leasehold'
    app.kubernetes.io/instance: 'leasehold'
    app.kubernetes.io/version: '0.13.0'
    app.kubernetes.io/component: operator
spec:
  policyName: 'leasehold-label-values'
  validationActions: [Deny]
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchExpressions:
        - { key: leasehold.dev/guard, operator: Exists }
        - { key: leasehold.dev/guard, operator: NotIn, values: ['enforced', 'off'] }
---
# A selector spares other objects the evaluation, such as the heartbeats of nodes. It cannot select one of several labels.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: 'leasehold-label-values-leader-label'
  labels:
    app.kubernetes.io/name: 'leasehold'
    app.kubernetes.io/instance: 'leasehold'
    app.kubernetes.io/version: '0.13.0'
    app.kubernetes.io/component: operator
spec:
  policyName: 'leasehold-label-values'
  validationActions: [Deny]
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchExpressions:
        - { key: leasehold.dev/leader-label, operator: Exists }
        - { key: leasehold.dev/leader-label, operator: NotIn, values: ['enabled', 'disabled'] }
---
# A selector spares other objects the evaluation, such as the heartbeats of nodes. It cannot select one of several labels.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: 'leasehold-label-values-reclaim'
  labels:
    app.kubernetes.io/name: 'leasehold'
    app.kubernetes.io/instance: 'leasehold'
    app.kubernetes.io/version: '0.13.0'
    app.kubernetes.io/component: operator
spec:
  policyName: 'leasehold-label-values'
  validationActions: [Deny]
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchExpressions:
        - { key: leasehold.dev/reclaim, operator: Exists }
        - { key: leasehold.dev/reclaim, operator: NotIn, values: ['enabled', 'disabled'] }
---
# A selector spares other objects the evaluation, such as the heartbeats of nodes. It cannot select one of several labels.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: 'leasehold-label-values-watched'
  labels:
    app.kubernetes.io/name: 'leasehold'
    app.kubernetes.io/instance: 'leasehold'
    app.kubernetes.io/version: '0.13.0'
    app.kubernetes.io/component: operator
spec:
  policyName: 'leasehold-label-values'
  validationActions: [Deny]
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchExpressions:
        - { key: leasehold.dev/watched, operator: Exists }
        - { key: leasehold.dev/watched, operator: NotIn, values: ['true', 'false'] }
