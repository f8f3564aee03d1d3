# Written by `npm run chart` from charts/leasehold.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: 'leasehold-pod-lock-manifest'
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
      - { apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods], scope: '*' }
      - {
          apiGroups: [''],
          apiVersions: [v1],
          operations: [CREATE, UPDATE],
          resources: [replicationcontrollers],
          scope: '*',
        }
      - {
          apiGroups: [apps],
          apiVersions: [v1],
          operations: [CREATE, UPDATE],
          resources: [deployments, replicasets, statefulsets, daemonsets],
          scope: '*',
        }
      - {
          apiGroups: [batch],
          apiVersions: [v1],
          operations: [CREATE, UPDATE],
          resources: [jobs, cronjobs],
          scope: '*',
        }
  matchConditions:
    # The owner has been checked. This also spares most Pods the evaluation.
    - name: has-no-built-in-owner
      expression: >-
        !object.metadata.?ownerReferences.orValue([]).exists(owner, owner.?controller.orValue(false) &&
        (owner.apiVersion in ['apps/v1', 'batch/v1'] || owner.kind == 'ReplicationController'))
    # Other workloads evaluate no variables. Before Kubernetes 1.36, doing so while a policy is compiled can crash the API server.
    - name: mentions-leasehold
      expression: >-
        (
        dyn(object).?metadata.?labels.orValue({}).map(key, string(key)) +
        dyn(object).?metadata.?annotations.orValue({}).map(key, string(key)) +
        dyn(object).?spec.?schedulingGates.orValue([]).map(gate, string(gate.name)) +
        dyn(object).?spec.?template.?metadata.?labels.orValue({}).map(key, string(key)) +
        dyn(object).?spec.?template.?metadata.?annotations.orValue({}).map(key, string(key)) +
        dyn(object).?spec.?template.?spec.?schedulingGates.orValue([]).map(gate, string(gate.name)) +
        dyn(object).?spec.?jobTemplate.?metadata.?labels.orValue({}).map(key, string(key)) +
        dyn(object).?spec.?jobTemplate.?metadata.?annotations.orValue({}).map(key, string(key)) +
        dyn(object).?spec.?jobTemplate.?spec.?schedulingGates.orValue([]).map(gate, string(gate.name)) +
        dyn(object).?spec.?jobTemplate.?spec.?template.?metadata.?labels.orValue({}).map(key, string(key)) +
        dyn(object).?spec.?jobTemplate.?spec.?template.?metadata.?annotations.orValue({}).map(key, string(key)) +
        dyn(object).?spec.?jobTemplate.?spec.?template.?spec.?schedulingGates.orValue([]).map(gate, string(gate.name)) +
        []).exists(key, key.lowerAscii().matches('^(.{0,2}easehold|elasehold|l.{0,2}asehold|laesehold|le.{0,2}sehold|lesaehold|lea.{0,2}ehold|leaeshold|leas.{0,2}hold|leasheold|lease.{0,2}old|leaseohld|leaseh.{0,2}ld|leasehlod|leaseho.{0,2}d|leasehodl|leasehol.{0,2})'))
  variables:
    - name: kind
      expression: request.kind.kind
    - name: template
      expression: >-
        variables.kind == 'Pod' ? dyn(object) :
        variables.kind == 'CronJob' ? dyn(object).spec.jobTemplate.spec.template : dyn(object).spec.template
    - name: path
      expression: >-
        variables.kind == 'Pod' ? '' : variables.kind == 'CronJob' ? 'spec.jobTemplate.spec.template.' : 'spec.template.'
    - name: labels
      expression: variables.template.?metadata.?labels.orValue({})
    - name: hasLabel
      expression: >-
        'leasehold.dev/lock' in variables.labels
    - name: annotations
      expression: variables.template.?metadata.?annotations.orValue({})
    - name: spec
      expression: variables.template.spec
    - name: invalid
      expression: >-
        !variables.hasLabel ? '' :
        variables.labels['leasehold.dev/lock'] == '' ? "the label leasehold.dev/lock is empty: set it to a lock's name" :
        !variables.annotations[?'leasehold.dev/permits'].optMap(value, value.matches('^([1-9][0-9]{0,5}|1000000)$')).orValue(true) ?
        'the annotation leasehold.dev/permits is ' + strings.quote(variables.annotations['leasehold.dev/permits']) + ": use a whole number from 1 to 1000000" :
        !variables.annotations[?'leasehold.dev/mode'].optMap(value, value in ['read', 'write']).orValue(true) ?
        'the annotation leasehold.dev/mode is ' + strings.quote(variables.annotations['leasehold.dev/mode']) + ": use read or write" :
        !variables.annotations[?'leasehold.dev/mode'].optMap(value, !('leasehold.dev/permits' in variables.annotations)).orValue(true) ?
        'the annotation leasehold.dev/mode is ' + strings.quote(variables.annotations['leasehold.dev/mode']) + ": remove it, or remove leasehold.dev/permits" :
        !variables.annotations[?'leasehold.dev/until'].optMap(value, value in ['end', 'ready'] || (value.startsWith('exited:') && value != 'exited:')).orValue(true) ?
        'the annotation leasehold.dev/until is ' + strings.quote(variables.annotations['leasehold.dev/until']) + ": use end, ready or exited:<container>" :
        !variables.annotations[?'leasehold.dev/until'].optMap(value, !value.startsWith('exited:') || variables.spec.containers.exists(one, value == 'exited:' + one.name)).orValue(true) ?
        'the annotation leasehold.dev/until is ' + strings.quote(variables.annotations['leasehold.dev/until']) + ": name one of the Pod's containers" :
        !variables.annotations[?'leasehold.dev/until'].optMap(value, variables.spec.containers.all(one, value != 'exited:' + one.name || one.?restartPolicy.orValue(variables.spec.?restartPolicy.orValue('Always')) != 'Always')).orValue(true) ?
        'the annotation leasehold.dev/until is ' + strings.quote(variables.annotations['leasehold.dev/until']) + ": set restartPolicy to Never or OnFailure, as this annotation does not work with restartPolicy Always" :
        !variables.annotations[?'leasehold.dev/until'].optMap(value, variables.spec.containers.all(one, value != 'exited:' + one.name || one.?restartPolicy.orValue('') != 'Never' || variables.spec.?restartPolicy.orValue('') == 'Never')).orValue(true) ?
        'the annotation leasehold.dev/until is ' + strings.quote(variables.annotations['leasehold.dev/until']) + ": set the container's restartPolicy to OnFailure, or the Pod's to Never, as the kubelet may otherwise run the container again" :
        !variables.annotations[?'leasehold.dev/at-most'].optMap(value, value.matches('^[1-9]') && value.matches('^([0-9]{1,3}h)?([0-9]{1,5}m)?([0-9]{1,7}s)?$') && duration(value) <= duration('2147483s')).orValue(true) ?
        'the annotation leasehold.dev/at-most is ' + strings.quote(variables.annotations['leasehold.dev/at-most']) + ": use a duration such as 90s, 10m or 1h30m, up to 596h" :
        !variables.annotations[?'leasehold.dev/lock-namespace'].optMap(value, value.matches('^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$')).orValue(true) ?
        'the annotation leasehold.dev/lock-namespace is ' + strings.quote(variables.annotations['leasehold.dev/lock-namespace']) + ": use the name of a namespace" :
        !variables.annotations[?'leasehold.dev/scope'].optMap(value, value in ['pod', 'job']).orValue(true) ?
        'the annotation leasehold.dev/scope is ' + strings.quote(variables.annotations['leasehold.dev/scope']) + ": use pod or job" :
        !variables.annotations[?'leasehold.dev/scope'].optMap(value, value != 'job' || (variables.annotations[?'leasehold.dev/until'].orValue('end') == 'end' && !('leasehold.dev/at-most' in variables.annotations))).orValue(true) ?
        'the annotation leasehold.dev/scope is ' + strings.quote(variables.annotations['leasehold.dev/scope']) + ": remove it, or remove leasehold.dev/until and leasehold.dev/at-most, which end a hold before its Job" :
        !variables.annotations[?'leasehold.dev/max-wait'].optMap(value, value == '0s' || (value.matches('^[1-9]') && value.matches('^([0-9]{1,3}h)?([0-9]{1,5}m)?([0-9]{1,7}s)?$') && duration(value) <= duration('2147483s'))).orValue(true) ?
        'the annotation leasehold.dev/max-wait is ' + strings.quote(variables.annotations['leasehold.dev/max-wait']) + ": use a duration such as 0s, 10m or 1h30m, up to 596h" :
        !variables.annotations[?'leasehold.dev/on-timeout'].optMap(value, value in ['fail', 'skip']).orValue(true) ?
        'the annotation leasehold.dev/on-timeout is ' + strings.quote(variables.annotations['leasehold.dev/on-timeout']) + ": use fail or skip" :
        !variables.annotations[?'leasehold.dev/on-timeout'].optMap(value, 'leasehold.dev/max-wait' in variables.annotations).orValue(true) ?
        'the annotation leasehold.dev/on-timeout is ' + strings.quote(variables.annotations['leasehold.dev/on-timeout']) + ": remove it, or add leasehold.dev/max-wait" :
        ''
    - name: jobSpec
      expression: >-
        variables.kind == 'CronJob' ? dyn(object).spec.jobTemplate.spec : dyn(object).spec
    - name: jobPath
      expression: >-
        variables.kind == 'CronJob' ? 'spec.jobTemplate.spec' : 'spec'
    - name: parallelism
      expression: int(variables.jobSpec.?parallelism.orValue(1))
    - name: hasJobScope
      expression: variables.annotations[?'leasehold.dev/scope'].orValue('') == 'job'
    - name: hasMaxWait
      expression: >-
        'leasehold.dev/max-wait' in variables.annotations
    - name: jobMistake
      expression: >-
        !variables.hasLabel || !(variables.hasJobScope || variables.hasMaxWait) || variables.invalid != '' ? '' :
        !(variables.kind in ['Job', 'CronJob']) ?
        'the annotations leasehold.dev/scope and leasehold.dev/max-wait work only for the Pods of a Job: remove them, or use a Job' :
        variables.hasJobScope && 'leasehold.dev/permits' in variables.annotations && variables.parallelism > 1 ?
        "a Job with leasehold.dev/scope and leasehold.dev/permits has one permit, so its Pods cannot run in parallel: remove one of these annotations, or set 'parallelism: 1' in " + variables.jobPath :
        variables.hasJobScope && variables.parallelism > 100 ?
        "at most 100 Pods can hold a lock together: set 'parallelism: 100' in " + variables.jobPath :
        variables.hasMaxWait && variables.jobSpec.?managedBy.orValue('kubernetes.io/job-controller') != 'kubernetes.io/job-controller' ?
        'leasehold.dev/max-wait works only with the built-in Job controller: remove the annotation, or remove managedBy from ' + variables.jobPath :
        ''
    - name: gates
      expression: variables.spec.?schedulingGates.orValue([]).map(gate, string(gate.name))
    - name: misspeltGates
      expression: variables.gates.filter(name, name != 'leasehold.dev/lock' && name.lowerAscii().matches('^(.{0,2}easehold|elasehold|l.{0,2}asehold|laesehold|le.{0,2}sehold|lesaehold|lea.{0,2}ehold|leaeshold|leas.{0,2}hold|leasheold|lease.{0,2}old|leaseohld|leaseh.{0,2}ld|leasehlod|leaseho.{0,2}d|leasehodl|leasehol.{0,2})(([._-][a-z]+)?/|[._-](dev[._-][^/]*|lock)$)'))
    # All labels and annotations, without outer copies of those of the template. A Job inherits its template's labels.
    - name: entries
      expression: >-
        variables.labels.map(key,
        {'path': variables.path + 'metadata.labels', 'key': string(key), 'value': string(variables.labels[key])}) +
        dyn(object).?metadata.?labels.orValue({}).map(key,
        !(key in variables.labels) || variables.labels[key] != dyn(object).metadata.labels[key],
        {'path': 'metadata.labels', 'key': string(key), 'value': string(dyn(object).metadata.labels[key])}) +
        dyn(object).?spec.?jobTemplate.?metadata.?labels.orValue({}).map(key,
        !(key in variables.labels) || variables.labels[key] != dyn(object).spec.jobTemplate.metadata.labels[key],
        {'path': 'spec.jobTemplate.metadata.labels', 'key': string(key), 'value': string(dyn(object).spec.jobTemplate.metadata.labels[key])}) +
        variables.annotations.map(key,
        {'path': variables.path + 'metadata.annotations', 'key': string(key), 'value': string(variables.annotations[key])}) +
        dyn(object).?metadata.?annotations.orValue({}).map(key,
        !(key in variables.annotations) || variables.annotations[key] != dyn(object).metadata.annotations[key],
        {'path': 'metadata.annotations', 'key': string(key), 'value': string(dyn(object).metadata.annotations[key])}) +
        dyn(object).?spec.?jobTemplate.?metadata.?annotations.orValue({}).map(key,
        !(key in variables.annotations) || variables.annotations[key] != dyn(object).spec.jobTemplate.metadata.annotations[key],
        {'path': 'spec.jobTemplate.metadata.annotations', 'key': string(key), 'value': string(dyn(object).spec.jobTemplate.metadata.annotations[key])}) +
        []
    # The entries that resemble ours, with the key that was probably intended.
    - name: candidates
      expression: >-
        variables.entries.map(one, one.key.lowerAscii().matches('^(.{0,2}easehold|elasehold|l.{0,2}asehold|laesehold|le.{0,2}sehold|lesaehold|lea.{0,2}ehold|leaeshold|leas.{0,2}hold|leasheold|lease.{0,2}old|leaseohld|leaseh.{0,2}ld|leasehlod|leaseho.{0,2}d|leasehodl|leasehol.{0,2})(([._-][a-z]+)?/|[._-](dev[._-][^/]*|lock)$)'),
        {'path': string(one.path), 'key': string(one.key), 'value': string(one.value), 'intended':
        one.key.lowerAscii().matches('[/._-](.{0,2}ock|olck|l.{0,2}ck|lcok|lo.{0,2}k|lokc|loc.{0,2})$') ? 'leasehold.dev/lock' :
        one.key.lowerAscii().matches('[/._-](.{0,2}ermits|eprmits|p.{0,2}rmits|premits|pe.{0,2}mits|pemrits|per.{0,2}its|perimts|perm.{0,2}ts|permtis|permi.{0,2}s|permist|permit.{0,2})$') ? 'leasehold.dev/permits' :
        one.key.lowerAscii().matches('[/._-](.{0,2}ode|omde|m.{0,2}de|mdoe|mo.{0,2}e|moed|mod.{0,2})$') ? 'leasehold.dev/mode' :
        one.key.lowerAscii().matches('[/._-](.{0,2}ntil|nutil|u.{0,2}til|utnil|un.{0,2}il|unitl|unt.{0,2}l|untli|unti.{0,2})$') ? 'leasehold.dev/until' :
        one.key.lowerAscii().matches('[/._-](.{0,2}t-most|ta-most|a.{0,2}-most|a-tmost|at.{0,2}most|atm-ost|at-.{0,2}ost|at-omst|at-m.{0,2}st|at-msot|at-mo.{0,2}t|at-mots|at-mos.{0,2})$') ? 'leasehold.dev/at-most' :
        one.key.lowerAscii().matches('[/._-](.{0,2}ock-namespace|olck-namespace|l.{0,2}ck-namespace|lcok-namespace|lo.{0,2}k-namespace|lokc-namespace|loc.{0,2}-namespace|loc-knamespace|lock.{0,2}namespace|lockn-amespace|lock-.{0,2}amespace|lock-anmespace|lock-n.{0,2}mespace|lock-nmaespace|lock-na.{0,2}espace|lock-naemspace|lock-nam.{0,2}space|lock-namsepace|lock-name.{0,2}pace|lock-namepsace|lock-names.{0,2}ace|lock-namesapce|lock-namesp.{0,2}ce|lock-namespcae|lock-namespa.{0,2}e|lock-namespaec|lock-namespac.{0,2})$') ? 'leasehold.dev/lock-namespace' :
        one.key.lowerAscii().matches('[/._-](.{0,2}cope|csope|s.{0,2}ope|socpe|sc.{0,2}pe|scpoe|sco.{0,2}e|scoep|scop.{0,2})$') ? 'leasehold.dev/scope' :
        one.key.lowerAscii().matches('[/._-](.{0,2}ax-wait|amx-wait|m.{0,2}x-wait|mxa-wait|ma.{0,2}-wait|ma-xwait|max.{0,2}wait|maxw-ait|max-.{0,2}ait|max-awit|max-w.{0,2}it|max-wiat|max-wa.{0,2}t|max-wati|max-wai.{0,2})$') ? 'leasehold.dev/max-wait' :
        one.key.lowerAscii().matches('[/._-](.{0,2}n-timeout|no-timeout|o.{0,2}-timeout|o-ntimeout|on.{0,2}timeout|ont-imeout|on-.{0,2}imeout|on-itmeout|on-t.{0,2}meout|on-tmieout|on-ti.{0,2}eout|on-tiemout|on-tim.{0,2}out|on-timoeut|on-time.{0,2}ut|on-timeuot|on-timeo.{0,2}t|on-timeotu|on-timeou.{0,2})$') ? 'leasehold.dev/on-timeout' :
        ''})
    # Another policy rejects a new object whose Pods would run without the lock.
    - name: keyMessages
      expression: >-
        variables.candidates.map(one, one.intended != '' &&
        (request.operation == 'UPDATE' || variables.hasLabel || !one.key.lowerAscii().matches('^(.{0,2}easehold|elasehold|l.{0,2}asehold|laesehold|le.{0,2}sehold|lesaehold|lea.{0,2}ehold|leaeshold|leas.{0,2}hold|leasheold|lease.{0,2}old|leaseohld|leaseh.{0,2}ld|leasehlod|leaseho.{0,2}d|leasehodl|leasehol.{0,2})((([._-]dev)?/([a-z]+[._-])*|[._-]dev[._-])(.{0,2}ock|olck|l.{0,2}ck|lcok|lo.{0,2}k|lokc|loc.{0,2})|[._-]lock)$')) &&
        (one.intended == 'leasehold.dev/lock' ? variables.labels : variables.annotations)[?one.intended].optMap(value, value != one.value).orValue(true),
        one.key + ' in ' + one.path + " has no effect: remove it, and set '" + one.intended + ': ' + strings.quote(one.value) + "' in " +
        variables.path + (one.intended == 'leasehold.dev/lock' ? 'metadata.labels' : 'metadata.annotations')) +
        variables.candidates.map(one, one.intended == '' && one.key.startsWith('leasehold.dev/') && !(one.key.split('/')[1] in ["fence","leader","leader-label","sidecar","sidecar-port","sidecar-metrics-port","sidecar-injected-by","server","guard","reclaim","watched"]),
        one.key + ' in ' + one.path + ' is unknown: remove it, or use the label leasehold.dev/lock with the annotations permits, mode, until, at-most, lock-namespace, scope, max-wait, on-timeout')
    - name: until
      expression: >-
        variables.hasLabel && variables.invalid == '' ? string(variables.annotations[?'leasehold.dev/until'].orValue('end')) : ''
    - name: maxHolders
      expression: >-
        variables.annotations[?'leasehold.dev/mode'].orValue('') == 'read' ? 100 :
        [100, int(variables.annotations[?'leasehold.dev/permits'].orValue('1'))].min()
    # The number of a DaemonSet's nodes is unknown when it is created.
    - name: replicas
      expression: >-
        variables.kind == 'DaemonSet' ? [1, int(dyn(object).?status.?desiredNumberScheduled.orValue(0))].max() : int(dyn(object).spec.replicas)
    - name: strategy
      expression: >-
        variables.kind == 'Deployment' ? dyn(object).spec.strategy : dyn(object).spec.updateStrategy
    - name: statedUnavailable
      expression: >-
        [string(variables.strategy.?rollingUpdate.?maxUnavailable.orValue(dyn(1)))].map(value, value.endsWith('%')
        ? (int(value.replace('%', '')) * variables.replicas + (variables.kind == 'DaemonSet' ? 99 : 0)) / 100 : int(value))[0]
    - name: maxUnavailable
      expression: >-
        dyn(object).spec.?podManagementPolicy.orValue('') == 'OrderedReady' ? 1 :
        variables.statedUnavailable == 0 && string(variables.strategy.?rollingUpdate.?maxSurge.orValue(dyn(0))) in ['0', '0%'] ? 1 :
        variables.statedUnavailable
    # How long a replaced run can keep its lock: its grace period, and the handover.
    - name: replacementSeconds
      expression: int(variables.spec.terminationGracePeriodSeconds) + 10
  validations:
    - expression: size(variables.keyMessages) <= 0
      messageExpression: string(variables.keyMessages[0])
      message: 'a label or annotation of leasehold has no effect: run kubectl leasehold doctor'
    - expression: size(variables.keyMessages) <= 1
      messageExpression: string(variables.keyMessages[1])
      message: 'a label or annotation of leasehold has no effect: run kubectl leasehold doctor'
    - expression: size(variables.keyMessages) <= 2
      messageExpression: string(variables.keyMessages[2])
      message: 'a label or annotation of leasehold has no effect: run kubectl leasehold doctor'
    - expression: size(variables.keyMessages) <= 3
      messageExpression: string(variables.keyMessages[3])
      message: 'a label or annotation of leasehold has no effect: run kubectl leasehold doctor'
    - expression: size(variables.keyMessages) <= 4
      messageExpression: string(variables.keyMessages[4])
      message: 'a label or annotation of leasehold has no effect: run kubectl leasehold doctor'
    - expression: size(variables.misspeltGates) == 0
      messageExpression: >-
        'nothing removes the scheduling gate ' + variables.misspeltGates[0] +
        ": remove it, and set 'schedulingGates: [{ name: leasehold.dev/lock }]' in " + variables.path + 'spec'
    # Where a rule skips Pods, another policy rejects them.
    - expression: >-
        variables.candidates.exists(one, one.intended == 'leasehold.dev/lock') ||
        ('leasehold.dev/lock' in variables.gates ? variables.kind == 'Pod' :
        !["permits","mode","until","at-most","lock-namespace","scope","max-wait","on-timeout"].exists(name, 'leasehold.dev/' + name in variables.annotations))
      messageExpression: >-
        "a scheduling gate or annotation of leasehold is set, but the label with the lock name is missing: set 'leasehold.dev/lock: <name>' in " + variables.path + 'metadata.labels'
    - expression: variables.kind == 'Pod' || variables.invalid == ''
      messageExpression: >-
        'no Pod will start, because ' + variables.invalid
      message: 'no Pod will start, because an annotation of leasehold is invalid: run kubectl leasehold doctor'
    # Another policy rejects a new object with such a mistake.
    - expression: request.operation == 'CREATE' || variables.jobMistake == ''
      messageExpression: string(variables.jobMistake)
    - expression: variables.kind == 'Pod' || !variables.hasLabel || !has(variables.spec.nodeName)
      messageExpression: >-
        "a Pod with nodeName cannot wait for a lock: remove it, and set 'nodeSelector: { kubernetes.io/hostname: " + strings.quote(variables.spec.nodeName) + " }' in " + variables.path + 'spec'
    - expression: >-
        variables.kind == 'Pod' || !variables.hasLabel || 'leasehold.dev/lock' in variables.gates || size(variables.misspeltGates) > 0
      messageExpression: >-
        "the Pods need a scheduling gate, and no admission policy adds it: set 'schedulingGates: [{ name: leasehold.dev/lock }]' in " + variables.path + 'spec'
    # The second apply fails before any validating policy runs, so warn at the first. Helm replaces its hooks.
    - expression: >-
        variables.kind != 'Pod' || !('leasehold.dev/lock' in variables.gates) || 'helm.sh/hook' in variables.annotations ||
        !('kubectl.kubernetes.io/last-applied-configuration' in variables.annotations ||
        dyn(object).metadata.?managedFields.orValue([]).exists(one, one.operation == 'Apply'))
      message: >-
        applying this Pod again will fail once it has the lock, because a scheduling gate cannot be added back:
        use a Job, or run the Pod again with kubectl replace --force
    # An init container, a postStart hook or a readiness gate also delays readiness.
    - expression: >-
        variables.until != 'ready' || has(variables.spec.readinessGates) ||
        variables.spec.?initContainers.orValue([]).exists(one, one.?restartPolicy.orValue('') != 'Always') ||
        (variables.spec.containers + variables.spec.?initContainers.orValue([])).exists(one,
        has(one.readinessProbe) || has(one.startupProbe) || one.?lifecycle.?postStart.hasValue())
      messageExpression: >-
        "without a probe, leasehold.dev/until: ready releases the lock as soon as the containers start: " +
        "add a probe, for example set 'readinessProbe: { tcpSocket: { port: 8080 } }' in " + variables.path + 'spec.containers[0]'
    # Behind a holder that is terminating, a Job waits 30 s beyond its max-wait.
    - expression: >-
        variables.kind != 'CronJob' || dyn(object).spec.concurrencyPolicy != 'Replace' || !variables.hasMaxWait ||
        variables.until in ['', 'ready'] || variables.maxHolders > 1 ||
        duration(variables.annotations['leasehold.dev/max-wait']).getSeconds() + 30 >= variables.replacementSeconds
      messageExpression: >-
        'with concurrencyPolicy: Replace, the new run can time out while the old run still holds the lock during its grace period, so that neither finishes: ' +
        "set 'leasehold.dev/max-wait: " + string(variables.replacementSeconds) + "s' in " + variables.path + 'metadata.annotations'
    # A rolling update stops a ready Pod only while more than replicas - maxUnavailable are ready, and only holders can be ready.
    - expression: >-
        !(variables.kind in ['Deployment', 'StatefulSet', 'DaemonSet']) || variables.until != 'end' ||
        'leasehold.dev/at-most' in variables.annotations || variables.strategy.type != 'RollingUpdate' ||
        variables.maxHolders > variables.replicas - variables.maxUnavailable
      messageExpression: >-
        'a rolling update will deadlock, because the old Pod keeps the lock until the new Pod is ready, and the new Pod needs the lock to start: ' + (
        variables.kind == 'Deployment' ? "set 'strategy: { rollingUpdate: { maxUnavailable: 100% } }' in spec" :
        variables.kind == 'DaemonSet' ? "set 'rollingUpdate: { maxSurge: 0, maxUnavailable: 100% }' in spec.updateStrategy" :
        "set 'replicas: " + string(variables.maxHolders) + "' in spec, then delete any surplus Pod; or delete old Pods yourself, and set 'updateStrategy: { type: OnDelete, rollingUpdate: null }' in spec")
---
# Warns about mistakes in manifests. `leasehold doctor` has the same rules and words, in src/diagnosis/workloads.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: 'leasehold-pod-lock-manifest'
  labels:
    app.kubernetes.io/name: 'leasehold'
    app.kubernetes.io/instance: 'leasehold'
    app.kubernetes.io/version: '0.13.0'
    app.kubernetes.io/component: operator
spec:
  policyName: 'leasehold-pod-lock-manifest'
  validationActions: [Warn]
