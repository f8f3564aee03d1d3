{{- $podLocks := include "leasehold.operatorHasFlag" (list . "--pod-locks") }}
{{- $leaderLabel := include "leasehold.operatorHasFlag" (list . "--leader-label") }}
{{- if or (include "leasehold.podLockPolicies" .) (and (include "leasehold.limitsWrites" .) (or $podLocks $leaderLabel)) }}
{{- $spec := list }}
{{- $metadata := list "labels" "annotations" "generation" "managedFields" }}
{{- $labels := list }}
{{- $annotations := list }}
{{- if $podLocks }}
{{- $spec = list "schedulingGates" }}
{{- $metadata = append $metadata "finalizers" }}
{{- $annotations = list "leasehold.dev/fence" }}
{{- end }}
{{- if $leaderLabel }}
{{- $labels = list "leasehold.dev/leader" }}
{{- $annotations = append $annotations "controller.kubernetes.io/pod-deletion-cost" }}
{{- end }}
{{- $user := include "leasehold.operatorUser" . }}
{{- $cause := include "leasehold.mutationHint" . }}
# Limits the operator's permission to patch Pods. RBAC alone would also let it change their images.
{{ include "leasehold.podPolicy" (list . "Validating" "-operator") }}
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - { apiGroups: [''], apiVersions: [v1], operations: [UPDATE], resources: [pods], scope: '*' }
  matchConditions:
    - name: is-operator
      expression: >-
        request.userInfo.username == '{{ $user }}'
  validations:
    {{- /* Each row has a map, the keys that may differ between the old and the new Pod, and a name for the other keys. */}}
    {{- range list
      (list "dyn(%s.spec)" $spec "the spec")
      (list "dyn(%s.metadata)" $metadata "the owners or other metadata")
      (list "%s.metadata.?labels.orValue({})" $labels "this label")
      (list "%s.metadata.?annotations.orValue({})" $annotations "this annotation")
    }}
    {{- $new := printf (first .) "object" }}
    {{- $old := printf (first .) "oldObject" }}
    - expression: >-
        [{{ $old }}, {{ $new }}].all(fields, fields.all(key,
        {{- with index . 1 }} key in {{ toJson . }} ||{{ end }}
        {{ $old }}[?key] == {{ $new }}[?key]))
      reason: Forbidden
      message: >-
        the operator of leasehold may not change {{ last . }} of a Pod. {{ $cause }}
    {{- end }}
    {{- if $podLocks }}
    - expression: >-
        oldObject.metadata.?finalizers.orValue([]).filter(name, name != 'leasehold.dev/lock') ==
        object.metadata.?finalizers.orValue([]).filter(name, name != 'leasehold.dev/lock')
      reason: Forbidden
      message: >-
        the operator of leasehold may not change the finalizers of a Pod, except leasehold.dev/lock. {{ $cause }}
    - expression: >-
        !('leasehold.dev/lock' in object.metadata.?finalizers.orValue([])) ||
        'leasehold.dev/lock' in oldObject.metadata.?finalizers.orValue([]) ||
        object.spec.?terminationGracePeriodSeconds.orValue(30) == 0
      reason: Forbidden
      message: >-
        the operator of leasehold may add its finalizer only to a Pod with terminationGracePeriodSeconds 0. {{ $cause }}
    - expression: >-
        oldObject.spec.?schedulingGates.orValue([]).all(gate,
        gate.name == 'leasehold.dev/lock' || gate in object.spec.?schedulingGates.orValue([]))
      reason: Forbidden
      message: >-
        the operator of leasehold may remove only the scheduling gate leasehold.dev/lock. {{ $cause }}
    {{- end }}
{{- end }}
