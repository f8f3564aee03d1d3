# Written by `npm run chart` from charts/leasehold.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: leasehold
    app.kubernetes.io/name: leasehold
  name: leasehold-pod-lock-manifest
spec:
  failurePolicy: Ignore
  matchConditions:
    - expression:
        "!object.metadata.?ownerReferences.orValue([]).exists(owner, owner.?controller.orValue(false)
        && (owner.apiVersion in ['apps/v1', 'batch/v1'] || owner.kind == 'ReplicationController'))"
      name: has-no-built-in-owner
    - expression: ( dyn(object).?metadata.?labels.orValue({}).map(key, string(key))
        + dyn(object).?metadata.?annotations.orValue({}).map(key, string(key)) + dyn(object).?spec.?schedulingGates.orValue([]).map(gate,
        string(gate.name)) + dyn(object).?spec.?template.?metadata.?labels.orValue({}).map(key,
        string(key)) + dyn(object).?spec.?template.?metadata.?annotations.orValue({}).map(key,
        string(key)) + dyn(object).?spec.?template.?spec.?schedulingGates.orValue([]).map(gate,
        string(gate.name)) + dyn(object).?spec.?jobTemplate.?metadata.?labels.orValue({}).map(key,
        string(key)) + dyn(object).?spec.?jobTemplate.?metadata.?annotations.orValue({}).map(key,
        string(key)) + dyn(object).?spec.?jobTemplate.?spec.?schedulingGates.orValue([]).map(gate,
        string(gate.name)) + dyn(object).?spec.?jobTemplate.?spec.?template.?metadata.?labels.orValue({}).map(key,
        string(key)) + dyn(object).?spec.?jobTemplate.?spec.?template.?metadata.?annotations.orValue({}).map(key,
        string(key)) + dyn(object).?spec.?jobTemplate.?spec.?template.?spec.?schedulingGates.orValue([]).map(gate,
        string(gate.name)) + []).exists(key, key.lowerAscii().matches('^(.{0,2}easehold|elasehold|l.{0,2}asehold|laesehold|le.{0,2}sehold|lesaehold|lea.{0,2}ehold|leaeshold|leas.{0,2}hold|leasheold|lease.{0,2}old|leaseohld|leaseh.{0,2}ld|leasehlod|leaseho.{0,2}d|leasehodl|leasehol.{0,2})'))
      name: mentions-leasehold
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
        resources:
          - pods
        scope: '*'
      - apiGroups:
          - ''
        apiVersions:
          - v1
        operations:
          - CREATE
          - UPDATE
        resources:
          - replicationcontrollers
        scope: '*'
      - apiGroups:
          - apps
        apiVersions:
          - v1
        operations:
          - CREATE
          - UPDATE
        resources:
          - deployments
          - replicasets
          - statefulsets
          - daemonsets
        scope: '*'
      - apiGroups:
          - batch
        apiVersions:
          - v1
        operations:
          - CREATE
          - UPDATE
        resources:
          - jobs
          - cronjobs
        scope: '*'
  validations:
    - expression: '[dyn((request.kind.kind) == ''Pod'' ? dyn(object) : (request.kind.kind)
        == ''CronJob'' ? dyn(object).spec.jobTemplate.spec.template : dyn(object).spec.template)].map(_template,
        [dyn(_template.?metadata.?labels.orValue({}))].map(_labels, [dyn(_template.?metadata.?annotations.orValue({}))].map(_annotations,
        [dyn((_labels.map(key, {''path'': ((request.kind.kind) == ''Pod'' ? '''' : (request.kind.kind)
        == ''CronJob'' ? ''spec.jobTemplate.spec.template.'' : ''spec.template.'') +
        ''metadata.labels'', ''key'': string(key), ''value'': string(_labels[key])})
        + dyn(object).?metadata.?labels.orValue({}).map(key, !(key in _labels) || _labels[key]
        != dyn(object).metadata.labels[key], {''path'': ''metadata.labels'', ''key'':
        string(key), ''value'': string(dyn(object).metadata.labels[key])}) + dyn(object).?spec.?jobTemplate.?metadata.?labels.orValue({}).map(key,
        !(key in _labels) || _labels[key] != dyn(object).spec.jobTemplate.metadata.labels[key],
        {''path'': ''spec.jobTemplate.metadata.labels'', ''key'': string(key), ''value'':
        string(dyn(object).spec.jobTemplate.metadata.labels[key])}) + _annotations.map(key,
        {''path'': ((request.kind.kind) == ''Pod'' ? '''' : (request.kind.kind) == ''CronJob''
        ? ''spec.jobTemplate.spec.template.'' : ''spec.template.'') + ''metadata.annotations'',
        ''key'': string(key), ''value'': string(_annotations[key])}) + dyn(object).?metadata.?annotations.orValue({}).map(key,
        !(key in _annotations) || _annotations[key] != dyn(object).metadata.annotations[key],
        {''path'': ''metadata.annotations'', ''key'': string(key), ''value'': string(dyn(object).metadata.annotations[key])})
        + dyn(object).?spec.?jobTemplate.?metadata.?annotations.orValue({}).map(key,
        !(key in _annotations) || _annotations[key] != dyn(object).spec.jobTemplate.metadata.annotations[key],
        {''path'': ''spec.jobTemplate.metadata.annotations'', ''key'': string(key),
        ''value'': string(dyn(object).spec.jobTemplate.metadata.annotations[key])})
        + []).map(one, one.key.lowerAscii().matches(''^(.{0,2}easehold|elasehold|l.{0,2}asehold|laesehold|le.{0,2}sehold|lesaehold|lea.{0,2}ehold|leaeshold|leas.{0,2}hold|leasheold|lease.{0,2}old|leaseohld|leaseh.{0,2}ld|leasehlod|leaseho.{0,2}d|leasehodl|leasehol.{0,2})(([._-][a-z]+)?/|[._-](dev[._-][^/]*|lock)$)''),
        {''path'': string(one.path), ''key'': string(one.key), ''value'': string(one.value),
        ''intended'': one.key.lowerAscii().matches(''[/._-](.{0,2}ock|olck|l.{0,2}ck|lcok|lo.{0,2}k|lokc|loc.{0,2})$'')
        ? ''leasehold.dev/lock'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ermits|eprmits|p.{0,2}rmits|premits|pe.{0,2}mits|pemrits|per.{0,2}its|perimts|perm.{0,2}ts|permtis|permi.{0,2}s|permist|permit.{0,2})$'')
        ? ''leasehold.dev/permits'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ode|omde|m.{0,2}de|mdoe|mo.{0,2}e|moed|mod.{0,2})$'')
        ? ''leasehold.dev/mode'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ntil|nutil|u.{0,2}til|utnil|un.{0,2}il|unitl|unt.{0,2}l|untli|unti.{0,2})$'')
        ? ''leasehold.dev/until'' : one.key.lowerAscii().matches(''[/._-](.{0,2}t-most|ta-most|a.{0,2}-most|a-tmost|at.{0,2}most|atm-ost|at-.{0,2}ost|at-omst|at-m.{0,2}st|at-msot|at-mo.{0,2}t|at-mots|at-mos.{0,2})$'')
        ? ''leasehold.dev/at-most'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ock-namespace|olck-namespace|l.{0,2}ck-namespace|lcok-namespace|lo.{0,2}k-namespace|lokc-namespace|loc.{0,2}-namespace|loc-knamespace|lock.{0,2}namespace|lockn-amespace|lock-.{0,2}amespace|lock-anmespace|lock-n.{0,2}mespace|lock-nmaespace|lock-na.{0,2}espace|lock-naemspace|lock-nam.{0,2}space|lock-namsepace|lock-name.{0,2}pace|lock-namepsace|lock-names.{0,2}ace|lock-namesapce|lock-namesp.{0,2}ce|lock-namespcae|lock-namespa.{0,2}e|lock-namespaec|lock-namespac.{0,2})$'')
        ? ''leasehold.dev/lock-namespace'' : one.key.lowerAscii().matches(''[/._-](.{0,2}cope|csope|s.{0,2}ope|socpe|sc.{0,2}pe|scpoe|sco.{0,2}e|scoep|scop.{0,2})$'')
        ? ''leasehold.dev/scope'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ax-wait|amx-wait|m.{0,2}x-wait|mxa-wait|ma.{0,2}-wait|ma-xwait|max.{0,2}wait|maxw-ait|max-.{0,2}ait|max-awit|max-w.{0,2}it|max-wiat|max-wa.{0,2}t|max-wati|max-wai.{0,2})$'')
        ? ''leasehold.dev/max-wait'' : one.key.lowerAscii().matches(''[/._-](.{0,2}n-timeout|no-timeout|o.{0,2}-timeout|o-ntimeout|on.{0,2}timeout|ont-imeout|on-.{0,2}imeout|on-itmeout|on-t.{0,2}meout|on-tmieout|on-ti.{0,2}eout|on-tiemout|on-tim.{0,2}out|on-timoeut|on-time.{0,2}ut|on-timeuot|on-timeo.{0,2}t|on-timeotu|on-timeou.{0,2})$'')
        ? ''leasehold.dev/on-timeout'' : ''''}))].map(_candidates, size((_candidates.map(one,
        one.intended != '''' && (request.operation == ''UPDATE'' || (''leasehold.dev/lock''
        in _labels) || !one.key.lowerAscii().matches(''^(.{0,2}easehold|elasehold|l.{0,2}asehold|laesehold|le.{0,2}sehold|lesaehold|lea.{0,2}ehold|leaeshold|leas.{0,2}hold|leasheold|lease.{0,2}old|leaseohld|leaseh.{0,2}ld|leasehlod|leaseho.{0,2}d|leasehodl|leasehol.{0,2})((([._-]dev)?/([a-z]+[._-])*|[._-]dev[._-])(.{0,2}ock|olck|l.{0,2}ck|lcok|lo.{0,2}k|lokc|loc.{0,2})|[._-][a-z]+/locks?|[._-]lock)$''))
        && (one.intended == ''leasehold.dev/lock'' ? _labels : _annotations)[?one.intended].optMap(value,
        value != one.value).orValue(true), one.key + '' in '' + one.path + " has no
        effect: remove it, and set ''" + one.intended + '': '' + strings.quote(one.value)
        + "'' in " + ((request.kind.kind) == ''Pod'' ? '''' : (request.kind.kind) ==
        ''CronJob'' ? ''spec.jobTemplate.spec.template.'' : ''spec.template.'') + (one.intended
        == ''leasehold.dev/lock'' ? ''metadata.labels'' : ''metadata.annotations''))
        + _candidates.map(one, one.intended == '''' && one.key.startsWith(''leasehold.dev/'')
        && !(one.key.split(''/'')[1] in ["fence","leader","leader-label","sidecar","sidecar-port","sidecar-metrics-port","sidecar-injected-by","server","guard","reclaim","watched"]),
        one.key + '' in '' + one.path + '' is unknown: remove it, or use the label leasehold.dev/lock
        with the annotations permits, mode, until, at-most, lock-namespace, scope, max-wait,
        on-timeout''))) <= 0)[0])[0])[0])[0]'
      message: 'a label or annotation of leasehold has no effect: run kubectl leasehold
        doctor'
      messageExpression: '[dyn((request.kind.kind) == ''Pod'' ? dyn(object) : (request.kind.kind)
        == ''CronJob'' ? dyn(object).spec.jobTemplate.spec.template : dyn(object).spec.template)].map(_template,
        [dyn(_template.?metadata.?labels.orValue({}))].map(_labels, [dyn(_template.?metadata.?annotations.orValue({}))].map(_annotations,
        [dyn((_labels.map(key, {''path'': ((request.kind.kind) == ''Pod'' ? '''' : (request.kind.kind)
        == ''CronJob'' ? ''spec.jobTemplate.spec.template.'' : ''spec.template.'') +
        ''metadata.labels'', ''key'': string(key), ''value'': string(_labels[key])})
        + dyn(object).?metadata.?labels.orValue({}).map(key, !(key in _labels) || _labels[key]
        != dyn(object).metadata.labels[key], {''path'': ''metadata.labels'', ''key'':
        string(key), ''value'': string(dyn(object).metadata.labels[key])}) + dyn(object).?spec.?jobTemplate.?metadata.?labels.orValue({}).map(key,
        !(key in _labels) || _labels[key] != dyn(object).spec.jobTemplate.metadata.labels[key],
        {''path'': ''spec.jobTemplate.metadata.labels'', ''key'': string(key), ''value'':
        string(dyn(object).spec.jobTemplate.metadata.labels[key])}) + _annotations.map(key,
        {''path'': ((request.kind.kind) == ''Pod'' ? '''' : (request.kind.kind) == ''CronJob''
        ? ''spec.jobTemplate.spec.template.'' : ''spec.template.'') + ''metadata.annotations'',
        ''key'': string(key), ''value'': string(_annotations[key])}) + dyn(object).?metadata.?annotations.orValue({}).map(key,
        !(key in _annotations) || _annotations[key] != dyn(object).metadata.annotations[key],
        {''path'': ''metadata.annotations'', ''key'': string(key), ''value'': string(dyn(object).metadata.annotations[key])})
        + dyn(object).?spec.?jobTemplate.?metadata.?annotations.orValue({}).map(key,
        !(key in _annotations) || _annotations[key] != dyn(object).spec.jobTemplate.metadata.annotations[key],
        {''path'': ''spec.jobTemplate.metadata.annotations'', ''key'': string(key),
        ''value'': string(dyn(object).spec.jobTemplate.metadata.annotations[key])})
        + []).map(one, one.key.lowerAscii().matches(''^(.{0,2}easehold|elasehold|l.{0,2}asehold|laesehold|le.{0,2}sehold|lesaehold|lea.{0,2}ehold|leaeshold|leas.{0,2}hold|leasheold|lease.{0,2}old|leaseohld|leaseh.{0,2}ld|leasehlod|leaseho.{0,2}d|leasehodl|leasehol.{0,2})(([._-][a-z]+)?/|[._-](dev[._-][^/]*|lock)$)''),
        {''path'': string(one.path), ''key'': string(one.key), ''value'': string(one.value),
        ''intended'': one.key.lowerAscii().matches(''[/._-](.{0,2}ock|olck|l.{0,2}ck|lcok|lo.{0,2}k|lokc|loc.{0,2})$'')
        ? ''leasehold.dev/lock'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ermits|eprmits|p.{0,2}rmits|premits|pe.{0,2}mits|pemrits|per.{0,2}its|perimts|perm.{0,2}ts|permtis|permi.{0,2}s|permist|permit.{0,2})$'')
        ? ''leasehold.dev/permits'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ode|omde|m.{0,2}de|mdoe|mo.{0,2}e|moed|mod.{0,2})$'')
        ? ''leasehold.dev/mode'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ntil|nutil|u.{0,2}til|utnil|un.{0,2}il|unitl|unt.{0,2}l|untli|unti.{0,2})$'')
        ? ''leasehold.dev/until'' : one.key.lowerAscii().matches(''[/._-](.{0,2}t-most|ta-most|a.{0,2}-most|a-tmost|at.{0,2}most|atm-ost|at-.{0,2}ost|at-omst|at-m.{0,2}st|at-msot|at-mo.{0,2}t|at-mots|at-mos.{0,2})$'')
        ? ''leasehold.dev/at-most'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ock-namespace|olck-namespace|l.{0,2}ck-namespace|lcok-namespace|lo.{0,2}k-namespace|lokc-namespace|loc.{0,2}-namespace|loc-knamespace|lock.{0,2}namespace|lockn-amespace|lock-.{0,2}amespace|lock-anmespace|lock-n.{0,2}mespace|lock-nmaespace|lock-na.{0,2}espace|lock-naemspace|lock-nam.{0,2}space|lock-namsepace|lock-name.{0,2}pace|lock-namepsace|lock-names.{0,2}ace|lock-namesapce|lock-namesp.{0,2}ce|lock-namespcae|lock-namespa.{0,2}e|lock-namespaec|lock-namespac.{0,2})$'')
        ? ''leasehold.dev/lock-namespace'' : one.key.lowerAscii().matches(''[/._-](.{0,2}cope|csope|s.{0,2}ope|socpe|sc.{0,2}pe|scpoe|sco.{0,2}e|scoep|scop.{0,2})$'')
        ? ''leasehold.dev/scope'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ax-wait|amx-wait|m.{0,2}x-wait|mxa-wait|ma.{0,2}-wait|ma-xwait|max.{0,2}wait|maxw-ait|max-.{0,2}ait|max-awit|max-w.{0,2}it|max-wiat|max-wa.{0,2}t|max-wati|max-wai.{0,2})$'')
        ? ''leasehold.dev/max-wait'' : one.key.lowerAscii().matches(''[/._-](.{0,2}n-timeout|no-timeout|o.{0,2}-timeout|o-ntimeout|on.{0,2}timeout|ont-imeout|on-.{0,2}imeout|on-itmeout|on-t.{0,2}meout|on-tmieout|on-ti.{0,2}eout|on-tiemout|on-tim.{0,2}out|on-timoeut|on-time.{0,2}ut|on-timeuot|on-timeo.{0,2}t|on-timeotu|on-timeou.{0,2})$'')
        ? ''leasehold.dev/on-timeout'' : ''''}))].map(_candidates, string((_candidates.map(one,
        one.intended != '''' && (request.operation == ''UPDATE'' || (''leasehold.dev/lock''
        in _labels) || !one.key.lowerAscii().matches(''^(.{0,2}easehold|elasehold|l.{0,2}asehold|laesehold|le.{0,2}sehold|lesaehold|lea.{0,2}ehold|leaeshold|leas.{0,2}hold|leasheold|lease.{0,2}old|leaseohld|leaseh.{0,2}ld|leasehlod|leaseho.{0,2}d|leasehodl|leasehol.{0,2})((([._-]dev)?/([a-z]+[._-])*|[._-]dev[._-])(.{0,2}ock|olck|l.{0,2}ck|lcok|lo.{0,2}k|lokc|loc.{0,2})|[._-][a-z]+/locks?|[._-]lock)$''))
        && (one.intended == ''leasehold.dev/lock'' ? _labels : _annotations)[?one.intended].optMap(value,
        value != one.value).orValue(true), one.key + '' in '' + one.path + " has no
        effect: remove it, and set ''" + one.intended + '': '' + strings.quote(one.value)
        + "'' in " + ((request.kind.kind) == ''Pod'' ? '''' : (request.kind.kind) ==
        ''CronJob'' ? ''spec.jobTemplate.spec.template.'' : ''spec.template.'') + (one.intended
        == ''leasehold.dev/lock'' ? ''metadata.labels'' : ''metadata.annotations''))
        + _candidates.map(one, one.intended == '''' && one.key.startsWith(''leasehold.dev/'')
        && !(one.key.split(''/'')[1] in ["fence","leader","leader-label","sidecar","sidecar-port","sidecar-metrics-port","sidecar-injected-by","server","guard","reclaim","watched"]),
        one.key + '' in '' + one.path + '' is unknown: remove it, or use the label leasehold.dev/lock
        with the annotations permits, mode, until, at-most, lock-namespace, scope, max-wait,
        on-timeout''))[0]))[0])[0])[0])[0]'
    - expression: '[dyn((request.kind.kind) == ''Pod'' ? dyn(object) : (request.kind.kind)
        == ''CronJob'' ? dyn(object).spec.jobTemplate.spec.template : dyn(object).spec.template)].map(_template,
        [dyn(_template.?metadata.?labels.orValue({}))].map(_labels, [dyn(_template.?metadata.?annotations.orValue({}))].map(_annotations,
        [dyn((_labels.map(key, {''path'': ((request.kind.kind) == ''Pod'' ? '''' : (request.kind.kind)
        == ''CronJob'' ? ''spec.jobTemplate.spec.template.'' : ''spec.template.'') +
        ''metadata.labels'', ''key'': string(key), ''value'': string(_labels[key])})
        + dyn(object).?metadata.?labels.orValue({}).map(key, !(key in _labels) || _labels[key]
        != dyn(object).metadata.labels[key], {''path'': ''metadata.labels'', ''key'':
        string(key), ''value'': string(dyn(object).metadata.labels[key])}) + dyn(object).?spec.?jobTemplate.?metadata.?labels.orValue({}).map(key,
        !(key in _labels) || _labels[key] != dyn(object).spec.jobTemplate.metadata.labels[key],
        {''path'': ''spec.jobTemplate.metadata.labels'', ''key'': string(key), ''value'':
        string(dyn(object).spec.jobTemplate.metadata.labels[key])}) + _annotations.map(key,
        {''path'': ((request.kind.kind) == ''Pod'' ? '''' : (request.kind.kind) == ''CronJob''
        ? ''spec.jobTemplate.spec.template.'' : ''spec.template.'') + ''metadata.annotations'',
        ''key'': string(key), ''value'': string(_annotations[key])}) + dyn(object).?metadata.?annotations.orValue({}).map(key,
        !(key in _annotations) || _annotations[key] != dyn(object).metadata.annotations[key],
        {''path'': ''metadata.annotations'', ''key'': string(key), ''value'': string(dyn(object).metadata.annotations[key])})
        + dyn(object).?spec.?jobTemplate.?metadata.?annotations.orValue({}).map(key,
        !(key in _annotations) || _annotations[key] != dyn(object).spec.jobTemplate.metadata.annotations[key],
        {''path'': ''spec.jobTemplate.metadata.annotations'', ''key'': string(key),
        ''value'': string(dyn(object).spec.jobTemplate.metadata.annotations[key])})
        + []).map(one, one.key.lowerAscii().matches(''^(.{0,2}easehold|elasehold|l.{0,2}asehold|laesehold|le.{0,2}sehold|lesaehold|lea.{0,2}ehold|leaeshold|leas.{0,2}hold|leasheold|lease.{0,2}old|leaseohld|leaseh.{0,2}ld|leasehlod|leaseho.{0,2}d|leasehodl|leasehol.{0,2})(([._-][a-z]+)?/|[._-](dev[._-][^/]*|lock)$)''),
        {''path'': string(one.path), ''key'': string(one.key), ''value'': string(one.value),
        ''intended'': one.key.lowerAscii().matches(''[/._-](.{0,2}ock|olck|l.{0,2}ck|lcok|lo.{0,2}k|lokc|loc.{0,2})$'')
        ? ''leasehold.dev/lock'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ermits|eprmits|p.{0,2}rmits|premits|pe.{0,2}mits|pemrits|per.{0,2}its|perimts|perm.{0,2}ts|permtis|permi.{0,2}s|permist|permit.{0,2})$'')
        ? ''leasehold.dev/permits'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ode|omde|m.{0,2}de|mdoe|mo.{0,2}e|moed|mod.{0,2})$'')
        ? ''leasehold.dev/mode'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ntil|nutil|u.{0,2}til|utnil|un.{0,2}il|unitl|unt.{0,2}l|untli|unti.{0,2})$'')
        ? ''leasehold.dev/until'' : one.key.lowerAscii().matches(''[/._-](.{0,2}t-most|ta-most|a.{0,2}-most|a-tmost|at.{0,2}most|atm-ost|at-.{0,2}ost|at-omst|at-m.{0,2}st|at-msot|at-mo.{0,2}t|at-mots|at-mos.{0,2})$'')
        ? ''leasehold.dev/at-most'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ock-namespace|olck-namespace|l.{0,2}ck-namespace|lcok-namespace|lo.{0,2}k-namespace|lokc-namespace|loc.{0,2}-namespace|loc-knamespace|lock.{0,2}namespace|lockn-amespace|lock-.{0,2}amespace|lock-anmespace|lock-n.{0,2}mespace|lock-nmaespace|lock-na.{0,2}espace|lock-naemspace|lock-nam.{0,2}space|lock-namsepace|lock-name.{0,2}pace|lock-namepsace|lock-names.{0,2}ace|lock-namesapce|lock-namesp.{0,2}ce|lock-namespcae|lock-namespa.{0,2}e|lock-namespaec|lock-namespac.{0,2})$'')
        ? ''leasehold.dev/lock-namespace'' : one.key.lowerAscii().matches(''[/._-](.{0,2}cope|csope|s.{0,2}ope|socpe|sc.{0,2}pe|scpoe|sco.{0,2}e|scoep|scop.{0,2})$'')
        ? ''leasehold.dev/scope'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ax-wait|amx-wait|m.{0,2}x-wait|mxa-wait|ma.{0,2}-wait|ma-xwait|max.{0,2}wait|maxw-ait|max-.{0,2}ait|max-awit|max-w.{0,2}it|max-wiat|max-wa.{0,2}t|max-wati|max-wai.{0,2})$'')
        ? ''leasehold.dev/max-wait'' : one.key.lowerAscii().matches(''[/._-](.{0,2}n-timeout|no-timeout|o.{0,2}-timeout|o-ntimeout|on.{0,2}timeout|ont-imeout|on-.{0,2}imeout|on-itmeout|on-t.{0,2}meout|on-tmieout|on-ti.{0,2}eout|on-tiemout|on-tim.{0,2}out|on-timoeut|on-time.{0,2}ut|on-timeuot|on-timeo.{0,2}t|on-timeotu|on-timeou.{0,2})$'')
        ? ''leasehold.dev/on-timeout'' : ''''}))].map(_candidates, size((_candidates.map(one,
        one.intended != '''' && (request.operation == ''UPDATE'' || (''leasehold.dev/lock''
        in _labels) || !one.key.lowerAscii().matches(''^(.{0,2}easehold|elasehold|l.{0,2}asehold|laesehold|le.{0,2}sehold|lesaehold|lea.{0,2}ehold|leaeshold|leas.{0,2}hold|leasheold|lease.{0,2}old|leaseohld|leaseh.{0,2}ld|leasehlod|leaseho.{0,2}d|leasehodl|leasehol.{0,2})((([._-]dev)?/([a-z]+[._-])*|[._-]dev[._-])(.{0,2}ock|olck|l.{0,2}ck|lcok|lo.{0,2}k|lokc|loc.{0,2})|[._-][a-z]+/locks?|[._-]lock)$''))
        && (one.intended == ''leasehold.dev/lock'' ? _labels : _annotations)[?one.intended].optMap(value,
        value != one.value).orValue(true), one.key + '' in '' + one.path + " has no
        effect: remove it, and set ''" + one.intended + '': '' + strings.quote(one.value)
        + "'' in " + ((request.kind.kind) == ''Pod'' ? '''' : (request.kind.kind) ==
        ''CronJob'' ? ''spec.jobTemplate.spec.template.'' : ''spec.template.'') + (one.intended
        == ''leasehold.dev/lock'' ? ''metadata.labels'' : ''metadata.annotations''))
        + _candidates.map(one, one.intended == '''' && one.key.startsWith(''leasehold.dev/'')
        && !(one.key.split(''/'')[1] in ["fence","leader","leader-label","sidecar","sidecar-port","sidecar-metrics-port","sidecar-injected-by","server","guard","reclaim","watched"]),
        one.key + '' in '' + one.path + '' is unknown: remove it, or use the label leasehold.dev/lock
        with the annotations permits, mode, until, at-most, lock-namespace, scope, max-wait,
        on-timeout''))) <= 1)[0])[0])[0])[0]'
      message: 'a label or annotation of leasehold has no effect: run kubectl leasehold
        doctor'
      messageExpression: '[dyn((request.kind.kind) == ''Pod'' ? dyn(object) : (request.kind.kind)
        == ''CronJob'' ? dyn(object).spec.jobTemplate.spec.template : dyn(object).spec.template)].map(_template,
        [dyn(_template.?metadata.?labels.orValue({}))].map(_labels, [dyn(_template.?metadata.?annotations.orValue({}))].map(_annotations,
        [dyn((_labels.map(key, {''path'': ((request.kind.kind) == ''Pod'' ? '''' : (request.kind.kind)
        == ''CronJob'' ? ''spec.jobTemplate.spec.template.'' : ''spec.template.'') +
        ''metadata.labels'', ''key'': string(key), ''value'': string(_labels[key])})
        + dyn(object).?metadata.?labels.orValue({}).map(key, !(key in _labels) || _labels[key]
        != dyn(object).metadata.labels[key], {''path'': ''metadata.labels'', ''key'':
        string(key), ''value'': string(dyn(object).metadata.labels[key])}) + dyn(object).?spec.?jobTemplate.?metadata.?labels.orValue({}).map(key,
        !(key in _labels) || _labels[key] != dyn(object).spec.jobTemplate.metadata.labels[key],
        {''path'': ''spec.jobTemplate.metadata.labels'', ''key'': string(key), ''value'':
        string(dyn(object).spec.jobTemplate.metadata.labels[key])}) + _annotations.map(key,
        {''path'': ((request.kind.kind) == ''Pod'' ? '''' : (request.kind.kind) == ''CronJob''
        ? ''spec.jobTemplate.spec.template.'' : ''spec.template.'') + ''metadata.annotations'',
        ''key'': string(key), ''value'': string(_annotations[key])}) + dyn(object).?metadata.?annotations.orValue({}).map(key,
        !(key in _annotations) || _annotations[key] != dyn(object).metadata.annotations[key],
        {''path'': ''metadata.annotations'', ''key'': string(key), ''value'': string(dyn(object).metadata.annotations[key])})
        + dyn(object).?spec.?jobTemplate.?metadata.?annotations.orValue({}).map(key,
        !(key in _annotations) || _annotations[key] != dyn(object).spec.jobTemplate.metadata.annotations[key],
        {''path'': ''spec.jobTemplate.metadata.annotations'', ''key'': string(key),
        ''value'': string(dyn(object).spec.jobTemplate.metadata.annotations[key])})
        + []).map(one, one.key.lowerAscii().matches(''^(.{0,2}easehold|elasehold|l.{0,2}asehold|laesehold|le.{0,2}sehold|lesaehold|lea.{0,2}ehold|leaeshold|leas.{0,2}hold|leasheold|lease.{0,2}old|leaseohld|leaseh.{0,2}ld|leasehlod|leaseho.{0,2}d|leasehodl|leasehol.{0,2})(([._-][a-z]+)?/|[._-](dev[._-][^/]*|lock)$)''),
        {''path'': string(one.path), ''key'': string(one.key), ''value'': string(one.value),
        ''intended'': one.key.lowerAscii().matches(''[/._-](.{0,2}ock|olck|l.{0,2}ck|lcok|lo.{0,2}k|lokc|loc.{0,2})$'')
        ? ''leasehold.dev/lock'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ermits|eprmits|p.{0,2}rmits|premits|pe.{0,2}mits|pemrits|per.{0,2}its|perimts|perm.{0,2}ts|permtis|permi.{0,2}s|permist|permit.{0,2})$'')
        ? ''leasehold.dev/permits'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ode|omde|m.{0,2}de|mdoe|mo.{0,2}e|moed|mod.{0,2})$'')
        ? ''leasehold.dev/mode'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ntil|nutil|u.{0,2}til|utnil|un.{0,2}il|unitl|unt.{0,2}l|untli|unti.{0,2})$'')
        ? ''leasehold.dev/until'' : one.key.lowerAscii().matches(''[/._-](.{0,2}t-most|ta-most|a.{0,2}-most|a-tmost|at.{0,2}most|atm-ost|at-.{0,2}ost|at-omst|at-m.{0,2}st|at-msot|at-mo.{0,2}t|at-mots|at-mos.{0,2})$'')
        ? ''leasehold.dev/at-most'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ock-namespace|olck-namespace|l.{0,2}ck-namespace|lcok-namespace|lo.{0,2}k-namespace|lokc-namespace|loc.{0,2}-namespace|loc-knamespace|lock.{0,2}namespace|lockn-amespace|lock-.{0,2}amespace|lock-anmespace|lock-n.{0,2}mespace|lock-nmaespace|lock-na.{0,2}espace|lock-naemspace|lock-nam.{0,2}space|lock-namsepace|lock-name.{0,2}pace|lock-namepsace|lock-names.{0,2}ace|lock-namesapce|lock-namesp.{0,2}ce|lock-namespcae|lock-namespa.{0,2}e|lock-namespaec|lock-namespac.{0,2})$'')
        ? ''leasehold.dev/lock-namespace'' : one.key.lowerAscii().matches(''[/._-](.{0,2}cope|csope|s.{0,2}ope|socpe|sc.{0,2}pe|scpoe|sco.{0,2}e|scoep|scop.{0,2})$'')
        ? ''leasehold.dev/scope'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ax-wait|amx-wait|m.{0,2}x-wait|mxa-wait|ma.{0,2}-wait|ma-xwait|max.{0,2}wait|maxw-ait|max-.{0,2}ait|max-awit|max-w.{0,2}it|max-wiat|max-wa.{0,2}t|max-wati|max-wai.{0,2})$'')
        ? ''leasehold.dev/max-wait'' : one.key.lowerAscii().matches(''[/._-](.{0,2}n-timeout|no-timeout|o.{0,2}-timeout|o-ntimeout|on.{0,2}timeout|ont-imeout|on-.{0,2}imeout|on-itmeout|on-t.{0,2}meout|on-tmieout|on-ti.{0,2}eout|on-tiemout|on-tim.{0,2}out|on-timoeut|on-time.{0,2}ut|on-timeuot|on-timeo.{0,2}t|on-timeotu|on-timeou.{0,2})$'')
        ? ''leasehold.dev/on-timeout'' : ''''}))].map(_candidates, string((_candidates.map(one,
        one.intended != '''' && (request.operation == ''UPDATE'' || (''leasehold.dev/lock''
        in _labels) || !one.key.lowerAscii().matches(''^(.{0,2}easehold|elasehold|l.{0,2}asehold|laesehold|le.{0,2}sehold|lesaehold|lea.{0,2}ehold|leaeshold|leas.{0,2}hold|leasheold|lease.{0,2}old|leaseohld|leaseh.{0,2}ld|leasehlod|leaseho.{0,2}d|leasehodl|leasehol.{0,2})((([._-]dev)?/([a-z]+[._-])*|[._-]dev[._-])(.{0,2}ock|olck|l.{0,2}ck|lcok|lo.{0,2}k|lokc|loc.{0,2})|[._-][a-z]+/locks?|[._-]lock)$''))
        && (one.intended == ''leasehold.dev/lock'' ? _labels : _annotations)[?one.intended].optMap(value,
        value != one.value).orValue(true), one.key + '' in '' + one.path + " has no
        effect: remove it, and set ''" + one.intended + '': '' + strings.quote(one.value)
        + "'' in " + ((request.kind.kind) == ''Pod'' ? '''' : (request.kind.kind) ==
        ''CronJob'' ? ''spec.jobTemplate.spec.template.'' : ''spec.template.'') + (one.intended
        == ''leasehold.dev/lock'' ? ''metadata.labels'' : ''metadata.annotations''))
        + _candidates.map(one, one.intended == '''' && one.key.startsWith(''leasehold.dev/'')
        && !(one.key.split(''/'')[1] in ["fence","leader","leader-label","sidecar","sidecar-port","sidecar-metrics-port","sidecar-injected-by","server","guard","reclaim","watched"]),
        one.key + '' in '' + one.path + '' is unknown: remove it, or use the label leasehold.dev/lock
        with the annotations permits, mode, until, at-most, lock-namespace, scope, max-wait,
        on-timeout''))[1]))[0])[0])[0])[0]'
    - expression: '[dyn((request.kind.kind) == ''Pod'' ? dyn(object) : (request.kind.kind)
        == ''CronJob'' ? dyn(object).spec.jobTemplate.spec.template : dyn(object).spec.template)].map(_template,
        [dyn(_template.?metadata.?labels.orValue({}))].map(_labels, [dyn(_template.?metadata.?annotations.orValue({}))].map(_annotations,
        [dyn((_labels.map(key, {''path'': ((request.kind.kind) == ''Pod'' ? '''' : (request.kind.kind)
        == ''CronJob'' ? ''spec.jobTemplate.spec.template.'' : ''spec.template.'') +
        ''metadata.labels'', ''key'': string(key), ''value'': string(_labels[key])})
        + dyn(object).?metadata.?labels.orValue({}).map(key, !(key in _labels) || _labels[key]
        != dyn(object).metadata.labels[key], {''path'': ''metadata.labels'', ''key'':
        string(key), ''value'': string(dyn(object).metadata.labels[key])}) + dyn(object).?spec.?jobTemplate.?metadata.?labels.orValue({}).map(key,
        !(key in _labels) || _labels[key] != dyn(object).spec.jobTemplate.metadata.labels[key],
        {''path'': ''spec.jobTemplate.metadata.labels'', ''key'': string(key), ''value'':
        string(dyn(object).spec.jobTemplate.metadata.labels[key])}) + _annotations.map(key,
        {''path'': ((request.kind.kind) == ''Pod'' ? '''' : (request.kind.kind) == ''CronJob''
        ? ''spec.jobTemplate.spec.template.'' : ''spec.template.'') + ''metadata.annotations'',
        ''key'': string(key), ''value'': string(_annotations[key])}) + dyn(object).?metadata.?annotations.orValue({}).map(key,
        !(key in _annotations) || _annotations[key] != dyn(object).metadata.annotations[key],
        {''path'': ''metadata.annotations'', ''key'': string(key), ''value'': string(dyn(object).metadata.annotations[key])})
        + dyn(object).?spec.?jobTemplate.?metadata.?annotations.orValue({}).map(key,
        !(key in _annotations) || _annotations[key] != dyn(object).spec.jobTemplate.metadata.annotations[key],
        {''path'': ''spec.jobTemplate.metadata.annotations'', ''key'': string(key),
        ''value'': string(dyn(object).spec.jobTemplate.metadata.annotations[key])})
        + []).map(one, one.key.lowerAscii().matches(''^(.{0,2}easehold|elasehold|l.{0,2}asehold|laesehold|le.{0,2}sehold|lesaehold|lea.{0,2}ehold|leaeshold|leas.{0,2}hold|leasheold|lease.{0,2}old|leaseohld|leaseh.{0,2}ld|leasehlod|leaseho.{0,2}d|leasehodl|leasehol.{0,2})(([._-][a-z]+)?/|[._-](dev[._-][^/]*|lock)$)''),
        {''path'': string(one.path), ''key'': string(one.key), ''value'': string(one.value),
        ''intended'': one.key.lowerAscii().matches(''[/._-](.{0,2}ock|olck|l.{0,2}ck|lcok|lo.{0,2}k|lokc|loc.{0,2})$'')
        ? ''leasehold.dev/lock'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ermits|eprmits|p.{0,2}rmits|premits|pe.{0,2}mits|pemrits|per.{0,2}its|perimts|perm.{0,2}ts|permtis|permi.{0,2}s|permist|permit.{0,2})$'')
        ? ''leasehold.dev/permits'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ode|omde|m.{0,2}de|mdoe|mo.{0,2}e|moed|mod.{0,2})$'')
        ? ''leasehold.dev/mode'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ntil|nutil|u.{0,2}til|utnil|un.{0,2}il|unitl|unt.{0,2}l|untli|unti.{0,2})$'')
        ? ''leasehold.dev/until'' : one.key.lowerAscii().matches(''[/._-](.{0,2}t-most|ta-most|a.{0,2}-most|a-tmost|at.{0,2}most|atm-ost|at-.{0,2}ost|at-omst|at-m.{0,2}st|at-msot|at-mo.{0,2}t|at-mots|at-mos.{0,2})$'')
        ? ''leasehold.dev/at-most'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ock-namespace|olck-namespace|l.{0,2}ck-namespace|lcok-namespace|lo.{0,2}k-namespace|lokc-namespace|loc.{0,2}-namespace|loc-knamespace|lock.{0,2}namespace|lockn-amespace|lock-.{0,2}amespace|lock-anmespace|lock-n.{0,2}mespace|lock-nmaespace|lock-na.{0,2}espace|lock-naemspace|lock-nam.{0,2}space|lock-namsepace|lock-name.{0,2}pace|lock-namepsace|lock-names.{0,2}ace|lock-namesapce|lock-namesp.{0,2}ce|lock-namespcae|lock-namespa.{0,2}e|lock-namespaec|lock-namespac.{0,2})$'')
        ? ''leasehold.dev/lock-namespace'' : one.key.lowerAscii().matches(''[/._-](.{0,2}cope|csope|s.{0,2}ope|socpe|sc.{0,2}pe|scpoe|sco.{0,2}e|scoep|scop.{0,2})$'')
        ? ''leasehold.dev/scope'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ax-wait|amx-wait|m.{0,2}x-wait|mxa-wait|ma.{0,2}-wait|ma-xwait|max.{0,2}wait|maxw-ait|max-.{0,2}ait|max-awit|max-w.{0,2}it|max-wiat|max-wa.{0,2}t|max-wati|max-wai.{0,2})$'')
        ? ''leasehold.dev/max-wait'' : one.key.lowerAscii().matches(''[/._-](.{0,2}n-timeout|no-timeout|o.{0,2}-timeout|o-ntimeout|on.{0,2}timeout|ont-imeout|on-.{0,2}imeout|on-itmeout|on-t.{0,2}meout|on-tmieout|on-ti.{0,2}eout|on-tiemout|on-tim.{0,2}out|on-timoeut|on-time.{0,2}ut|on-timeuot|on-timeo.{0,2}t|on-timeotu|on-timeou.{0,2})$'')
        ? ''leasehold.dev/on-timeout'' : ''''}))].map(_candidates, size((_candidates.map(one,
        one.intended != '''' && (request.operation == ''UPDATE'' || (''leasehold.dev/lock''
        in _labels) || !one.key.lowerAscii().matches(''^(.{0,2}easehold|elasehold|l.{0,2}asehold|laesehold|le.{0,2}sehold|lesaehold|lea.{0,2}ehold|leaeshold|leas.{0,2}hold|leasheold|lease.{0,2}old|leaseohld|leaseh.{0,2}ld|leasehlod|leaseho.{0,2}d|leasehodl|leasehol.{0,2})((([._-]dev)?/([a-z]+[._-])*|[._-]dev[._-])(.{0,2}ock|olck|l.{0,2}ck|lcok|lo.{0,2}k|lokc|loc.{0,2})|[._-][a-z]+/locks?|[._-]lock)$''))
        && (one.intended == ''leasehold.dev/lock'' ? _labels : _annotations)[?one.intended].optMap(value,
        value != one.value).orValue(true), one.key + '' in '' + one.path + " has no
        effect: remove it, and set ''" + one.intended + '': '' + strings.quote(one.value)
        + "'' in " + ((request.kind.kind) == ''Pod'' ? '''' : (request.kind.kind) ==
        ''CronJob'' ? ''spec.jobTemplate.spec.template.'' : ''spec.template.'') + (one.intended
        == ''leasehold.dev/lock'' ? ''metadata.labels'' : ''metadata.annotations''))
        + _candidates.map(one, one.intended == '''' && one.key.startsWith(''leasehold.dev/'')
        && !(one.key.split(''/'')[1] in ["fence","leader","leader-label","sidecar","sidecar-port","sidecar-metrics-port","sidecar-injected-by","server","guard","reclaim","watched"]),
        one.key + '' in '' + one.path + '' is unknown: remove it, or use the label leasehold.dev/lock
        with the annotations permits, mode, until, at-most, lock-namespace, scope, max-wait,
        on-timeout''))) <= 2)[0])[0])[0])[0]'
      message: 'a label or annotation of leasehold has no effect: run kubectl leasehold
        doctor'
      messageExpression: '[dyn((request.kind.kind) == ''Pod'' ? dyn(object) : (request.kind.kind)
        == ''CronJob'' ? dyn(object).spec.jobTemplate.spec.template : dyn(object).spec.template)].map(_template,
        [dyn(_template.?metadata.?labels.orValue({}))].map(_labels, [dyn(_template.?metadata.?annotations.orValue({}))].map(_annotations,
        [dyn((_labels.map(key, {''path'': ((request.kind.kind) == ''Pod'' ? '''' : (request.kind.kind)
        == ''CronJob'' ? ''spec.jobTemplate.spec.template.'' : ''spec.template.'') +
        ''metadata.labels'', ''key'': string(key), ''value'': string(_labels[key])})
        + dyn(object).?metadata.?labels.orValue({}).map(key, !(key in _labels) || _labels[key]
        != dyn(object).metadata.labels[key], {''path'': ''metadata.labels'', ''key'':
        string(key), ''value'': string(dyn(object).metadata.labels[key])}) + dyn(object).?spec.?jobTemplate.?metadata.?labels.orValue({}).map(key,
        !(key in _labels) || _labels[key] != dyn(object).spec.jobTemplate.metadata.labels[key],
        {''path'': ''spec.jobTemplate.metadata.labels'', ''key'': string(key), ''value'':
        string(dyn(object).spec.jobTemplate.metadata.labels[key])}) + _annotations.map(key,
        {''path'': ((request.kind.kind) == ''Pod'' ? '''' : (request.kind.kind) == ''CronJob''
        ? ''spec.jobTemplate.spec.template.'' : ''spec.template.'') + ''metadata.annotations'',
        ''key'': string(key), ''value'': string(_annotations[key])}) + dyn(object).?metadata.?annotations.orValue({}).map(key,
        !(key in _annotations) || _annotations[key] != dyn(object).metadata.annotations[key],
        {''path'': ''metadata.annotations'', ''key'': string(key), ''value'': string(dyn(object).metadata.annotations[key])})
        + dyn(object).?spec.?jobTemplate.?metadata.?annotations.orValue({}).map(key,
        !(key in _annotations) || _annotations[key] != dyn(object).spec.jobTemplate.metadata.annotations[key],
        {''path'': ''spec.jobTemplate.metadata.annotations'', ''key'': string(key),
        ''value'': string(dyn(object).spec.jobTemplate.metadata.annotations[key])})
        + []).map(one, one.key.lowerAscii().matches(''^(.{0,2}easehold|elasehold|l.{0,2}asehold|laesehold|le.{0,2}sehold|lesaehold|lea.{0,2}ehold|leaeshold|leas.{0,2}hold|leasheold|lease.{0,2}old|leaseohld|leaseh.{0,2}ld|leasehlod|leaseho.{0,2}d|leasehodl|leasehol.{0,2})(([._-][a-z]+)?/|[._-](dev[._-][^/]*|lock)$)''),
        {''path'': string(one.path), ''key'': string(one.key), ''value'': string(one.value),
        ''intended'': one.key.lowerAscii().matches(''[/._-](.{0,2}ock|olck|l.{0,2}ck|lcok|lo.{0,2}k|lokc|loc.{0,2})$'')
        ? ''leasehold.dev/lock'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ermits|eprmits|p.{0,2}rmits|premits|pe.{0,2}mits|pemrits|per.{0,2}its|perimts|perm.{0,2}ts|permtis|permi.{0,2}s|permist|permit.{0,2})$'')
        ? ''leasehold.dev/permits'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ode|omde|m.{0,2}de|mdoe|mo.{0,2}e|moed|mod.{0,2})$'')
        ? ''leasehold.dev/mode'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ntil|nutil|u.{0,2}til|utnil|un.{0,2}il|unitl|unt.{0,2}l|untli|unti.{0,2})$'')
        ? ''leasehold.dev/until'' : one.key.lowerAscii().matches(''[/._-](.{0,2}t-most|ta-most|a.{0,2}-most|a-tmost|at.{0,2}most|atm-ost|at-.{0,2}ost|at-omst|at-m.{0,2}st|at-msot|at-mo.{0,2}t|at-mots|at-mos.{0,2})$'')
        ? ''leasehold.dev/at-most'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ock-namespace|olck-namespace|l.{0,2}ck-namespace|lcok-namespace|lo.{0,2}k-namespace|lokc-namespace|loc.{0,2}-namespace|loc-knamespace|lock.{0,2}namespace|lockn-amespace|lock-.{0,2}amespace|lock-anmespace|lock-n.{0,2}mespace|lock-nmaespace|lock-na.{0,2}espace|lock-naemspace|lock-nam.{0,2}space|lock-namsepace|lock-name.{0,2}pace|lock-namepsace|lock-names.{0,2}ace|lock-namesapce|lock-namesp.{0,2}ce|lock-namespcae|lock-namespa.{0,2}e|lock-namespaec|lock-namespac.{0,2})$'')
        ? ''leasehold.dev/lock-namespace'' : one.key.lowerAscii().matches(''[/._-](.{0,2}cope|csope|s.{0,2}ope|socpe|sc.{0,2}pe|scpoe|sco.{0,2}e|scoep|scop.{0,2})$'')
        ? ''leasehold.dev/scope'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ax-wait|amx-wait|m.{0,2}x-wait|mxa-wait|ma.{0,2}-wait|ma-xwait|max.{0,2}wait|maxw-ait|max-.{0,2}ait|max-awit|max-w.{0,2}it|max-wiat|max-wa.{0,2}t|max-wati|max-wai.{0,2})$'')
        ? ''leasehold.dev/max-wait'' : one.key.lowerAscii().matches(''[/._-](.{0,2}n-timeout|no-timeout|o.{0,2}-timeout|o-ntimeout|on.{0,2}timeout|ont-imeout|on-.{0,2}imeout|on-itmeout|on-t.{0,2}meout|on-tmieout|on-ti.{0,2}eout|on-tiemout|on-tim.{0,2}out|on-timoeut|on-time.{0,2}ut|on-timeuot|on-timeo.{0,2}t|on-timeotu|on-timeou.{0,2})$'')
        ? ''leasehold.dev/on-timeout'' : ''''}))].map(_candidates, string((_candidates.map(one,
        one.intended != '''' && (request.operation == ''UPDATE'' || (''leasehold.dev/lock''
        in _labels) || !one.key.lowerAscii().matches(''^(.{0,2}easehold|elasehold|l.{0,2}asehold|laesehold|le.{0,2}sehold|lesaehold|lea.{0,2}ehold|leaeshold|leas.{0,2}hold|leasheold|lease.{0,2}old|leaseohld|leaseh.{0,2}ld|leasehlod|leaseho.{0,2}d|leasehodl|leasehol.{0,2})((([._-]dev)?/([a-z]+[._-])*|[._-]dev[._-])(.{0,2}ock|olck|l.{0,2}ck|lcok|lo.{0,2}k|lokc|loc.{0,2})|[._-][a-z]+/locks?|[._-]lock)$''))
        && (one.intended == ''leasehold.dev/lock'' ? _labels : _annotations)[?one.intended].optMap(value,
        value != one.value).orValue(true), one.key + '' in '' + one.path + " has no
        effect: remove it, and set ''" + one.intended + '': '' + strings.quote(one.value)
        + "'' in " + ((request.kind.kind) == ''Pod'' ? '''' : (request.kind.kind) ==
        ''CronJob'' ? ''spec.jobTemplate.spec.template.'' : ''spec.template.'') + (one.intended
        == ''leasehold.dev/lock'' ? ''metadata.labels'' : ''metadata.annotations''))
        + _candidates.map(one, one.intended == '''' && one.key.startsWith(''leasehold.dev/'')
        && !(one.key.split(''/'')[1] in ["fence","leader","leader-label","sidecar","sidecar-port","sidecar-metrics-port","sidecar-injected-by","server","guard","reclaim","watched"]),
        one.key + '' in '' + one.path + '' is unknown: remove it, or use the label leasehold.dev/lock
        with the annotations permits, mode, until, at-most, lock-namespace, scope, max-wait,
        on-timeout''))[2]))[0])[0])[0])[0]'
    - expression: '[dyn((request.kind.kind) == ''Pod'' ? dyn(object) : (request.kind.kind)
        == ''CronJob'' ? dyn(object).spec.jobTemplate.spec.template : dyn(object).spec.template)].map(_template,
        [dyn(_template.?metadata.?labels.orValue({}))].map(_labels, [dyn(_template.?metadata.?annotations.orValue({}))].map(_annotations,
        [dyn((_labels.map(key, {''path'': ((request.kind.kind) == ''Pod'' ? '''' : (request.kind.kind)
        == ''CronJob'' ? ''spec.jobTemplate.spec.template.'' : ''spec.template.'') +
        ''metadata.labels'', ''key'': string(key), ''value'': string(_labels[key])})
        + dyn(object).?metadata.?labels.orValue({}).map(key, !(key in _labels) || _labels[key]
        != dyn(object).metadata.labels[key], {''path'': ''metadata.labels'', ''key'':
        string(key), ''value'': string(dyn(object).metadata.labels[key])}) + dyn(object).?spec.?jobTemplate.?metadata.?labels.orValue({}).map(key,
        !(key in _labels) || _labels[key] != dyn(object).spec.jobTemplate.metadata.labels[key],
        {''path'': ''spec.jobTemplate.metadata.labels'', ''key'': string(key), ''value'':
        string(dyn(object).spec.jobTemplate.metadata.labels[key])}) + _annotations.map(key,
        {''path'': ((request.kind.kind) == ''Pod'' ? '''' : (request.kind.kind) == ''CronJob''
        ? ''spec.jobTemplate.spec.template.'' : ''spec.template.'') + ''metadata.annotations'',
        ''key'': string(key), ''value'': string(_annotations[key])}) + dyn(object).?metadata.?annotations.orValue({}).map(key,
        !(key in _annotations) || _annotations[key] != dyn(object).metadata.annotations[key],
        {''path'': ''metadata.annotations'', ''key'': string(key), ''value'': string(dyn(object).metadata.annotations[key])})
        + dyn(object).?spec.?jobTemplate.?metadata.?annotations.orValue({}).map(key,
        !(key in _annotations) || _annotations[key] != dyn(object).spec.jobTemplate.metadata.annotations[key],
        {''path'': ''spec.jobTemplate.metadata.annotations'', ''key'': string(key),
        ''value'': string(dyn(object).spec.jobTemplate.metadata.annotations[key])})
        + []).map(one, one.key.lowerAscii().matches(''^(.{0,2}easehold|elasehold|l.{0,2}asehold|laesehold|le.{0,2}sehold|lesaehold|lea.{0,2}ehold|leaeshold|leas.{0,2}hold|leasheold|lease.{0,2}old|leaseohld|leaseh.{0,2}ld|leasehlod|leaseho.{0,2}d|leasehodl|leasehol.{0,2})(([._-][a-z]+)?/|[._-](dev[._-][^/]*|lock)$)''),
        {''path'': string(one.path), ''key'': string(one.key), ''value'': string(one.value),
        ''intended'': one.key.lowerAscii().matches(''[/._-](.{0,2}ock|olck|l.{0,2}ck|lcok|lo.{0,2}k|lokc|loc.{0,2})$'')
        ? ''leasehold.dev/lock'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ermits|eprmits|p.{0,2}rmits|premits|pe.{0,2}mits|pemrits|per.{0,2}its|perimts|perm.{0,2}ts|permtis|permi.{0,2}s|permist|permit.{0,2})$'')
        ? ''leasehold.dev/permits'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ode|omde|m.{0,2}de|mdoe|mo.{0,2}e|moed|mod.{0,2})$'')
        ? ''leasehold.dev/mode'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ntil|nutil|u.{0,2}til|utnil|un.{0,2}il|unitl|unt.{0,2}l|untli|unti.{0,2})$'')
        ? ''leasehold.dev/until'' : one.key.lowerAscii().matches(''[/._-](.{0,2}t-most|ta-most|a.{0,2}-most|a-tmost|at.{0,2}most|atm-ost|at-.{0,2}ost|at-omst|at-m.{0,2}st|at-msot|at-mo.{0,2}t|at-mots|at-mos.{0,2})$'')
        ? ''leasehold.dev/at-most'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ock-namespace|olck-namespace|l.{0,2}ck-namespace|lcok-namespace|lo.{0,2}k-namespace|lokc-namespace|loc.{0,2}-namespace|loc-knamespace|lock.{0,2}namespace|lockn-amespace|lock-.{0,2}amespace|lock-anmespace|lock-n.{0,2}mespace|lock-nmaespace|lock-na.{0,2}espace|lock-naemspace|lock-nam.{0,2}space|lock-namsepace|lock-name.{0,2}pace|lock-namepsace|lock-names.{0,2}ace|lock-namesapce|lock-namesp.{0,2}ce|lock-namespcae|lock-namespa.{0,2}e|lock-namespaec|lock-namespac.{0,2})$'')
        ? ''leasehold.dev/lock-namespace'' : one.key.lowerAscii().matches(''[/._-](.{0,2}cope|csope|s.{0,2}ope|socpe|sc.{0,2}pe|scpoe|sco.{0,2}e|scoep|scop.{0,2})$'')
        ? ''leasehold.dev/scope'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ax-wait|amx-wait|m.{0,2}x-wait|mxa-wait|ma.{0,2}-wait|ma-xwait|max.{0,2}wait|maxw-ait|max-.{0,2}ait|max-awit|max-w.{0,2}it|max-wiat|max-wa.{0,2}t|max-wati|max-wai.{0,2})$'')
        ? ''leasehold.dev/max-wait'' : one.key.lowerAscii().matches(''[/._-](.{0,2}n-timeout|no-timeout|o.{0,2}-timeout|o-ntimeout|on.{0,2}timeout|ont-imeout|on-.{0,2}imeout|on-itmeout|on-t.{0,2}meout|on-tmieout|on-ti.{0,2}eout|on-tiemout|on-tim.{0,2}out|on-timoeut|on-time.{0,2}ut|on-timeuot|on-timeo.{0,2}t|on-timeotu|on-timeou.{0,2})$'')
        ? ''leasehold.dev/on-timeout'' : ''''}))].map(_candidates, size((_candidates.map(one,
        one.intended != '''' && (request.operation == ''UPDATE'' || (''leasehold.dev/lock''
        in _labels) || !one.key.lowerAscii().matches(''^(.{0,2}easehold|elasehold|l.{0,2}asehold|laesehold|le.{0,2}sehold|lesaehold|lea.{0,2}ehold|leaeshold|leas.{0,2}hold|leasheold|lease.{0,2}old|leaseohld|leaseh.{0,2}ld|leasehlod|leaseho.{0,2}d|leasehodl|leasehol.{0,2})((([._-]dev)?/([a-z]+[._-])*|[._-]dev[._-])(.{0,2}ock|olck|l.{0,2}ck|lcok|lo.{0,2}k|lokc|loc.{0,2})|[._-][a-z]+/locks?|[._-]lock)$''))
        && (one.intended == ''leasehold.dev/lock'' ? _labels : _annotations)[?one.intended].optMap(value,
        value != one.value).orValue(true), one.key + '' in '' + one.path + " has no
        effect: remove it, and set ''" + one.intended + '': '' + strings.quote(one.value)
        + "'' in " + ((request.kind.kind) == ''Pod'' ? '''' : (request.kind.kind) ==
        ''CronJob'' ? ''spec.jobTemplate.spec.template.'' : ''spec.template.'') + (one.intended
        == ''leasehold.dev/lock'' ? ''metadata.labels'' : ''metadata.annotations''))
        + _candidates.map(one, one.intended == '''' && one.key.startsWith(''leasehold.dev/'')
        && !(one.key.split(''/'')[1] in ["fence","leader","leader-label","sidecar","sidecar-port","sidecar-metrics-port","sidecar-injected-by","server","guard","reclaim","watched"]),
        one.key + '' in '' + one.path + '' is unknown: remove it, or use the label leasehold.dev/lock
        with the annotations permits, mode, until, at-most, lock-namespace, scope, max-wait,
        on-timeout''))) <= 3)[0])[0])[0])[0]'
      message: 'a label or annotation of leasehold has no effect: run kubectl leasehold
        doctor'
      messageExpression: '[dyn((request.kind.kind) == ''Pod'' ? dyn(object) : (request.kind.kind)
        == ''CronJob'' ? dyn(object).spec.jobTemplate.spec.template : dyn(object).spec.template)].map(_template,
        [dyn(_template.?metadata.?labels.orValue({}))].map(_labels, [dyn(_template.?metadata.?annotations.orValue({}))].map(_annotations,
        [dyn((_labels.map(key, {''path'': ((request.kind.kind) == ''Pod'' ? '''' : (request.kind.kind)
        == ''CronJob'' ? ''spec.jobTemplate.spec.template.'' : ''spec.template.'') +
        ''metadata.labels'', ''key'': string(key), ''value'': string(_labels[key])})
        + dyn(object).?metadata.?labels.orValue({}).map(key, !(key in _labels) || _labels[key]
        != dyn(object).metadata.labels[key], {''path'': ''metadata.labels'', ''key'':
        string(key), ''value'': string(dyn(object).metadata.labels[key])}) + dyn(object).?spec.?jobTemplate.?metadata.?labels.orValue({}).map(key,
        !(key in _labels) || _labels[key] != dyn(object).spec.jobTemplate.metadata.labels[key],
        {''path'': ''spec.jobTemplate.metadata.labels'', ''key'': string(key), ''value'':
        string(dyn(object).spec.jobTemplate.metadata.labels[key])}) + _annotations.map(key,
        {''path'': ((request.kind.kind) == ''Pod'' ? '''' : (request.kind.kind) == ''CronJob''
        ? ''spec.jobTemplate.spec.template.'' : ''spec.template.'') + ''metadata.annotations'',
        ''key'': string(key), ''value'': string(_annotations[key])}) + dyn(object).?metadata.?annotations.orValue({}).map(key,
        !(key in _annotations) || _annotations[key] != dyn(object).metadata.annotations[key],
        {''path'': ''metadata.annotations'', ''key'': string(key), ''value'': string(dyn(object).metadata.annotations[key])})
        + dyn(object).?spec.?jobTemplate.?metadata.?annotations.orValue({}).map(key,
        !(key in _annotations) || _annotations[key] != dyn(object).spec.jobTemplate.metadata.annotations[key],
        {''path'': ''spec.jobTemplate.metadata.annotations'', ''key'': string(key),
        ''value'': string(dyn(object).spec.jobTemplate.metadata.annotations[key])})
        + []).map(one, one.key.lowerAscii().matches(''^(.{0,2}easehold|elasehold|l.{0,2}asehold|laesehold|le.{0,2}sehold|lesaehold|lea.{0,2}ehold|leaeshold|leas.{0,2}hold|leasheold|lease.{0,2}old|leaseohld|leaseh.{0,2}ld|leasehlod|leaseho.{0,2}d|leasehodl|leasehol.{0,2})(([._-][a-z]+)?/|[._-](dev[._-][^/]*|lock)$)''),
        {''path'': string(one.path), ''key'': string(one.key), ''value'': string(one.value),
        ''intended'': one.key.lowerAscii().matches(''[/._-](.{0,2}ock|olck|l.{0,2}ck|lcok|lo.{0,2}k|lokc|loc.{0,2})$'')
        ? ''leasehold.dev/lock'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ermits|eprmits|p.{0,2}rmits|premits|pe.{0,2}mits|pemrits|per.{0,2}its|perimts|perm.{0,2}ts|permtis|permi.{0,2}s|permist|permit.{0,2})$'')
        ? ''leasehold.dev/permits'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ode|omde|m.{0,2}de|mdoe|mo.{0,2}e|moed|mod.{0,2})$'')
        ? ''leasehold.dev/mode'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ntil|nutil|u.{0,2}til|utnil|un.{0,2}il|unitl|unt.{0,2}l|untli|unti.{0,2})$'')
        ? ''leasehold.dev/until'' : one.key.lowerAscii().matches(''[/._-](.{0,2}t-most|ta-most|a.{0,2}-most|a-tmost|at.{0,2}most|atm-ost|at-.{0,2}ost|at-omst|at-m.{0,2}st|at-msot|at-mo.{0,2}t|at-mots|at-mos.{0,2})$'')
        ? ''leasehold.dev/at-most'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ock-namespace|olck-namespace|l.{0,2}ck-namespace|lcok-namespace|lo.{0,2}k-namespace|lokc-namespace|loc.{0,2}-namespace|loc-knamespace|lock.{0,2}namespace|lockn-amespace|lock-.{0,2}amespace|lock-anmespace|lock-n.{0,2}mespace|lock-nmaespace|lock-na.{0,2}espace|lock-naemspace|lock-nam.{0,2}space|lock-namsepace|lock-name.{0,2}pace|lock-namepsace|lock-names.{0,2}ace|lock-namesapce|lock-namesp.{0,2}ce|lock-namespcae|lock-namespa.{0,2}e|lock-namespaec|lock-namespac.{0,2})$'')
        ? ''leasehold.dev/lock-namespace'' : one.key.lowerAscii().matches(''[/._-](.{0,2}cope|csope|s.{0,2}ope|socpe|sc.{0,2}pe|scpoe|sco.{0,2}e|scoep|scop.{0,2})$'')
        ? ''leasehold.dev/scope'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ax-wait|amx-wait|m.{0,2}x-wait|mxa-wait|ma.{0,2}-wait|ma-xwait|max.{0,2}wait|maxw-ait|max-.{0,2}ait|max-awit|max-w.{0,2}it|max-wiat|max-wa.{0,2}t|max-wati|max-wai.{0,2})$'')
        ? ''leasehold.dev/max-wait'' : one.key.lowerAscii().matches(''[/._-](.{0,2}n-timeout|no-timeout|o.{0,2}-timeout|o-ntimeout|on.{0,2}timeout|ont-imeout|on-.{0,2}imeout|on-itmeout|on-t.{0,2}meout|on-tmieout|on-ti.{0,2}eout|on-tiemout|on-tim.{0,2}out|on-timoeut|on-time.{0,2}ut|on-timeuot|on-timeo.{0,2}t|on-timeotu|on-timeou.{0,2})$'')
        ? ''leasehold.dev/on-timeout'' : ''''}))].map(_candidates, string((_candidates.map(one,
        one.intended != '''' && (request.operation == ''UPDATE'' || (''leasehold.dev/lock''
        in _labels) || !one.key.lowerAscii().matches(''^(.{0,2}easehold|elasehold|l.{0,2}asehold|laesehold|le.{0,2}sehold|lesaehold|lea.{0,2}ehold|leaeshold|leas.{0,2}hold|leasheold|lease.{0,2}old|leaseohld|leaseh.{0,2}ld|leasehlod|leaseho.{0,2}d|leasehodl|leasehol.{0,2})((([._-]dev)?/([a-z]+[._-])*|[._-]dev[._-])(.{0,2}ock|olck|l.{0,2}ck|lcok|lo.{0,2}k|lokc|loc.{0,2})|[._-][a-z]+/locks?|[._-]lock)$''))
        && (one.intended == ''leasehold.dev/lock'' ? _labels : _annotations)[?one.intended].optMap(value,
        value != one.value).orValue(true), one.key + '' in '' + one.path + " has no
        effect: remove it, and set ''" + one.intended + '': '' + strings.quote(one.value)
        + "'' in " + ((request.kind.kind) == ''Pod'' ? '''' : (request.kind.kind) ==
        ''CronJob'' ? ''spec.jobTemplate.spec.template.'' : ''spec.template.'') + (one.intended
        == ''leasehold.dev/lock'' ? ''metadata.labels'' : ''metadata.annotations''))
        + _candidates.map(one, one.intended == '''' && one.key.startsWith(''leasehold.dev/'')
        && !(one.key.split(''/'')[1] in ["fence","leader","leader-label","sidecar","sidecar-port","sidecar-metrics-port","sidecar-injected-by","server","guard","reclaim","watched"]),
        one.key + '' in '' + one.path + '' is unknown: remove it, or use the label leasehold.dev/lock
        with the annotations permits, mode, until, at-most, lock-namespace, scope, max-wait,
        on-timeout''))[3]))[0])[0])[0])[0]'
    - expression: '[dyn((request.kind.kind) == ''Pod'' ? dyn(object) : (request.kind.kind)
        == ''CronJob'' ? dyn(object).spec.jobTemplate.spec.template : dyn(object).spec.template)].map(_template,
        [dyn(_template.?metadata.?labels.orValue({}))].map(_labels, [dyn(_template.?metadata.?annotations.orValue({}))].map(_annotations,
        [dyn((_labels.map(key, {''path'': ((request.kind.kind) == ''Pod'' ? '''' : (request.kind.kind)
        == ''CronJob'' ? ''spec.jobTemplate.spec.template.'' : ''spec.template.'') +
        ''metadata.labels'', ''key'': string(key), ''value'': string(_labels[key])})
        + dyn(object).?metadata.?labels.orValue({}).map(key, !(key in _labels) || _labels[key]
        != dyn(object).metadata.labels[key], {''path'': ''metadata.labels'', ''key'':
        string(key), ''value'': string(dyn(object).metadata.labels[key])}) + dyn(object).?spec.?jobTemplate.?metadata.?labels.orValue({}).map(key,
        !(key in _labels) || _labels[key] != dyn(object).spec.jobTemplate.metadata.labels[key],
        {''path'': ''spec.jobTemplate.metadata.labels'', ''key'': string(key), ''value'':
        string(dyn(object).spec.jobTemplate.metadata.labels[key])}) + _annotations.map(key,
        {''path'': ((request.kind.kind) == ''Pod'' ? '''' : (request.kind.kind) == ''CronJob''
        ? ''spec.jobTemplate.spec.template.'' : ''spec.template.'') + ''metadata.annotations'',
        ''key'': string(key), ''value'': string(_annotations[key])}) + dyn(object).?metadata.?annotations.orValue({}).map(key,
        !(key in _annotations) || _annotations[key] != dyn(object).metadata.annotations[key],
        {''path'': ''metadata.annotations'', ''key'': string(key), ''value'': string(dyn(object).metadata.annotations[key])})
        + dyn(object).?spec.?jobTemplate.?metadata.?annotations.orValue({}).map(key,
        !(key in _annotations) || _annotations[key] != dyn(object).spec.jobTemplate.metadata.annotations[key],
        {''path'': ''spec.jobTemplate.metadata.annotations'', ''key'': string(key),
        ''value'': string(dyn(object).spec.jobTemplate.metadata.annotations[key])})
        + []).map(one, one.key.lowerAscii().matches(''^(.{0,2}easehold|elasehold|l.{0,2}asehold|laesehold|le.{0,2}sehold|lesaehold|lea.{0,2}ehold|leaeshold|leas.{0,2}hold|leasheold|lease.{0,2}old|leaseohld|leaseh.{0,2}ld|leasehlod|leaseho.{0,2}d|leasehodl|leasehol.{0,2})(([._-][a-z]+)?/|[._-](dev[._-][^/]*|lock)$)''),
        {''path'': string(one.path), ''key'': string(one.key), ''value'': string(one.value),
        ''intended'': one.key.lowerAscii().matches(''[/._-](.{0,2}ock|olck|l.{0,2}ck|lcok|lo.{0,2}k|lokc|loc.{0,2})$'')
        ? ''leasehold.dev/lock'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ermits|eprmits|p.{0,2}rmits|premits|pe.{0,2}mits|pemrits|per.{0,2}its|perimts|perm.{0,2}ts|permtis|permi.{0,2}s|permist|permit.{0,2})$'')
        ? ''leasehold.dev/permits'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ode|omde|m.{0,2}de|mdoe|mo.{0,2}e|moed|mod.{0,2})$'')
        ? ''leasehold.dev/mode'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ntil|nutil|u.{0,2}til|utnil|un.{0,2}il|unitl|unt.{0,2}l|untli|unti.{0,2})$'')
        ? ''leasehold.dev/until'' : one.key.lowerAscii().matches(''[/._-](.{0,2}t-most|ta-most|a.{0,2}-most|a-tmost|at.{0,2}most|atm-ost|at-.{0,2}ost|at-omst|at-m.{0,2}st|at-msot|at-mo.{0,2}t|at-mots|at-mos.{0,2})$'')
        ? ''leasehold.dev/at-most'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ock-namespace|olck-namespace|l.{0,2}ck-namespace|lcok-namespace|lo.{0,2}k-namespace|lokc-namespace|loc.{0,2}-namespace|loc-knamespace|lock.{0,2}namespace|lockn-amespace|lock-.{0,2}amespace|lock-anmespace|lock-n.{0,2}mespace|lock-nmaespace|lock-na.{0,2}espace|lock-naemspace|lock-nam.{0,2}space|lock-namsepace|lock-name.{0,2}pace|lock-namepsace|lock-names.{0,2}ace|lock-namesapce|lock-namesp.{0,2}ce|lock-namespcae|lock-namespa.{0,2}e|lock-namespaec|lock-namespac.{0,2})$'')
        ? ''leasehold.dev/lock-namespace'' : one.key.lowerAscii().matches(''[/._-](.{0,2}cope|csope|s.{0,2}ope|socpe|sc.{0,2}pe|scpoe|sco.{0,2}e|scoep|scop.{0,2})$'')
        ? ''leasehold.dev/scope'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ax-wait|amx-wait|m.{0,2}x-wait|mxa-wait|ma.{0,2}-wait|ma-xwait|max.{0,2}wait|maxw-ait|max-.{0,2}ait|max-awit|max-w.{0,2}it|max-wiat|max-wa.{0,2}t|max-wati|max-wai.{0,2})$'')
        ? ''leasehold.dev/max-wait'' : one.key.lowerAscii().matches(''[/._-](.{0,2}n-timeout|no-timeout|o.{0,2}-timeout|o-ntimeout|on.{0,2}timeout|ont-imeout|on-.{0,2}imeout|on-itmeout|on-t.{0,2}meout|on-tmieout|on-ti.{0,2}eout|on-tiemout|on-tim.{0,2}out|on-timoeut|on-time.{0,2}ut|on-timeuot|on-timeo.{0,2}t|on-timeotu|on-timeou.{0,2})$'')
        ? ''leasehold.dev/on-timeout'' : ''''}))].map(_candidates, size((_candidates.map(one,
        one.intended != '''' && (request.operation == ''UPDATE'' || (''leasehold.dev/lock''
        in _labels) || !one.key.lowerAscii().matches(''^(.{0,2}easehold|elasehold|l.{0,2}asehold|laesehold|le.{0,2}sehold|lesaehold|lea.{0,2}ehold|leaeshold|leas.{0,2}hold|leasheold|lease.{0,2}old|leaseohld|leaseh.{0,2}ld|leasehlod|leaseho.{0,2}d|leasehodl|leasehol.{0,2})((([._-]dev)?/([a-z]+[._-])*|[._-]dev[._-])(.{0,2}ock|olck|l.{0,2}ck|lcok|lo.{0,2}k|lokc|loc.{0,2})|[._-][a-z]+/locks?|[._-]lock)$''))
        && (one.intended == ''leasehold.dev/lock'' ? _labels : _annotations)[?one.intended].optMap(value,
        value != one.value).orValue(true), one.key + '' in '' + one.path + " has no
        effect: remove it, and set ''" + one.intended + '': '' + strings.quote(one.value)
        + "'' in " + ((request.kind.kind) == ''Pod'' ? '''' : (request.kind.kind) ==
        ''CronJob'' ? ''spec.jobTemplate.spec.template.'' : ''spec.template.'') + (one.intended
        == ''leasehold.dev/lock'' ? ''metadata.labels'' : ''metadata.annotations''))
        + _candidates.map(one, one.intended == '''' && one.key.startsWith(''leasehold.dev/'')
        && !(one.key.split(''/'')[1] in ["fence","leader","leader-label","sidecar","sidecar-port","sidecar-metrics-port","sidecar-injected-by","server","guard","reclaim","watched"]),
        one.key + '' in '' + one.path + '' is unknown: remove it, or use the label leasehold.dev/lock
        with the annotations permits, mode, until, at-most, lock-namespace, scope, max-wait,
        on-timeout''))) <= 4)[0])[0])[0])[0]'
      message: 'a label or annotation of leasehold has no effect: run kubectl leasehold
        doctor'
      messageExpression: '[dyn((request.kind.kind) == ''Pod'' ? dyn(object) : (request.kind.kind)
        == ''CronJob'' ? dyn(object).spec.jobTemplate.spec.template : dyn(object).spec.template)].map(_template,
        [dyn(_template.?metadata.?labels.orValue({}))].map(_labels, [dyn(_template.?metadata.?annotations.orValue({}))].map(_annotations,
        [dyn((_labels.map(key, {''path'': ((request.kind.kind) == ''Pod'' ? '''' : (request.kind.kind)
        == ''CronJob'' ? ''spec.jobTemplate.spec.template.'' : ''spec.template.'') +
        ''metadata.labels'', ''key'': string(key), ''value'': string(_labels[key])})
        + dyn(object).?metadata.?labels.orValue({}).map(key, !(key in _labels) || _labels[key]
        != dyn(object).metadata.labels[key], {''path'': ''metadata.labels'', ''key'':
        string(key), ''value'': string(dyn(object).metadata.labels[key])}) + dyn(object).?spec.?jobTemplate.?metadata.?labels.orValue({}).map(key,
        !(key in _labels) || _labels[key] != dyn(object).spec.jobTemplate.metadata.labels[key],
        {''path'': ''spec.jobTemplate.metadata.labels'', ''key'': string(key), ''value'':
        string(dyn(object).spec.jobTemplate.metadata.labels[key])}) + _annotations.map(key,
        {''path'': ((request.kind.kind) == ''Pod'' ? '''' : (request.kind.kind) == ''CronJob''
        ? ''spec.jobTemplate.spec.template.'' : ''spec.template.'') + ''metadata.annotations'',
        ''key'': string(key), ''value'': string(_annotations[key])}) + dyn(object).?metadata.?annotations.orValue({}).map(key,
        !(key in _annotations) || _annotations[key] != dyn(object).metadata.annotations[key],
        {''path'': ''metadata.annotations'', ''key'': string(key), ''value'': string(dyn(object).metadata.annotations[key])})
        + dyn(object).?spec.?jobTemplate.?metadata.?annotations.orValue({}).map(key,
        !(key in _annotations) || _annotations[key] != dyn(object).spec.jobTemplate.metadata.annotations[key],
        {''path'': ''spec.jobTemplate.metadata.annotations'', ''key'': string(key),
        ''value'': string(dyn(object).spec.jobTemplate.metadata.annotations[key])})
        + []).map(one, one.key.lowerAscii().matches(''^(.{0,2}easehold|elasehold|l.{0,2}asehold|laesehold|le.{0,2}sehold|lesaehold|lea.{0,2}ehold|leaeshold|leas.{0,2}hold|leasheold|lease.{0,2}old|leaseohld|leaseh.{0,2}ld|leasehlod|leaseho.{0,2}d|leasehodl|leasehol.{0,2})(([._-][a-z]+)?/|[._-](dev[._-][^/]*|lock)$)''),
        {''path'': string(one.path), ''key'': string(one.key), ''value'': string(one.value),
        ''intended'': one.key.lowerAscii().matches(''[/._-](.{0,2}ock|olck|l.{0,2}ck|lcok|lo.{0,2}k|lokc|loc.{0,2})$'')
        ? ''leasehold.dev/lock'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ermits|eprmits|p.{0,2}rmits|premits|pe.{0,2}mits|pemrits|per.{0,2}its|perimts|perm.{0,2}ts|permtis|permi.{0,2}s|permist|permit.{0,2})$'')
        ? ''leasehold.dev/permits'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ode|omde|m.{0,2}de|mdoe|mo.{0,2}e|moed|mod.{0,2})$'')
        ? ''leasehold.dev/mode'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ntil|nutil|u.{0,2}til|utnil|un.{0,2}il|unitl|unt.{0,2}l|untli|unti.{0,2})$'')
        ? ''leasehold.dev/until'' : one.key.lowerAscii().matches(''[/._-](.{0,2}t-most|ta-most|a.{0,2}-most|a-tmost|at.{0,2}most|atm-ost|at-.{0,2}ost|at-omst|at-m.{0,2}st|at-msot|at-mo.{0,2}t|at-mots|at-mos.{0,2})$'')
        ? ''leasehold.dev/at-most'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ock-namespace|olck-namespace|l.{0,2}ck-namespace|lcok-namespace|lo.{0,2}k-namespace|lokc-namespace|loc.{0,2}-namespace|loc-knamespace|lock.{0,2}namespace|lockn-amespace|lock-.{0,2}amespace|lock-anmespace|lock-n.{0,2}mespace|lock-nmaespace|lock-na.{0,2}espace|lock-naemspace|lock-nam.{0,2}space|lock-namsepace|lock-name.{0,2}pace|lock-namepsace|lock-names.{0,2}ace|lock-namesapce|lock-namesp.{0,2}ce|lock-namespcae|lock-namespa.{0,2}e|lock-namespaec|lock-namespac.{0,2})$'')
        ? ''leasehold.dev/lock-namespace'' : one.key.lowerAscii().matches(''[/._-](.{0,2}cope|csope|s.{0,2}ope|socpe|sc.{0,2}pe|scpoe|sco.{0,2}e|scoep|scop.{0,2})$'')
        ? ''leasehold.dev/scope'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ax-wait|amx-wait|m.{0,2}x-wait|mxa-wait|ma.{0,2}-wait|ma-xwait|max.{0,2}wait|maxw-ait|max-.{0,2}ait|max-awit|max-w.{0,2}it|max-wiat|max-wa.{0,2}t|max-wati|max-wai.{0,2})$'')
        ? ''leasehold.dev/max-wait'' : one.key.lowerAscii().matches(''[/._-](.{0,2}n-timeout|no-timeout|o.{0,2}-timeout|o-ntimeout|on.{0,2}timeout|ont-imeout|on-.{0,2}imeout|on-itmeout|on-t.{0,2}meout|on-tmieout|on-ti.{0,2}eout|on-tiemout|on-tim.{0,2}out|on-timoeut|on-time.{0,2}ut|on-timeuot|on-timeo.{0,2}t|on-timeotu|on-timeou.{0,2})$'')
        ? ''leasehold.dev/on-timeout'' : ''''}))].map(_candidates, string((_candidates.map(one,
        one.intended != '''' && (request.operation == ''UPDATE'' || (''leasehold.dev/lock''
        in _labels) || !one.key.lowerAscii().matches(''^(.{0,2}easehold|elasehold|l.{0,2}asehold|laesehold|le.{0,2}sehold|lesaehold|lea.{0,2}ehold|leaeshold|leas.{0,2}hold|leasheold|lease.{0,2}old|leaseohld|leaseh.{0,2}ld|leasehlod|leaseho.{0,2}d|leasehodl|leasehol.{0,2})((([._-]dev)?/([a-z]+[._-])*|[._-]dev[._-])(.{0,2}ock|olck|l.{0,2}ck|lcok|lo.{0,2}k|lokc|loc.{0,2})|[._-][a-z]+/locks?|[._-]lock)$''))
        && (one.intended == ''leasehold.dev/lock'' ? _labels : _annotations)[?one.intended].optMap(value,
        value != one.value).orValue(true), one.key + '' in '' + one.path + " has no
        effect: remove it, and set ''" + one.intended + '': '' + strings.quote(one.value)
        + "'' in " + ((request.kind.kind) == ''Pod'' ? '''' : (request.kind.kind) ==
        ''CronJob'' ? ''spec.jobTemplate.spec.template.'' : ''spec.template.'') + (one.intended
        == ''leasehold.dev/lock'' ? ''metadata.labels'' : ''metadata.annotations''))
        + _candidates.map(one, one.intended == '''' && one.key.startsWith(''leasehold.dev/'')
        && !(one.key.split(''/'')[1] in ["fence","leader","leader-label","sidecar","sidecar-port","sidecar-metrics-port","sidecar-injected-by","server","guard","reclaim","watched"]),
        one.key + '' in '' + one.path + '' is unknown: remove it, or use the label leasehold.dev/lock
        with the annotations permits, mode, until, at-most, lock-namespace, scope, max-wait,
        on-timeout''))[4]))[0])[0])[0])[0]'
    - expression: "[dyn((request.kind.kind) == 'Pod' ? dyn(object) : (request.kind.kind)
        == 'CronJob' ? dyn(object).spec.jobTemplate.spec.template : dyn(object).spec.template)].map(_template,
        [dyn(_template.spec)].map(_spec, size(((_spec.?schedulingGates.orValue([]).map(gate,
        string(gate.name))).filter(name, name != 'leasehold.dev/lock' && name.lowerAscii().matches('^(.{0,2}easehold|elasehold|l.{0,2}asehold|laesehold|le.{0,2}sehold|lesaehold|lea.{0,2}ehold|leaeshold|leas.{0,2}hold|leasheold|lease.{0,2}old|leaseohld|leaseh.{0,2}ld|leasehlod|leaseho.{0,2}d|leasehodl|leasehol.{0,2})(([._-][a-z]+)?/|[._-](dev[._-][^/]*|lock)$)'))))
        == 0)[0])[0]"
      messageExpression: '[dyn((request.kind.kind) == ''Pod'' ? dyn(object) : (request.kind.kind)
        == ''CronJob'' ? dyn(object).spec.jobTemplate.spec.template : dyn(object).spec.template)].map(_template,
        [dyn(_template.spec)].map(_spec, ''nothing removes the scheduling gate '' +
        ((_spec.?schedulingGates.orValue([]).map(gate, string(gate.name))).filter(name,
        name != ''leasehold.dev/lock'' && name.lowerAscii().matches(''^(.{0,2}easehold|elasehold|l.{0,2}asehold|laesehold|le.{0,2}sehold|lesaehold|lea.{0,2}ehold|leaeshold|leas.{0,2}hold|leasheold|lease.{0,2}old|leaseohld|leaseh.{0,2}ld|leasehlod|leaseho.{0,2}d|leasehodl|leasehol.{0,2})(([._-][a-z]+)?/|[._-](dev[._-][^/]*|lock)$)'')))[0]
        + ": remove it, and set ''schedulingGates: [{ name: leasehold.dev/lock }]''
        in " + ((request.kind.kind) == ''Pod'' ? '''' : (request.kind.kind) == ''CronJob''
        ? ''spec.jobTemplate.spec.template.'' : ''spec.template.'') + ''spec'')[0])[0]'
    - expression: '[dyn((request.kind.kind) == ''Pod'' ? dyn(object) : (request.kind.kind)
        == ''CronJob'' ? dyn(object).spec.jobTemplate.spec.template : dyn(object).spec.template)].map(_template,
        [dyn(_template.?metadata.?labels.orValue({}))].map(_labels, [dyn(_template.?metadata.?annotations.orValue({}))].map(_annotations,
        [dyn(_template.spec)].map(_spec, [dyn((_labels.map(key, {''path'': ((request.kind.kind)
        == ''Pod'' ? '''' : (request.kind.kind) == ''CronJob'' ? ''spec.jobTemplate.spec.template.''
        : ''spec.template.'') + ''metadata.labels'', ''key'': string(key), ''value'':
        string(_labels[key])}) + dyn(object).?metadata.?labels.orValue({}).map(key,
        !(key in _labels) || _labels[key] != dyn(object).metadata.labels[key], {''path'':
        ''metadata.labels'', ''key'': string(key), ''value'': string(dyn(object).metadata.labels[key])})
        + dyn(object).?spec.?jobTemplate.?metadata.?labels.orValue({}).map(key, !(key
        in _labels) || _labels[key] != dyn(object).spec.jobTemplate.metadata.labels[key],
        {''path'': ''spec.jobTemplate.metadata.labels'', ''key'': string(key), ''value'':
        string(dyn(object).spec.jobTemplate.metadata.labels[key])}) + _annotations.map(key,
        {''path'': ((request.kind.kind) == ''Pod'' ? '''' : (request.kind.kind) == ''CronJob''
        ? ''spec.jobTemplate.spec.template.'' : ''spec.template.'') + ''metadata.annotations'',
        ''key'': string(key), ''value'': string(_annotations[key])}) + dyn(object).?metadata.?annotations.orValue({}).map(key,
        !(key in _annotations) || _annotations[key] != dyn(object).metadata.annotations[key],
        {''path'': ''metadata.annotations'', ''key'': string(key), ''value'': string(dyn(object).metadata.annotations[key])})
        + dyn(object).?spec.?jobTemplate.?metadata.?annotations.orValue({}).map(key,
        !(key in _annotations) || _annotations[key] != dyn(object).spec.jobTemplate.metadata.annotations[key],
        {''path'': ''spec.jobTemplate.metadata.annotations'', ''key'': string(key),
        ''value'': string(dyn(object).spec.jobTemplate.metadata.annotations[key])})
        + []).map(one, one.key.lowerAscii().matches(''^(.{0,2}easehold|elasehold|l.{0,2}asehold|laesehold|le.{0,2}sehold|lesaehold|lea.{0,2}ehold|leaeshold|leas.{0,2}hold|leasheold|lease.{0,2}old|leaseohld|leaseh.{0,2}ld|leasehlod|leaseho.{0,2}d|leasehodl|leasehol.{0,2})(([._-][a-z]+)?/|[._-](dev[._-][^/]*|lock)$)''),
        {''path'': string(one.path), ''key'': string(one.key), ''value'': string(one.value),
        ''intended'': one.key.lowerAscii().matches(''[/._-](.{0,2}ock|olck|l.{0,2}ck|lcok|lo.{0,2}k|lokc|loc.{0,2})$'')
        ? ''leasehold.dev/lock'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ermits|eprmits|p.{0,2}rmits|premits|pe.{0,2}mits|pemrits|per.{0,2}its|perimts|perm.{0,2}ts|permtis|permi.{0,2}s|permist|permit.{0,2})$'')
        ? ''leasehold.dev/permits'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ode|omde|m.{0,2}de|mdoe|mo.{0,2}e|moed|mod.{0,2})$'')
        ? ''leasehold.dev/mode'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ntil|nutil|u.{0,2}til|utnil|un.{0,2}il|unitl|unt.{0,2}l|untli|unti.{0,2})$'')
        ? ''leasehold.dev/until'' : one.key.lowerAscii().matches(''[/._-](.{0,2}t-most|ta-most|a.{0,2}-most|a-tmost|at.{0,2}most|atm-ost|at-.{0,2}ost|at-omst|at-m.{0,2}st|at-msot|at-mo.{0,2}t|at-mots|at-mos.{0,2})$'')
        ? ''leasehold.dev/at-most'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ock-namespace|olck-namespace|l.{0,2}ck-namespace|lcok-namespace|lo.{0,2}k-namespace|lokc-namespace|loc.{0,2}-namespace|loc-knamespace|lock.{0,2}namespace|lockn-amespace|lock-.{0,2}amespace|lock-anmespace|lock-n.{0,2}mespace|lock-nmaespace|lock-na.{0,2}espace|lock-naemspace|lock-nam.{0,2}space|lock-namsepace|lock-name.{0,2}pace|lock-namepsace|lock-names.{0,2}ace|lock-namesapce|lock-namesp.{0,2}ce|lock-namespcae|lock-namespa.{0,2}e|lock-namespaec|lock-namespac.{0,2})$'')
        ? ''leasehold.dev/lock-namespace'' : one.key.lowerAscii().matches(''[/._-](.{0,2}cope|csope|s.{0,2}ope|socpe|sc.{0,2}pe|scpoe|sco.{0,2}e|scoep|scop.{0,2})$'')
        ? ''leasehold.dev/scope'' : one.key.lowerAscii().matches(''[/._-](.{0,2}ax-wait|amx-wait|m.{0,2}x-wait|mxa-wait|ma.{0,2}-wait|ma-xwait|max.{0,2}wait|maxw-ait|max-.{0,2}ait|max-awit|max-w.{0,2}it|max-wiat|max-wa.{0,2}t|max-wati|max-wai.{0,2})$'')
        ? ''leasehold.dev/max-wait'' : one.key.lowerAscii().matches(''[/._-](.{0,2}n-timeout|no-timeout|o.{0,2}-timeout|o-ntimeout|on.{0,2}timeout|ont-imeout|on-.{0,2}imeout|on-itmeout|on-t.{0,2}meout|on-tmieout|on-ti.{0,2}eout|on-tiemout|on-tim.{0,2}out|on-timoeut|on-time.{0,2}ut|on-timeuot|on-timeo.{0,2}t|on-timeotu|on-timeou.{0,2})$'')
        ? ''leasehold.dev/on-timeout'' : ''''}))].map(_candidates, _candidates.exists(one,
        one.intended == ''leasehold.dev/lock'') || (''leasehold.dev/lock'' in (_spec.?schedulingGates.orValue([]).map(gate,
        string(gate.name))) ? (request.kind.kind) == ''Pod'' : !["permits","mode","until","at-most","lock-namespace","scope","max-wait","on-timeout"].exists(name,
        ''leasehold.dev/'' + name in _annotations)))[0])[0])[0])[0])[0]'
      messageExpression: '"a scheduling gate or annotation of leasehold is set, but
        the label with the lock name is missing: set ''leasehold.dev/lock: <name>''
        in " + ((request.kind.kind) == ''Pod'' ? '''' : (request.kind.kind) == ''CronJob''
        ? ''spec.jobTemplate.spec.template.'' : ''spec.template.'') + ''metadata.labels'''
    - expression: '[dyn((request.kind.kind) == ''Pod'' ? dyn(object) : (request.kind.kind)
        == ''CronJob'' ? dyn(object).spec.jobTemplate.spec.template : dyn(object).spec.template)].map(_template,
        [dyn(_template.?metadata.?labels.orValue({}))].map(_labels, [dyn(_template.?metadata.?annotations.orValue({}))].map(_annotations,
        [dyn(_template.spec)].map(_spec, (request.kind.kind) == ''Pod'' || (!(''leasehold.dev/lock''
        in _labels) ? '''' : _labels[''leasehold.dev/lock''] == '''' ? "the label leasehold.dev/lock
        is empty: set it to a lock''s name" : !_annotations[?''leasehold.dev/permits''].optMap(value,
        value.matches(''^([1-9][0-9]{0,5}|1000000)$'')).orValue(true) ? ''the annotation
        leasehold.dev/permits is '' + strings.quote(_annotations[''leasehold.dev/permits''])
        + ": use a whole number from 1 to 1000000" : !_annotations[?''leasehold.dev/mode''].optMap(value,
        value in [''read'', ''write'']).orValue(true) ? ''the annotation leasehold.dev/mode
        is '' + strings.quote(_annotations[''leasehold.dev/mode'']) + ": use read or
        write" : !_annotations[?''leasehold.dev/mode''].optMap(value, !(''leasehold.dev/permits''
        in _annotations)).orValue(true) ? ''the annotation leasehold.dev/mode is ''
        + strings.quote(_annotations[''leasehold.dev/mode'']) + ": remove it, or remove
        leasehold.dev/permits" : !_annotations[?''leasehold.dev/until''].optMap(value,
        value in [''end'', ''ready''] || (value.startsWith(''exited:'') && value !=
        ''exited:'')).orValue(true) ? ''the annotation leasehold.dev/until is '' + strings.quote(_annotations[''leasehold.dev/until''])
        + ": use end, ready or exited:<container>" : !_annotations[?''leasehold.dev/until''].optMap(value,
        !value.startsWith(''exited:'') || _spec.containers.exists(one, value == ''exited:''
        + one.name)).orValue(true) ? ''the annotation leasehold.dev/until is '' + strings.quote(_annotations[''leasehold.dev/until''])
        + ": name one of the Pod''s containers" : !_annotations[?''leasehold.dev/until''].optMap(value,
        _spec.containers.all(one, value != ''exited:'' + one.name || one.?restartPolicy.orValue(_spec.?restartPolicy.orValue(''Always''))
        != ''Always'')).orValue(true) ? ''the annotation leasehold.dev/until is '' +
        strings.quote(_annotations[''leasehold.dev/until'']) + ": set restartPolicy
        to Never or OnFailure, as this annotation does not work with restartPolicy Always"
        : !_annotations[?''leasehold.dev/until''].optMap(value, _spec.containers.all(one,
        value != ''exited:'' + one.name || one.?restartPolicy.orValue('''') != ''Never''
        || _spec.?restartPolicy.orValue('''') == ''Never'')).orValue(true) ? ''the annotation
        leasehold.dev/until is '' + strings.quote(_annotations[''leasehold.dev/until''])
        + ": set the container''s restartPolicy to OnFailure, or the Pod''s to Never,
        as the kubelet may otherwise run the container again" : !_annotations[?''leasehold.dev/at-most''].optMap(value,
        value.matches(''^[1-9]'') && value.matches(''^([0-9]{1,3}h)?([0-9]{1,5}m)?([0-9]{1,7}s)?$'')
        && duration(value) <= duration(''2147483s'')).orValue(true) ? ''the annotation
        leasehold.dev/at-most is '' + strings.quote(_annotations[''leasehold.dev/at-most''])
        + ": use a duration such as 90s, 10m or 1h30m, up to 596h" : !_annotations[?''leasehold.dev/lock-namespace''].optMap(value,
        value.matches(''^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$'')).orValue(true) ? ''the
        annotation leasehold.dev/lock-namespace is '' + strings.quote(_annotations[''leasehold.dev/lock-namespace''])
        + ": use the name of a namespace" : !_annotations[?''leasehold.dev/scope''].optMap(value,
        value in [''pod'', ''job'']).orValue(true) ? ''the annotation leasehold.dev/scope
        is '' + strings.quote(_annotations[''leasehold.dev/scope'']) + ": use pod or
        job" : !_annotations[?''leasehold.dev/scope''].optMap(value, value != ''job''
        || (_annotations[?''leasehold.dev/until''].orValue(''end'') == ''end'' && !(''leasehold.dev/at-most''
        in _annotations))).orValue(true) ? ''the annotation leasehold.dev/scope is ''
        + strings.quote(_annotations[''leasehold.dev/scope'']) + ": remove it, or remove
        leasehold.dev/until and leasehold.dev/at-most, which end a hold before its Job"
        : !_annotations[?''leasehold.dev/max-wait''].optMap(value, value == ''0s'' ||
        (value.matches(''^[1-9]'') && value.matches(''^([0-9]{1,3}h)?([0-9]{1,5}m)?([0-9]{1,7}s)?$'')
        && duration(value) <= duration(''2147483s''))).orValue(true) ? ''the annotation
        leasehold.dev/max-wait is '' + strings.quote(_annotations[''leasehold.dev/max-wait''])
        + ": use a duration such as 0s, 10m or 1h30m, up to 596h" : !_annotations[?''leasehold.dev/on-timeout''].optMap(value,
        value in [''fail'', ''skip'']).orValue(true) ? ''the annotation leasehold.dev/on-timeout
        is '' + strings.quote(_annotations[''leasehold.dev/on-timeout'']) + ": use fail
        or skip" : !_annotations[?''leasehold.dev/on-timeout''].optMap(value, ''leasehold.dev/max-wait''
        in _annotations).orValue(true) ? ''the annotation leasehold.dev/on-timeout is
        '' + strings.quote(_annotations[''leasehold.dev/on-timeout'']) + ": remove it,
        or add leasehold.dev/max-wait" : '''') == '''')[0])[0])[0])[0]'
      message: 'no Pod will start, because an annotation of leasehold is invalid: run
        kubectl leasehold doctor'
      messageExpression: '[dyn((request.kind.kind) == ''Pod'' ? dyn(object) : (request.kind.kind)
        == ''CronJob'' ? dyn(object).spec.jobTemplate.spec.template : dyn(object).spec.template)].map(_template,
        [dyn(_template.?metadata.?labels.orValue({}))].map(_labels, [dyn(_template.?metadata.?annotations.orValue({}))].map(_annotations,
        [dyn(_template.spec)].map(_spec, ''no Pod will start, because '' + (!(''leasehold.dev/lock''
        in _labels) ? '''' : _labels[''leasehold.dev/lock''] == '''' ? "the label leasehold.dev/lock
        is empty: set it to a lock''s name" : !_annotations[?''leasehold.dev/permits''].optMap(value,
        value.matches(''^([1-9][0-9]{0,5}|1000000)$'')).orValue(true) ? ''the annotation
        leasehold.dev/permits is '' + strings.quote(_annotations[''leasehold.dev/permits''])
        + ": use a whole number from 1 to 1000000" : !_annotations[?''leasehold.dev/mode''].optMap(value,
        value in [''read'', ''write'']).orValue(true) ? ''the annotation leasehold.dev/mode
        is '' + strings.quote(_annotations[''leasehold.dev/mode'']) + ": use read or
        write" : !_annotations[?''leasehold.dev/mode''].optMap(value, !(''leasehold.dev/permits''
        in _annotations)).orValue(true) ? ''the annotation leasehold.dev/mode is ''
        + strings.quote(_annotations[''leasehold.dev/mode'']) + ": remove it, or remove
        leasehold.dev/permits" : !_annotations[?''leasehold.dev/until''].optMap(value,
        value in [''end'', ''ready''] || (value.startsWith(''exited:'') && value !=
        ''exited:'')).orValue(true) ? ''the annotation leasehold.dev/until is '' + strings.quote(_annotations[''leasehold.dev/until''])
        + ": use end, ready or exited:<container>" : !_annotations[?''leasehold.dev/until''].optMap(value,
        !value.startsWith(''exited:'') || _spec.containers.exists(one, value == ''exited:''
        + one.name)).orValue(true) ? ''the annotation leasehold.dev/until is '' + strings.quote(_annotations[''leasehold.dev/until''])
        + ": name one of the Pod''s containers" : !_annotations[?''leasehold.dev/until''].optMap(value,
        _spec.containers.all(one, value != ''exited:'' + one.name || one.?restartPolicy.orValue(_spec.?restartPolicy.orValue(''Always''))
        != ''Always'')).orValue(true) ? ''the annotation leasehold.dev/until is '' +
        strings.quote(_annotations[''leasehold.dev/until'']) + ": set restartPolicy
        to Never or OnFailure, as this annotation does not work with restartPolicy Always"
        : !_annotations[?''leasehold.dev/until''].optMap(value, _spec.containers.all(one,
        value != ''exited:'' + one.name || one.?restartPolicy.orValue('''') != ''Never''
        || _spec.?restartPolicy.orValue('''') == ''Never'')).orValue(true) ? ''the annotation
        leasehold.dev/until is '' + strings.quote(_annotations[''leasehold.dev/until''])
        + ": set the container''s restartPolicy to OnFailure, or the Pod''s to Never,
        as the kubelet may otherwise run the container again" : !_annotations[?''leasehold.dev/at-most''].optMap(value,
        value.matches(''^[1-9]'') && value.matches(''^([0-9]{1,3}h)?([0-9]{1,5}m)?([0-9]{1,7}s)?$'')
        && duration(value) <= duration(''2147483s'')).orValue(true) ? ''the annotation
        leasehold.dev/at-most is '' + strings.quote(_annotations[''leasehold.dev/at-most''])
        + ": use a duration such as 90s, 10m or 1h30m, up to 596h" : !_annotations[?''leasehold.dev/lock-namespace''].optMap(value,
        value.matches(''^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$'')).orValue(true) ? ''the
        annotation leasehold.dev/lock-namespace is '' + strings.quote(_annotations[''leasehold.dev/lock-namespace''])
        + ": use the name of a namespace" : !_annotations[?''leasehold.dev/scope''].optMap(value,
        value in [''pod'', ''job'']).orValue(true) ? ''the annotation leasehold.dev/scope
        is '' + strings.quote(_annotations[''leasehold.dev/scope'']) + ": use pod or
        job" : !_annotations[?''leasehold.dev/scope''].optMap(value, value != ''job''
        || (_annotations[?''leasehold.dev/until''].orValue(''end'') == ''end'' && !(''leasehold.dev/at-most''
        in _annotations))).orValue(true) ? ''the annotation leasehold.dev/scope is ''
        + strings.quote(_annotations[''leasehold.dev/scope'']) + ": remove it, or remove
        leasehold.dev/until and leasehold.dev/at-most, which end a hold before its Job"
        : !_annotations[?''leasehold.dev/max-wait''].optMap(value, value == ''0s'' ||
        (value.matches(''^[1-9]'') && value.matches(''^([0-9]{1,3}h)?([0-9]{1,5}m)?([0-9]{1,7}s)?$'')
        && duration(value) <= duration(''2147483s''))).orValue(true) ? ''the annotation
        leasehold.dev/max-wait is '' + strings.quote(_annotations[''leasehold.dev/max-wait''])
        + ": use a duration such as 0s, 10m or 1h30m, up to 596h" : !_annotations[?''leasehold.dev/on-timeout''].optMap(value,
        value in [''fail'', ''skip'']).orValue(true) ? ''the annotation leasehold.dev/on-timeout
        is '' + strings.quote(_annotations[''leasehold.dev/on-timeout'']) + ": use fail
        or skip" : !_annotations[?''leasehold.dev/on-timeout''].optMap(value, ''leasehold.dev/max-wait''
        in _annotations).orValue(true) ? ''the annotation leasehold.dev/on-timeout is
        '' + strings.quote(_annotations[''leasehold.dev/on-timeout'']) + ": remove it,
        or add leasehold.dev/max-wait" : ''''))[0])[0])[0])[0]'
    - expression: '[dyn((request.kind.kind) == ''Pod'' ? dyn(object) : (request.kind.kind)
        == ''CronJob'' ? dyn(object).spec.jobTemplate.spec.template : dyn(object).spec.template)].map(_template,
        [dyn(_template.?metadata.?labels.orValue({}))].map(_labels, [dyn(_template.?metadata.?annotations.orValue({}))].map(_annotations,
        [dyn(_template.spec)].map(_spec, request.operation == ''CREATE'' || (!(''leasehold.dev/lock''
        in _labels) || !((_annotations[?''leasehold.dev/scope''].orValue('''') == ''job'')
        || (''leasehold.dev/max-wait'' in _annotations)) || (!(''leasehold.dev/lock''
        in _labels) ? '''' : _labels[''leasehold.dev/lock''] == '''' ? "the label leasehold.dev/lock
        is empty: set it to a lock''s name" : !_annotations[?''leasehold.dev/permits''].optMap(value,
        value.matches(''^([1-9][0-9]{0,5}|1000000)$'')).orValue(true) ? ''the annotation
        leasehold.dev/permits is '' + strings.quote(_annotations[''leasehold.dev/permits''])
        + ": use a whole number from 1 to 1000000" : !_annotations[?''leasehold.dev/mode''].optMap(value,
        value in [''read'', ''write'']).orValue(true) ? ''the annotation leasehold.dev/mode
        is '' + strings.quote(_annotations[''leasehold.dev/mode'']) + ": use read or
        write" : !_annotations[?''leasehold.dev/mode''].optMap(value, !(''leasehold.dev/permits''
        in _annotations)).orValue(true) ? ''the annotation leasehold.dev/mode is ''
        + strings.quote(_annotations[''leasehold.dev/mode'']) + ": remove it, or remove
        leasehold.dev/permits" : !_annotations[?''leasehold.dev/until''].optMap(value,
        value in [''end'', ''ready''] || (value.startsWith(''exited:'') && value !=
        ''exited:'')).orValue(true) ? ''the annotation leasehold.dev/until is '' + strings.quote(_annotations[''leasehold.dev/until''])
        + ": use end, ready or exited:<container>" : !_annotations[?''leasehold.dev/until''].optMap(value,
        !value.startsWith(''exited:'') || _spec.containers.exists(one, value == ''exited:''
        + one.name)).orValue(true) ? ''the annotation leasehold.dev/until is '' + strings.quote(_annotations[''leasehold.dev/until''])
        + ": name one of the Pod''s containers" : !_annotations[?''leasehold.dev/until''].optMap(value,
        _spec.containers.all(one, value != ''exited:'' + one.name || one.?restartPolicy.orValue(_spec.?restartPolicy.orValue(''Always''))
        != ''Always'')).orValue(true) ? ''the annotation leasehold.dev/until is '' +
        strings.quote(_annotations[''leasehold.dev/until'']) + ": set restartPolicy
        to Never or OnFailure, as this annotation does not work with restartPolicy Always"
        : !_annotations[?''leasehold.dev/until''].optMap(value, _spec.containers.all(one,
        value != ''exited:'' + one.name || one.?restartPolicy.orValue('''') != ''Never''
        || _spec.?restartPolicy.orValue('''') == ''Never'')).orValue(true) ? ''the annotation
        leasehold.dev/until is '' + strings.quote(_annotations[''leasehold.dev/until''])
        + ": set the container''s restartPolicy to OnFailure, or the Pod''s to Never,
        as the kubelet may otherwise run the container again" : !_annotations[?''leasehold.dev/at-most''].optMap(value,
        value.matches(''^[1-9]'') && value.matches(''^([0-9]{1,3}h)?([0-9]{1,5}m)?([0-9]{1,7}s)?$'')
        && duration(value) <= duration(''2147483s'')).orValue(true) ? ''the annotation
        leasehold.dev/at-most is '' + strings.quote(_annotations[''leasehold.dev/at-most''])
        + ": use a duration such as 90s, 10m or 1h30m, up to 596h" : !_annotations[?''leasehold.dev/lock-namespace''].optMap(value,
        value.matches(''^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$'')).orValue(true) ? ''the
        annotation leasehold.dev/lock-namespace is '' + strings.quote(_annotations[''leasehold.dev/lock-namespace''])
        + ": use the name of a namespace" : !_annotations[?''leasehold.dev/scope''].optMap(value,
        value in [''pod'', ''job'']).orValue(true) ? ''the annotation leasehold.dev/scope
        is '' + strings.quote(_annotations[''leasehold.dev/scope'']) + ": use pod or
        job" : !_annotations[?''leasehold.dev/scope''].optMap(value, value != ''job''
        || (_annotations[?''leasehold.dev/until''].orValue(''end'') == ''end'' && !(''leasehold.dev/at-most''
        in _annotations))).orValue(true) ? ''the annotation leasehold.dev/scope is ''
        + strings.quote(_annotations[''leasehold.dev/scope'']) + ": remove it, or remove
        leasehold.dev/until and leasehold.dev/at-most, which end a hold before its Job"
        : !_annotations[?''leasehold.dev/max-wait''].optMap(value, value == ''0s'' ||
        (value.matches(''^[1-9]'') && value.matches(''^([0-9]{1,3}h)?([0-9]{1,5}m)?([0-9]{1,7}s)?$'')
        && duration(value) <= duration(''2147483s''))).orValue(true) ? ''the annotation
        leasehold.dev/max-wait is '' + strings.quote(_annotations[''leasehold.dev/max-wait''])
        + ": use a duration such as 0s, 10m or 1h30m, up to 596h" : !_annotations[?''leasehold.dev/on-timeout''].optMap(value,
        value in [''fail'', ''skip'']).orValue(true) ? ''the annotation leasehold.dev/on-timeout
        is '' + strings.quote(_annotations[''leasehold.dev/on-timeout'']) + ": use fail
        or skip" : !_annotations[?''leasehold.dev/on-timeout''].optMap(value, ''leasehold.dev/max-wait''
        in _annotations).orValue(true) ? ''the annotation leasehold.dev/on-timeout is
        '' + strings.quote(_annotations[''leasehold.dev/on-timeout'']) + ": remove it,
        or add leasehold.dev/max-wait" : '''') != '''' ? '''' : !((request.kind.kind)
        in [''Job'', ''CronJob'']) ? ''the annotations leasehold.dev/scope and leasehold.dev/max-wait
        work only for the Pods of a Job: remove them, or use a Job'' : (_annotations[?''leasehold.dev/scope''].orValue('''')
        == ''job'') && ''leasehold.dev/permits'' in _annotations && (int(((request.kind.kind)
        == ''CronJob'' ? dyn(object).spec.jobTemplate.spec : dyn(object).spec).?parallelism.orValue(1)))
        > 1 ? "a Job with leasehold.dev/scope and leasehold.dev/permits has one permit,
        so its Pods cannot run in parallel: remove one of these annotations, or set
        ''parallelism: 1'' in " + ((request.kind.kind) == ''CronJob'' ? ''spec.jobTemplate.spec''
        : ''spec'') : (_annotations[?''leasehold.dev/scope''].orValue('''') == ''job'')
        && (int(((request.kind.kind) == ''CronJob'' ? dyn(object).spec.jobTemplate.spec
        : dyn(object).spec).?parallelism.orValue(1))) > 100 ? "at most 100 Pods can
        hold a lock together: set ''parallelism: 100'' in " + ((request.kind.kind) ==
        ''CronJob'' ? ''spec.jobTemplate.spec'' : ''spec'') : (''leasehold.dev/max-wait''
        in _annotations) && ((request.kind.kind) == ''CronJob'' ? dyn(object).spec.jobTemplate.spec
        : dyn(object).spec).?managedBy.orValue(''kubernetes.io/job-controller'') !=
        ''kubernetes.io/job-controller'' ? ''leasehold.dev/max-wait works only with
        the built-in Job controller: remove the annotation, or remove managedBy from
        '' + ((request.kind.kind) == ''CronJob'' ? ''spec.jobTemplate.spec'' : ''spec'')
        : '''') == '''')[0])[0])[0])[0]'
      messageExpression: '[dyn((request.kind.kind) == ''Pod'' ? dyn(object) : (request.kind.kind)
        == ''CronJob'' ? dyn(object).spec.jobTemplate.spec.template : dyn(object).spec.template)].map(_template,
        [dyn(_template.?metadata.?labels.orValue({}))].map(_labels, [dyn(_template.?metadata.?annotations.orValue({}))].map(_annotations,
        [dyn(_template.spec)].map(_spec, string((!(''leasehold.dev/lock'' in _labels)
        || !((_annotations[?''leasehold.dev/scope''].orValue('''') == ''job'') || (''leasehold.dev/max-wait''
        in _annotations)) || (!(''leasehold.dev/lock'' in _labels) ? '''' : _labels[''leasehold.dev/lock'']
        == '''' ? "the label leasehold.dev/lock is empty: set it to a lock''s name"
        : !_annotations[?''leasehold.dev/permits''].optMap(value, value.matches(''^([1-9][0-9]{0,5}|1000000)$'')).orValue(true)
        ? ''the annotation leasehold.dev/permits is '' + strings.quote(_annotations[''leasehold.dev/permits''])
        + ": use a whole number from 1 to 1000000" : !_annotations[?''leasehold.dev/mode''].optMap(value,
        value in [''read'', ''write'']).orValue(true) ? ''the annotation leasehold.dev/mode
        is '' + strings.quote(_annotations[''leasehold.dev/mode'']) + ": use read or
        write" : !_annotations[?''leasehold.dev/mode''].optMap(value, !(''leasehold.dev/permits''
        in _annotations)).orValue(true) ? ''the annotation leasehold.dev/mode is ''
        + strings.quote(_annotations[''leasehold.dev/mode'']) + ": remove it, or remove
        leasehold.dev/permits" : !_annotations[?''leasehold.dev/until''].optMap(value,
        value in [''end'', ''ready''] || (value.startsWith(''exited:'') && value !=
        ''exited:'')).orValue(true) ? ''the annotation leasehold.dev/until is '' + strings.quote(_annotations[''leasehold.dev/until''])
        + ": use end, ready or exited:<container>" : !_annotations[?''leasehold.dev/until''].optMap(value,
        !value.startsWith(''exited:'') || _spec.containers.exists(one, value == ''exited:''
        + one.name)).orValue(true) ? ''the annotation leasehold.dev/until is '' + strings.quote(_annotations[''leasehold.dev/until''])
        + ": name one of the Pod''s containers" : !_annotations[?''leasehold.dev/until''].optMap(value,
        _spec.containers.all(one, value != ''exited:'' + one.name || one.?restartPolicy.orValue(_spec.?restartPolicy.orValue(''Always''))
        != ''Always'')).orValue(true) ? ''the annotation leasehold.dev/until is '' +
        strings.quote(_annotations[''leasehold.dev/until'']) + ": set restartPolicy
        to Never or OnFailure, as this annotation does not work with restartPolicy Always"
        : !_annotations[?''leasehold.dev/until''].optMap(value, _spec.containers.all(one,
        value != ''exited:'' + one.name || one.?restartPolicy.orValue('''') != ''Never''
        || _spec.?restartPolicy.orValue('''') == ''Never'')).orValue(true) ? ''the annotation
        leasehold.dev/until is '' + strings.quote(_annotations[''leasehold.dev/until''])
        + ": set the container''s restartPolicy to OnFailure, or the Pod''s to Never,
        as the kubelet may otherwise run the container again" : !_annotations[?''leasehold.dev/at-most''].optMap(value,
        value.matches(''^[1-9]'') && value.matches(''^([0-9]{1,3}h)?([0-9]{1,5}m)?([0-9]{1,7}s)?$'')
        && duration(value) <= duration(''2147483s'')).orValue(true) ? ''the annotation
        leasehold.dev/at-most is '' + strings.quote(_annotations[''leasehold.dev/at-most''])
        + ": use a duration such as 90s, 10m or 1h30m, up to 596h" : !_annotations[?''leasehold.dev/lock-namespace''].optMap(value,
        value.matches(''^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$'')).orValue(true) ? ''the
        annotation leasehold.dev/lock-namespace is '' + strings.quote(_annotations[''leasehold.dev/lock-namespace''])
        + ": use the name of a namespace" : !_annotations[?''leasehold.dev/scope''].optMap(value,
        value in [''pod'', ''job'']).orValue(true) ? ''the annotation leasehold.dev/scope
        is '' + strings.quote(_annotations[''leasehold.dev/scope'']) + ": use pod or
        job" : !_annotations[?''leasehold.dev/scope''].optMap(value, value != ''job''
        || (_annotations[?''leasehold.dev/until''].orValue(''end'') == ''end'' && !(''leasehold.dev/at-most''
        in _annotations))).orValue(true) ? ''the annotation leasehold.dev/scope is ''
        + strings.quote(_annotations[''leasehold.dev/scope'']) + ": remove it, or remove
        leasehold.dev/until and leasehold.dev/at-most, which end a hold before its Job"
        : !_annotations[?''leasehold.dev/max-wait''].optMap(value, value == ''0s'' ||
        (value.matches(''^[1-9]'') && value.matches(''^([0-9]{1,3}h)?([0-9]{1,5}m)?([0-9]{1,7}s)?$'')
        && duration(value) <= duration(''2147483s''))).orValue(true) ? ''the annotation
        leasehold.dev/max-wait is '' + strings.quote(_annotations[''leasehold.dev/max-wait''])
        + ": use a duration such as 0s, 10m or 1h30m, up to 596h" : !_annotations[?''leasehold.dev/on-timeout''].optMap(value,
        value in [''fail'', ''skip'']).orValue(true) ? ''the annotation leasehold.dev/on-timeout
        is '' + strings.quote(_annotations[''leasehold.dev/on-timeout'']) + ": use fail
        or skip" : !_annotations[?''leasehold.dev/on-timeout''].optMap(value, ''leasehold.dev/max-wait''
        in _annotations).orValue(true) ? ''the annotation leasehold.dev/on-timeout is
        '' + strings.quote(_annotations[''leasehold.dev/on-timeout'']) + ": remove it,
        or add leasehold.dev/max-wait" : '''') != '''' ? '''' : !((request.kind.kind)
        in [''Job'', ''CronJob'']) ? ''the annotations leasehold.dev/scope and leasehold.dev/max-wait
        work only for the Pods of a Job: remove them, or use a Job'' : (_annotations[?''leasehold.dev/scope''].orValue('''')
        == ''job'') && ''leasehold.dev/permits'' in _annotations && (int(((request.kind.kind)
        == ''CronJob'' ? dyn(object).spec.jobTemplate.spec : dyn(object).spec).?parallelism.orValue(1)))
        > 1 ? "a Job with leasehold.dev/scope and leasehold.dev/permits has one permit,
        so its Pods cannot run in parallel: remove one of these annotations, or set
        ''parallelism: 1'' in " + ((request.kind.kind) == ''CronJob'' ? ''spec.jobTemplate.spec''
        : ''spec'') : (_annotations[?''leasehold.dev/scope''].orValue('''') == ''job'')
        && (int(((request.kind.kind) == ''CronJob'' ? dyn(object).spec.jobTemplate.spec
        : dyn(object).spec).?parallelism.orValue(1))) > 100 ? "at most 100 Pods can
        hold a lock together: set ''parallelism: 100'' in " + ((request.kind.kind) ==
        ''CronJob'' ? ''spec.jobTemplate.spec'' : ''spec'') : (''leasehold.dev/max-wait''
        in _annotations) && ((request.kind.kind) == ''CronJob'' ? dyn(object).spec.jobTemplate.spec
        : dyn(object).spec).?managedBy.orValue(''kubernetes.io/job-controller'') !=
        ''kubernetes.io/job-controller'' ? ''leasehold.dev/max-wait works only with
        the built-in Job controller: remove the annotation, or remove managedBy from
        '' + ((request.kind.kind) == ''CronJob'' ? ''spec.jobTemplate.spec'' : ''spec'')
        : '''')))[0])[0])[0])[0]'
    - expression: "[dyn((request.kind.kind) == 'Pod' ? dyn(object) : (request.kind.kind)
        == 'CronJob' ? dyn(object).spec.jobTemplate.spec.template : dyn(object).spec.template)].map(_template,
        [dyn(_template.?metadata.?labels.orValue({}))].map(_labels, [dyn(_template.spec)].map(_spec,
        (request.kind.kind) == 'Pod' || !('leasehold.dev/lock' in _labels) || !has(_spec.nodeName))[0])[0])[0]"
      messageExpression: '[dyn((request.kind.kind) == ''Pod'' ? dyn(object) : (request.kind.kind)
        == ''CronJob'' ? dyn(object).spec.jobTemplate.spec.template : dyn(object).spec.template)].map(_template,
        [dyn(_template.spec)].map(_spec, "a Pod with nodeName cannot wait for a lock:
        remove it, and set ''nodeSelector: { kubernetes.io/hostname: " + strings.quote(_spec.nodeName)
        + " }'' in " + ((request.kind.kind) == ''Pod'' ? '''' : (request.kind.kind)
        == ''CronJob'' ? ''spec.jobTemplate.spec.template.'' : ''spec.template.'') +
        ''spec'')[0])[0]'
    - expression: "[dyn((request.kind.kind) == 'Pod' ? dyn(object) : (request.kind.kind)
        == 'CronJob' ? dyn(object).spec.jobTemplate.spec.template : dyn(object).spec.template)].map(_template,
        [dyn(_template.?metadata.?labels.orValue({}))].map(_labels, [dyn(_template.spec)].map(_spec,
        (request.kind.kind) == 'Pod' || !('leasehold.dev/lock' in _labels) || 'leasehold.dev/lock'
        in (_spec.?schedulingGates.orValue([]).map(gate, string(gate.name))) || size(((_spec.?schedulingGates.orValue([]).map(gate,
        string(gate.name))).filter(name, name != 'leasehold.dev/lock' && name.lowerAscii().matches('^(.{0,2}easehold|elasehold|l.{0,2}asehold|laesehold|le.{0,2}sehold|lesaehold|lea.{0,2}ehold|leaeshold|leas.{0,2}hold|leasheold|lease.{0,2}old|leaseohld|leaseh.{0,2}ld|leasehlod|leaseho.{0,2}d|leasehodl|leasehol.{0,2})(([._-][a-z]+)?/|[._-](dev[._-][^/]*|lock)$)'))))
        > 0)[0])[0])[0]"
      messageExpression: '"the Pods need a scheduling gate, and no admission policy
        adds it: set ''schedulingGates: [{ name: leasehold.dev/lock }]'' in " + ((request.kind.kind)
        == ''Pod'' ? '''' : (request.kind.kind) == ''CronJob'' ? ''spec.jobTemplate.spec.template.''
        : ''spec.template.'') + ''spec'''
    - expression: "[dyn((request.kind.kind) == 'Pod' ? dyn(object) : (request.kind.kind)
        == 'CronJob' ? dyn(object).spec.jobTemplate.spec.template : dyn(object).spec.template)].map(_template,
        [dyn(_template.?metadata.?annotations.orValue({}))].map(_annotations, [dyn(_template.spec)].map(_spec,
        (request.kind.kind) != 'Pod' || !('leasehold.dev/lock' in (_spec.?schedulingGates.orValue([]).map(gate,
        string(gate.name)))) || 'helm.sh/hook' in _annotations || !('kubectl.kubernetes.io/last-applied-configuration'
        in _annotations || dyn(object).metadata.?managedFields.orValue([]).exists(one,
        one.operation == 'Apply')))[0])[0])[0]"
      message: 'applying this Pod again will fail once it has the lock, because a scheduling
        gate cannot be added back: use a Job, or run the Pod again with kubectl replace
        --force'
    - expression: '[dyn((request.kind.kind) == ''Pod'' ? dyn(object) : (request.kind.kind)
        == ''CronJob'' ? dyn(object).spec.jobTemplate.spec.template : dyn(object).spec.template)].map(_template,
        [dyn(_template.?metadata.?labels.orValue({}))].map(_labels, [dyn(_template.?metadata.?annotations.orValue({}))].map(_annotations,
        [dyn(_template.spec)].map(_spec, ((''leasehold.dev/lock'' in _labels) && (!(''leasehold.dev/lock''
        in _labels) ? '''' : _labels[''leasehold.dev/lock''] == '''' ? "the label leasehold.dev/lock
        is empty: set it to a lock''s name" : !_annotations[?''leasehold.dev/permits''].optMap(value,
        value.matches(''^([1-9][0-9]{0,5}|1000000)$'')).orValue(true) ? ''the annotation
        leasehold.dev/permits is '' + strings.quote(_annotations[''leasehold.dev/permits''])
        + ": use a whole number from 1 to 1000000" : !_annotations[?''leasehold.dev/mode''].optMap(value,
        value in [''read'', ''write'']).orValue(true) ? ''the annotation leasehold.dev/mode
        is '' + strings.quote(_annotations[''leasehold.dev/mode'']) + ": use read or
        write" : !_annotations[?''leasehold.dev/mode''].optMap(value, !(''leasehold.dev/permits''
        in _annotations)).orValue(true) ? ''the annotation leasehold.dev/mode is ''
        + strings.quote(_annotations[''leasehold.dev/mode'']) + ": remove it, or remove
        leasehold.dev/permits" : !_annotations[?''leasehold.dev/until''].optMap(value,
        value in [''end'', ''ready''] || (value.startsWith(''exited:'') && value !=
        ''exited:'')).orValue(true) ? ''the annotation leasehold.dev/until is '' + strings.quote(_annotations[''leasehold.dev/until''])
        + ": use end, ready or exited:<container>" : !_annotations[?''leasehold.dev/until''].optMap(value,
        !value.startsWith(''exited:'') || _spec.containers.exists(one, value == ''exited:''
        + one.name)).orValue(true) ? ''the annotation leasehold.dev/until is '' + strings.quote(_annotations[''leasehold.dev/until''])
        + ": name one of the Pod''s containers" : !_annotations[?''leasehold.dev/until''].optMap(value,
        _spec.containers.all(one, value != ''exited:'' + one.name || one.?restartPolicy.orValue(_spec.?restartPolicy.orValue(''Always''))
        != ''Always'')).orValue(true) ? ''the annotation leasehold.dev/until is '' +
        strings.quote(_annotations[''leasehold.dev/until'']) + ": set restartPolicy
        to Never or OnFailure, as this annotation does not work with restartPolicy Always"
        : !_annotations[?''leasehold.dev/until''].optMap(value, _spec.containers.all(one,
        value != ''exited:'' + one.name || one.?restartPolicy.orValue('''') != ''Never''
        || _spec.?restartPolicy.orValue('''') == ''Never'')).orValue(true) ? ''the annotation
        leasehold.dev/until is '' + strings.quote(_annotations[''leasehold.dev/until''])
        + ": set the container''s restartPolicy to OnFailure, or the Pod''s to Never,
        as the kubelet may otherwise run the container again" : !_annotations[?''leasehold.dev/at-most''].optMap(value,
        value.matches(''^[1-9]'') && value.matches(''^([0-9]{1,3}h)?([0-9]{1,5}m)?([0-9]{1,7}s)?$'')
        && duration(value) <= duration(''2147483s'')).orValue(true) ? ''the annotation
        leasehold.dev/at-most is '' + strings.quote(_annotations[''leasehold.dev/at-most''])
        + ": use a duration such as 90s, 10m or 1h30m, up to 596h" : !_annotations[?''leasehold.dev/lock-namespace''].optMap(value,
        value.matches(''^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$'')).orValue(true) ? ''the
        annotation leasehold.dev/lock-namespace is '' + strings.quote(_annotations[''leasehold.dev/lock-namespace''])
        + ": use the name of a namespace" : !_annotations[?''leasehold.dev/scope''].optMap(value,
        value in [''pod'', ''job'']).orValue(true) ? ''the annotation leasehold.dev/scope
        is '' + strings.quote(_annotations[''leasehold.dev/scope'']) + ": use pod or
        job" : !_annotations[?''leasehold.dev/scope''].optMap(value, value != ''job''
        || (_annotations[?''leasehold.dev/until''].orValue(''end'') == ''end'' && !(''leasehold.dev/at-most''
        in _annotations))).orValue(true) ? ''the annotation leasehold.dev/scope is ''
        + strings.quote(_annotations[''leasehold.dev/scope'']) + ": remove it, or remove
        leasehold.dev/until and leasehold.dev/at-most, which end a hold before its Job"
        : !_annotations[?''leasehold.dev/max-wait''].optMap(value, value == ''0s'' ||
        (value.matches(''^[1-9]'') && value.matches(''^([0-9]{1,3}h)?([0-9]{1,5}m)?([0-9]{1,7}s)?$'')
        && duration(value) <= duration(''2147483s''))).orValue(true) ? ''the annotation
        leasehold.dev/max-wait is '' + strings.quote(_annotations[''leasehold.dev/max-wait''])
        + ": use a duration such as 0s, 10m or 1h30m, up to 596h" : !_annotations[?''leasehold.dev/on-timeout''].optMap(value,
        value in [''fail'', ''skip'']).orValue(true) ? ''the annotation leasehold.dev/on-timeout
        is '' + strings.quote(_annotations[''leasehold.dev/on-timeout'']) + ": use fail
        or skip" : !_annotations[?''leasehold.dev/on-timeout''].optMap(value, ''leasehold.dev/max-wait''
        in _annotations).orValue(true) ? ''the annotation leasehold.dev/on-timeout is
        '' + strings.quote(_annotations[''leasehold.dev/on-timeout'']) + ": remove it,
        or add leasehold.dev/max-wait" : '''') == '''' ? string(_annotations[?''leasehold.dev/until''].orValue(''end''))
        : '''') != ''ready'' || has(_spec.readinessGates) || _spec.?initContainers.orValue([]).exists(one,
        one.?restartPolicy.orValue('''') != ''Always'') || (_spec.containers + _spec.?initContainers.orValue([])).exists(one,
        has(one.readinessProbe) || has(one.startupProbe) || one.?lifecycle.?postStart.hasValue()))[0])[0])[0])[0]'
      messageExpression: '"without a probe, leasehold.dev/until: ready releases the
        lock as soon as the containers start: " + "add a probe, for example set ''readinessProbe:
        { tcpSocket: { port: 8080 } }'' in " + ((request.kind.kind) == ''Pod'' ? ''''
        : (request.kind.kind) == ''CronJob'' ? ''spec.jobTemplate.spec.template.'' :
        ''spec.template.'') + ''spec.containers[0]'''
    - expression: '[dyn((request.kind.kind) == ''Pod'' ? dyn(object) : (request.kind.kind)
        == ''CronJob'' ? dyn(object).spec.jobTemplate.spec.template : dyn(object).spec.template)].map(_template,
        [dyn(_template.?metadata.?labels.orValue({}))].map(_labels, [dyn(_template.?metadata.?annotations.orValue({}))].map(_annotations,
        [dyn(_template.spec)].map(_spec, (request.kind.kind) != ''CronJob'' || dyn(object).spec.concurrencyPolicy
        != ''Replace'' || !(''leasehold.dev/max-wait'' in _annotations) || ((''leasehold.dev/lock''
        in _labels) && (!(''leasehold.dev/lock'' in _labels) ? '''' : _labels[''leasehold.dev/lock'']
        == '''' ? "the label leasehold.dev/lock is empty: set it to a lock''s name"
        : !_annotations[?''leasehold.dev/permits''].optMap(value, value.matches(''^([1-9][0-9]{0,5}|1000000)$'')).orValue(true)
        ? ''the annotation leasehold.dev/permits is '' + strings.quote(_annotations[''leasehold.dev/permits''])
        + ": use a whole number from 1 to 1000000" : !_annotations[?''leasehold.dev/mode''].optMap(value,
        value in [''read'', ''write'']).orValue(true) ? ''the annotation leasehold.dev/mode
        is '' + strings.quote(_annotations[''leasehold.dev/mode'']) + ": use read or
        write" : !_annotations[?''leasehold.dev/mode''].optMap(value, !(''leasehold.dev/permits''
        in _annotations)).orValue(true) ? ''the annotation leasehold.dev/mode is ''
        + strings.quote(_annotations[''leasehold.dev/mode'']) + ": remove it, or remove
        leasehold.dev/permits" : !_annotations[?''leasehold.dev/until''].optMap(value,
        value in [''end'', ''ready''] || (value.startsWith(''exited:'') && value !=
        ''exited:'')).orValue(true) ? ''the annotation leasehold.dev/until is '' + strings.quote(_annotations[''leasehold.dev/until''])
        + ": use end, ready or exited:<container>" : !_annotations[?''leasehold.dev/until''].optMap(value,
        !value.startsWith(''exited:'') || _spec.containers.exists(one, value == ''exited:''
        + one.name)).orValue(true) ? ''the annotation leasehold.dev/until is '' + strings.quote(_annotations[''leasehold.dev/until''])
        + ": name one of the Pod''s containers" : !_annotations[?''leasehold.dev/until''].optMap(value,
        _spec.containers.all(one, value != ''exited:'' + one.name || one.?restartPolicy.orValue(_spec.?restartPolicy.orValue(''Always''))
        != ''Always'')).orValue(true) ? ''the annotation leasehold.dev/until is '' +
        strings.quote(_annotations[''leasehold.dev/until'']) + ": set restartPolicy
        to Never or OnFailure, as this annotation does not work with restartPolicy Always"
        : !_annotations[?''leasehold.dev/until''].optMap(value, _spec.containers.all(one,
        value != ''exited:'' + one.name || one.?restartPolicy.orValue('''') != ''Never''
        || _spec.?restartPolicy.orValue('''') == ''Never'')).orValue(true) ? ''the annotation
        leasehold.dev/until is '' + strings.quote(_annotations[''leasehold.dev/until''])
        + ": set the container''s restartPolicy to OnFailure, or the Pod''s to Never,
        as the kubelet may otherwise run the container again" : !_annotations[?''leasehold.dev/at-most''].optMap(value,
        value.matches(''^[1-9]'') && value.matches(''^([0-9]{1,3}h)?([0-9]{1,5}m)?([0-9]{1,7}s)?$'')
        && duration(value) <= duration(''2147483s'')).orValue(true) ? ''the annotation
        leasehold.dev/at-most is '' + strings.quote(_annotations[''leasehold.dev/at-most''])
        + ": use a duration such as 90s, 10m or 1h30m, up to 596h" : !_annotations[?''leasehold.dev/lock-namespace''].optMap(value,
        value.matches(''^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$'')).orValue(true) ? ''the
        annotation leasehold.dev/lock-namespace is '' + strings.quote(_annotations[''leasehold.dev/lock-namespace''])
        + ": use the name of a namespace" : !_annotations[?''leasehold.dev/scope''].optMap(value,
        value in [''pod'', ''job'']).orValue(true) ? ''the annotation leasehold.dev/scope
        is '' + strings.quote(_annotations[''leasehold.dev/scope'']) + ": use pod or
        job" : !_annotations[?''leasehold.dev/scope''].optMap(value, value != ''job''
        || (_annotations[?''leasehold.dev/until''].orValue(''end'') == ''end'' && !(''leasehold.dev/at-most''
        in _annotations))).orValue(true) ? ''the annotation leasehold.dev/scope is ''
        + strings.quote(_annotations[''leasehold.dev/scope'']) + ": remove it, or remove
        leasehold.dev/until and leasehold.dev/at-most, which end a hold before its Job"
        : !_annotations[?''leasehold.dev/max-wait''].optMap(value, value == ''0s'' ||
        (value.matches(''^[1-9]'') && value.matches(''^([0-9]{1,3}h)?([0-9]{1,5}m)?([0-9]{1,7}s)?$'')
        && duration(value) <= duration(''2147483s''))).orValue(true) ? ''the annotation
        leasehold.dev/max-wait is '' + strings.quote(_annotations[''leasehold.dev/max-wait''])
        + ": use a duration such as 0s, 10m or 1h30m, up to 596h" : !_annotations[?''leasehold.dev/on-timeout''].optMap(value,
        value in [''fail'', ''skip'']).orValue(true) ? ''the annotation leasehold.dev/on-timeout
        is '' + strings.quote(_annotations[''leasehold.dev/on-timeout'']) + ": use fail
        or skip" : !_annotations[?''leasehold.dev/on-timeout''].optMap(value, ''leasehold.dev/max-wait''
        in _annotations).orValue(true) ? ''the annotation leasehold.dev/on-timeout is
        '' + strings.quote(_annotations[''leasehold.dev/on-timeout'']) + ": remove it,
        or add leasehold.dev/max-wait" : '''') == '''' ? string(_annotations[?''leasehold.dev/until''].orValue(''end''))
        : '''') in ['''', ''ready''] || (_annotations[?''leasehold.dev/mode''].orValue('''')
        == ''read'' ? 100 : [100, int(_annotations[?''leasehold.dev/permits''].orValue(''1''))].min())
        > 1 || duration(_annotations[''leasehold.dev/max-wait'']).getSeconds() + 30
        >= (int(_spec.terminationGracePeriodSeconds) + 10))[0])[0])[0])[0]'
      messageExpression: '[dyn((request.kind.kind) == ''Pod'' ? dyn(object) : (request.kind.kind)
        == ''CronJob'' ? dyn(object).spec.jobTemplate.spec.template : dyn(object).spec.template)].map(_template,
        [dyn(_template.spec)].map(_spec, ''with concurrencyPolicy: Replace, the new
        run can time out while the old run still holds the lock during its grace period,
        so that neither finishes: '' + "set ''leasehold.dev/max-wait: " + string((int(_spec.terminationGracePeriodSeconds)
        + 10)) + "s'' in " + ((request.kind.kind) == ''Pod'' ? '''' : (request.kind.kind)
        == ''CronJob'' ? ''spec.jobTemplate.spec.template.'' : ''spec.template.'') +
        ''metadata.annotations'')[0])[0]'
    - expression: '[dyn((request.kind.kind) == ''Pod'' ? dyn(object) : (request.kind.kind)
        == ''CronJob'' ? dyn(object).spec.jobTemplate.spec.template : dyn(object).spec.template)].map(_template,
        [dyn(_template.?metadata.?labels.orValue({}))].map(_labels, [dyn(_template.?metadata.?annotations.orValue({}))].map(_annotations,
        [dyn(_template.spec)].map(_spec, !((request.kind.kind) in [''Deployment'', ''StatefulSet'',
        ''DaemonSet'']) || ((''leasehold.dev/lock'' in _labels) && (!(''leasehold.dev/lock''
        in _labels) ? '''' : _labels[''leasehold.dev/lock''] == '''' ? "the label leasehold.dev/lock
        is empty: set it to a lock''s name" : !_annotations[?''leasehold.dev/permits''].optMap(value,
        value.matches(''^([1-9][0-9]{0,5}|1000000)$'')).orValue(true) ? ''the annotation
        leasehold.dev/permits is '' + strings.quote(_annotations[''leasehold.dev/permits''])
        + ": use a whole number from 1 to 1000000" : !_annotations[?''leasehold.dev/mode''].optMap(value,
        value in [''read'', ''write'']).orValue(true) ? ''the annotation leasehold.dev/mode
        is '' + strings.quote(_annotations[''leasehold.dev/mode'']) + ": use read or
        write" : !_annotations[?''leasehold.dev/mode''].optMap(value, !(''leasehold.dev/permits''
        in _annotations)).orValue(true) ? ''the annotation leasehold.dev/mode is ''
        + strings.quote(_annotations[''leasehold.dev/mode'']) + ": remove it, or remove
        leasehold.dev/permits" : !_annotations[?''leasehold.dev/until''].optMap(value,
        value in [''end'', ''ready''] || (value.startsWith(''exited:'') && value !=
        ''exited:'')).orValue(true) ? ''the annotation leasehold.dev/until is '' + strings.quote(_annotations[''leasehold.dev/until''])
        + ": use end, ready or exited:<container>" : !_annotations[?''leasehold.dev/until''].optMap(value,
        !value.startsWith(''exited:'') || _spec.containers.exists(one, value == ''exited:''
        + one.name)).orValue(true) ? ''the annotation leasehold.dev/until is '' + strings.quote(_annotations[''leasehold.dev/until''])
        + ": name one of the Pod''s containers" : !_annotations[?''leasehold.dev/until''].optMap(value,
        _spec.containers.all(one, value != ''exited:'' + one.name || one.?restartPolicy.orValue(_spec.?restartPolicy.orValue(''Always''))
        != ''Always'')).orValue(true) ? ''the annotation leasehold.dev/until is '' +
        strings.quote(_annotations[''leasehold.dev/until'']) + ": set restartPolicy
        to Never or OnFailure, as this annotation does not work with restartPolicy Always"
        : !_annotations[?''leasehold.dev/until''].optMap(value, _spec.containers.all(one,
        value != ''exited:'' + one.name || one.?restartPolicy.orValue('''') != ''Never''
        || _spec.?restartPolicy.orValue('''') == ''Never'')).orValue(true) ? ''the annotation
        leasehold.dev/until is '' + strings.quote(_annotations[''leasehold.dev/until''])
        + ": set the container''s restartPolicy to OnFailure, or the Pod''s to Never,
        as the kubelet may otherwise run the container again" : !_annotations[?''leasehold.dev/at-most''].optMap(value,
        value.matches(''^[1-9]'') && value.matches(''^([0-9]{1,3}h)?([0-9]{1,5}m)?([0-9]{1,7}s)?$'')
        && duration(value) <= duration(''2147483s'')).orValue(true) ? ''the annotation
        leasehold.dev/at-most is '' + strings.quote(_annotations[''leasehold.dev/at-most''])
        + ": use a duration such as 90s, 10m or 1h30m, up to 596h" : !_annotations[?''leasehold.dev/lock-namespace''].optMap(value,
        value.matches(''^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$'')).orValue(true) ? ''the
        annotation leasehold.dev/lock-namespace is '' + strings.quote(_annotations[''leasehold.dev/lock-namespace''])
        + ": use the name of a namespace" : !_annotations[?''leasehold.dev/scope''].optMap(value,
        value in [''pod'', ''job'']).orValue(true) ? ''the annotation leasehold.dev/scope
        is '' + strings.quote(_annotations[''leasehold.dev/scope'']) + ": use pod or
        job" : !_annotations[?''leasehold.dev/scope''].optMap(value, value != ''job''
        || (_annotations[?''leasehold.dev/until''].orValue(''end'') == ''end'' && !(''leasehold.dev/at-most''
        in _annotations))).orValue(true) ? ''the annotation leasehold.dev/scope is ''
        + strings.quote(_annotations[''leasehold.dev/scope'']) + ": remove it, or remove
        leasehold.dev/until and leasehold.dev/at-most, which end a hold before its Job"
        : !_annotations[?''leasehold.dev/max-wait''].optMap(value, value == ''0s'' ||
        (value.matches(''^[1-9]'') && value.matches(''^([0-9]{1,3}h)?([0-9]{1,5}m)?([0-9]{1,7}s)?$'')
        && duration(value) <= duration(''2147483s''))).orValue(true) ? ''the annotation
        leasehold.dev/max-wait is '' + strings.quote(_annotations[''leasehold.dev/max-wait''])
        + ": use a duration such as 0s, 10m or 1h30m, up to 596h" : !_annotations[?''leasehold.dev/on-timeout''].optMap(value,
        value in [''fail'', ''skip'']).orValue(true) ? ''the annotation leasehold.dev/on-timeout
        is '' + strings.quote(_annotations[''leasehold.dev/on-timeout'']) + ": use fail
        or skip" : !_annotations[?''leasehold.dev/on-timeout''].optMap(value, ''leasehold.dev/max-wait''
        in _annotations).orValue(true) ? ''the annotation leasehold.dev/on-timeout is
        '' + strings.quote(_annotations[''leasehold.dev/on-timeout'']) + ": remove it,
        or add leasehold.dev/max-wait" : '''') == '''' ? string(_annotations[?''leasehold.dev/until''].orValue(''end''))
        : '''') != ''end'' || ''leasehold.dev/at-most'' in _annotations || ((request.kind.kind)
        == ''Deployment'' ? dyn(object).spec.strategy : dyn(object).spec.updateStrategy).type
        != ''RollingUpdate'' || (_annotations[?''leasehold.dev/mode''].orValue('''')
        == ''read'' ? 100 : [100, int(_annotations[?''leasehold.dev/permits''].orValue(''1''))].min())
        > ((request.kind.kind) == ''DaemonSet'' ? [1, int(dyn(object).?status.?desiredNumberScheduled.orValue(0))].max()
        : int(dyn(object).spec.replicas)) - (dyn(object).spec.?podManagementPolicy.orValue('''')
        == ''OrderedReady'' ? 1 : ([string(((request.kind.kind) == ''Deployment'' ?
        dyn(object).spec.strategy : dyn(object).spec.updateStrategy).?rollingUpdate.?maxUnavailable.orValue(dyn(1)))].map(value,
        value.endsWith(''%'') ? (int(value.replace(''%'', '''')) * ((request.kind.kind)
        == ''DaemonSet'' ? [1, int(dyn(object).?status.?desiredNumberScheduled.orValue(0))].max()
        : int(dyn(object).spec.replicas)) + ((request.kind.kind) == ''DaemonSet'' ?
        99 : 0)) / 100 : int(value))[0]) == 0 && string(((request.kind.kind) == ''Deployment''
        ? dyn(object).spec.strategy : dyn(object).spec.updateStrategy).?rollingUpdate.?maxSurge.orValue(dyn(0)))
        in [''0'', ''0%''] ? 1 : ([string(((request.kind.kind) == ''Deployment'' ? dyn(object).spec.strategy
        : dyn(object).spec.updateStrategy).?rollingUpdate.?maxUnavailable.orValue(dyn(1)))].map(value,
        value.endsWith(''%'') ? (int(value.replace(''%'', '''')) * ((request.kind.kind)
        == ''DaemonSet'' ? [1, int(dyn(object).?status.?desiredNumberScheduled.orValue(0))].max()
        : int(dyn(object).spec.replicas)) + ((request.kind.kind) == ''DaemonSet'' ?
        99 : 0)) / 100 : int(value))[0])))[0])[0])[0])[0]'
      messageExpression: '[dyn((request.kind.kind) == ''Pod'' ? dyn(object) : (request.kind.kind)
        == ''CronJob'' ? dyn(object).spec.jobTemplate.spec.template : dyn(object).spec.template)].map(_template,
        [dyn(_template.?metadata.?annotations.orValue({}))].map(_annotations, ''a rolling
        update will deadlock, because the old Pod keeps the lock until the new Pod is
        ready, and the new Pod needs the lock to start: '' + ( (request.kind.kind) ==
        ''Deployment'' ? "set ''strategy: { rollingUpdate: { maxUnavailable: 100% }
        }'' in spec" : (request.kind.kind) == ''DaemonSet'' ? "set ''rollingUpdate:
        { maxSurge: 0, maxUnavailable: 100% }'' in spec.updateStrategy" : "set ''replicas:
        " + string((_annotations[?''leasehold.dev/mode''].orValue('''') == ''read''
        ? 100 : [100, int(_annotations[?''leasehold.dev/permits''].orValue(''1''))].min()))
        + "'' in spec, then delete any surplus Pod; or delete old Pods yourself, and
        set ''updateStrategy: { type: OnDelete, rollingUpdate: null }'' in spec"))[0])[0]'
---
# Warns about mistakes in manifests. `leasehold doctor` has the same rules and words, in src/diagnosis/workloads.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: 'leasehold-pod-lock-manifest'
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: leasehold
    app.kubernetes.io/name: leasehold
spec:
  policyName: 'leasehold-pod-lock-manifest'
  validationActions: [Warn]
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    excludeResourceRules:
      - { apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods], scope: '*' }
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: 'leasehold-pod-lock-manifest-pods'
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: leasehold
    app.kubernetes.io/name: leasehold
spec:
  policyName: 'leasehold-pod-lock-manifest'
  validationActions: [Warn]
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchExpressions:
        - key: leasehold.dev/lock
          operator: Exists
    resourceRules:
      - { apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods], scope: '*' }
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: 'leasehold-pod-lock-manifest-other-pods'
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: leasehold
    app.kubernetes.io/name: leasehold
spec:
  policyName: 'leasehold-pod-lock-manifest'
  validationActions: [Warn]
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchExpressions:
        - key: leasehold.dev/lock
          operator: DoesNotExist
        - key: pod-template-hash
          operator: DoesNotExist
        - key: controller-revision-hash
          operator: DoesNotExist
        - key: batch.kubernetes.io/controller-uid
          operator: DoesNotExist
    resourceRules:
      - { apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods], scope: '*' }
