{{- if include "leasehold.injectsSidecar" . }}
{{- $release := printf "%s/%s" .Release.Namespace .Release.Name }}
{{- $secrets := list }}
{{- range include "leasehold.pullSecrets" . | fromYamlArray }}{{ $secrets = append $secrets .name }}{{ end }}
# Adds the sidecar to a new Pod with the label. The API server then runs its ServiceAccount plugin again, which mounts the token.
{{ include "leasehold.podPolicy" (list . "Mutating" "-sidecar") }}
spec:
  failurePolicy: Fail
  reinvocationPolicy: Never
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchLabels: { leasehold.dev/sidecar: 'true' }
    resourceRules:
      - { apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods], scope: '*' }
  matchConditions:
    - name: has-no-sidecar
      expression: >-
        !{{ include "leasehold.hasSidecar" "dyn(object).spec" }}
  variables:
    - name: annotations
      expression: object.metadata.?annotations.orValue({})
    {{- include "leasehold.sidecarPorts" . | nindent 4 }}
    {{- include "leasehold.sidecarOverrides" . | nindent 4 }}
    - name: sidecar
      expression: >-
        {{ include "leasehold.sidecar" . | fromYamlArray | first | include "leasehold.cel" }}
    - name: env
      expression: >-
        {{ include "leasehold.sidecarEnv" "%PORT%" | fromYamlArray | include "leasehold.cel" | replace "%PORT%" `" + variables.port + "` }}
    # With hostNetwork, a declared port is a host port. The scheduler then keeps Pods with the same port on different nodes.
    - name: ports
      expression: >-
        !variables.hasValidPorts ? [] :
        (object.spec.?hostNetwork.orValue(false) ? [{'containerPort': dyn(int(variables.port))}] : []) +
        (variables.metricsPort == '' ? [] : [{'name': dyn('lock-metrics'), 'containerPort': dyn(int(variables.metricsPort))}])
  mutations:
    # Our variables come first, so that a container's own variables and arguments can refer to them.
    {{- range list "initContainers" "containers" }}
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          dyn(object).spec.?{{ . }}.orValue([]).transformList(index, one,
          !one.?env.orValue([]).exists(own, own.name == 'LEASEHOLD_URL'),
          (has(one.env) ? [] : [JSONPatch{op: 'add', path: '/spec/{{ . }}/' + string(index) + '/env', value: []}]) +
          variables.env.filter(added, !one.?env.orValue([]).exists(own, own.name == added.name)).transformList(position, added,
          JSONPatch{op: 'add', path: '/spec/{{ . }}/' + string(index) + '/env/' +
          string(position + one.?env.orValue([]).map(own, string(own.name)).indexOf('LEASEHOLD_POD_UID') + 1), value: added})
          ).flatten()
    {{- end }}
    # The sidecar must not run as root, and would inherit that user from the Pod.
    # Invalid overrides are left to the next policy, whose message names the annotation.
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          (has(object.spec.initContainers) ? [] : [JSONPatch{op: 'add', path: '/spec/initContainers', value: []}]) +
          (has(object.metadata.annotations) ? [] : [JSONPatch{op: 'add', path: '/metadata/annotations', value: {}}]) +
          [JSONPatch{op: 'add', path: '/spec/initContainers/0', value: variables.sidecar},
          JSONPatch{op: 'add', path: '/spec/initContainers/0/ports', value: variables.ports},
          JSONPatch{op: 'add', path: '/metadata/annotations/' + jsonpatch.escapeKey('leasehold.dev/sidecar-injected-by'), value: '{{ $release }}'}] +
          (object.spec.?securityContext.?runAsUser.orValue(1) != 0 ? [] :
          [JSONPatch{op: 'add', path: '/spec/initContainers/0/securityContext/runAsUser', value: 65532}]) +
          variables.overrides.filter(one, size(variables.invalidOverrides) == 0).map(one,
          JSONPatch{op: 'add', path: '/spec/initContainers/0/resources/' + string(one.path), value: variables.annotations[one.key]})
---
# Rejects a Pod whose injected sidecar could never start. A Pod's spec is immutable, so no later fix would help that Pod.
{{ include "leasehold.podPolicy" (list . "Validating" "-sidecar-request") }}
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchLabels: { leasehold.dev/sidecar: 'true' }
    resourceRules:
      - { apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods], scope: '*' }
  matchConditions:
    - name: injected-by-this-release
      expression: >-
        object.metadata.?annotations[?'leasehold.dev/sidecar-injected-by'].orValue('') == '{{ $release }}'
  variables:
    - name: annotations
      expression: object.metadata.annotations
    - name: spec
      expression: dyn(object.spec)
    {{- include "leasehold.sidecarPorts" . | nindent 4 }}
    {{- include "leasehold.sidecarOverrides" . | nindent 4 }}
  validations:
    - expression: variables.hasValidPorts
      message: >-
        {{ include "leasehold.sidecarPortsMessage" . }}
    - expression: size(variables.invalidOverrides) == 0
      messageExpression: >-
        {{ include "leasehold.sidecarOverridesMessage" . }}
    # The mount also shows whether the ServiceAccount turns the token off.
    - expression: >-
        variables.spec.?initContainers.orValue([]).all(one, one.name != 'leasehold' ||
        one.?volumeMounts.orValue([]).exists(mount, mount.mountPath == '/var/run/secrets/kubernetes.io/serviceaccount'))
      message: >-
        {{ include "leasehold.sidecarTokenMessage" . }}
    {{- with $secrets }}
    - expression: >-
        {{ include "leasehold.hasPullSecret" . }}
      messageExpression: >-
        {{ include "leasehold.pullSecretMessage" . }}
    {{- end }}
---
# Warns when a workload is applied, because only an Event reports the rejection of its Pods.
{{ include "leasehold.boundManifestPolicy" (dict "root" . "purpose" "Warning" "policy" "-sidecar-manifest" "namespaces" .Values.operator.namespaces "label" "leasehold.dev/sidecar" "otherPods" true) }}
spec:
  {{- include "leasehold.manifestPolicy" . | nindent 2 }}
    - name: annotations
      expression: variables.template.?metadata.?annotations.orValue({})
    - name: spec
      expression: variables.template.spec
    {{- include "leasehold.sidecarPorts" . | nindent 4 }}
    {{- include "leasehold.sidecarOverrides" . | nindent 4 }}
    - name: label
      expression: string(variables.labels[?'leasehold.dev/sidecar'].orValue(''))
    - name: hasSidecar
      expression: >-
        {{ include "leasehold.hasSidecar" "variables.spec" }}
    - name: willInject
      expression: variables.kind != 'Pod' && variables.label == 'true' && !variables.hasSidecar
    - name: account
      expression: >-
        [string(variables.spec.?serviceAccountName.orValue(''))].map(name, name == '' ? 'default' : name)[0]
    - name: lookalikes
      expression: >-
        [variables.labels, variables.annotations, dyn(object).metadata.?labels.orValue({}), dyn(object).metadata.?annotations.orValue({})]
        .map(entries, entries.filter(key, key.lowerAscii().matches(
        '^{{ include "leasehold.withTypo" "leasehold" }}([._-][a-z]+)?[/._-]{{ include "leasehold.withTypo" "sidecar" }}$') &&
        entries[key] != 'false')).flatten()
  validations:
    - expression: variables.label in ['true', 'false'] || size(variables.lookalikes) == 0 || variables.hasSidecar
      messageExpression: >-
        string(variables.lookalikes[0]) + " adds no sidecar here: set 'leasehold.dev/sidecar: \"true\"' in " +
        variables.path + 'metadata.labels'
    - expression: '!variables.willInject || variables.hasValidPorts'
      message: >-
        {{ include "leasehold.sidecarPortsMessage" . }}
    - expression: '!variables.willInject || size(variables.invalidOverrides) == 0'
      messageExpression: >-
        {{ include "leasehold.sidecarOverridesMessage" . }}
    - expression: '!variables.willInject || variables.spec.?automountServiceAccountToken.orValue(true)'
      message: >-
        {{ include "leasehold.sidecarTokenMessage" . }}
    {{- with $secrets }}
    # Without a list of its own, a Pod gets that of its ServiceAccount, which a policy cannot read.
    - expression: >-
        !variables.willInject || !has(variables.spec.imagePullSecrets) || {{ include "leasehold.hasPullSecret" . }}
      messageExpression: >-
        {{ include "leasehold.pullSecretMessage" . }}
    {{- end }}
    # Only a warning, because the sidecar restarts until the role is bound. The cost limit of CEL allows two checks.
    - expression: >-
        !(variables.willInject || variables.annotations[?'leasehold.dev/sidecar-injected-by'].orValue('') == '{{ $release }}') ||
        ['create', 'watch'].all(verb, authorizer.serviceAccount(request.namespace, variables.account)
        .group('coordination.k8s.io').resource('leases').namespace(request.namespace).check(verb).allowed())
      messageExpression: >-
        'the sidecar will not start until ServiceAccount ' + variables.account + ' may use Leases. To allow it: ' +
        {{- if include "leasehold.roles" . }}
        'kubectl -n ' + request.namespace + ' create rolebinding leasehold-sidecar-' + variables.account +
        ' --clusterrole={{ include "leasehold.fullname" . }}-application' +
        {{- else }}
        'kubectl -n ' + request.namespace + ' create role leasehold-sidecar-' + variables.account +
        ' --verb=get,watch,create,update,patch,delete --resource=leases.coordination.k8s.io; ' +
        'kubectl -n ' + request.namespace + ' create rolebinding leasehold-sidecar-' + variables.account +
        ' --role=leasehold-sidecar-' + variables.account +
        {{- end }}
        ' --serviceaccount=' + request.namespace + ':' + variables.account
{{- end }}
