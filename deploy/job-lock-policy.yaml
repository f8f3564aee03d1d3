# Written by `npm run chart` from charts/leasehold.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: leasehold
    app.kubernetes.io/name: leasehold
  name: leasehold-job-lock-request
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
        [dyn(_template.spec)].map(_spec, (!(''leasehold.dev/lock'' in _labels) || ![''scope'',
        ''max-wait'', ''on-timeout''].exists(name, ''leasehold.dev/'' + name in _annotations)
        || (request.operation == ''UPDATE'' && ''leasehold.dev/lock'' in ((request.kind.kind)
        == ''CronJob'' ? dyn(oldObject).spec.jobTemplate.spec : dyn(oldObject).spec).template.?metadata.?labels.orValue({})
        && ["leasehold.dev/permits","leasehold.dev/mode","leasehold.dev/until","leasehold.dev/at-most","leasehold.dev/lock-namespace","leasehold.dev/scope","leasehold.dev/max-wait","leasehold.dev/on-timeout"].all(key,
        ((request.kind.kind) == ''CronJob'' ? dyn(oldObject).spec.jobTemplate.spec :
        dyn(oldObject).spec).template.?metadata.?annotations[?key] == _annotations[?key])
        && (int(((request.kind.kind) == ''CronJob'' ? dyn(object).spec.jobTemplate.spec
        : dyn(object).spec).?parallelism.orValue(1))) <= [1, int(((request.kind.kind)
        == ''CronJob'' ? dyn(oldObject).spec.jobTemplate.spec : dyn(oldObject).spec).?parallelism.orValue(1))].max()
        && ((request.kind.kind) == ''CronJob'' ? dyn(object).spec.jobTemplate.spec :
        dyn(object).spec).?managedBy == ((request.kind.kind) == ''CronJob'' ? dyn(oldObject).spec.jobTemplate.spec
        : dyn(oldObject).spec).?managedBy)) || (!(''leasehold.dev/lock'' in _labels)
        ? '''' : _labels[''leasehold.dev/lock''] == '''' ? "the label leasehold.dev/lock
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
      message: an annotation of leasehold is too long to be valid
      messageExpression: '[dyn((request.kind.kind) == ''Pod'' ? dyn(object) : (request.kind.kind)
        == ''CronJob'' ? dyn(object).spec.jobTemplate.spec.template : dyn(object).spec.template)].map(_template,
        [dyn(_template.?metadata.?labels.orValue({}))].map(_labels, [dyn(_template.?metadata.?annotations.orValue({}))].map(_annotations,
        [dyn(_template.spec)].map(_spec, string((!(''leasehold.dev/lock'' in _labels)
        ? '''' : _labels[''leasehold.dev/lock''] == '''' ? "the label leasehold.dev/lock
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
        or add leasehold.dev/max-wait" : '''')))[0])[0])[0])[0]'
    - expression: '[dyn((request.kind.kind) == ''Pod'' ? dyn(object) : (request.kind.kind)
        == ''CronJob'' ? dyn(object).spec.jobTemplate.spec.template : dyn(object).spec.template)].map(_template,
        [dyn(_template.?metadata.?labels.orValue({}))].map(_labels, [dyn(_template.?metadata.?annotations.orValue({}))].map(_annotations,
        [dyn(_template.spec)].map(_spec, (!(''leasehold.dev/lock'' in _labels) || ![''scope'',
        ''max-wait'', ''on-timeout''].exists(name, ''leasehold.dev/'' + name in _annotations)
        || (request.operation == ''UPDATE'' && ''leasehold.dev/lock'' in ((request.kind.kind)
        == ''CronJob'' ? dyn(oldObject).spec.jobTemplate.spec : dyn(oldObject).spec).template.?metadata.?labels.orValue({})
        && ["leasehold.dev/permits","leasehold.dev/mode","leasehold.dev/until","leasehold.dev/at-most","leasehold.dev/lock-namespace","leasehold.dev/scope","leasehold.dev/max-wait","leasehold.dev/on-timeout"].all(key,
        ((request.kind.kind) == ''CronJob'' ? dyn(oldObject).spec.jobTemplate.spec :
        dyn(oldObject).spec).template.?metadata.?annotations[?key] == _annotations[?key])
        && (int(((request.kind.kind) == ''CronJob'' ? dyn(object).spec.jobTemplate.spec
        : dyn(object).spec).?parallelism.orValue(1))) <= [1, int(((request.kind.kind)
        == ''CronJob'' ? dyn(oldObject).spec.jobTemplate.spec : dyn(oldObject).spec).?parallelism.orValue(1))].max()
        && ((request.kind.kind) == ''CronJob'' ? dyn(object).spec.jobTemplate.spec :
        dyn(object).spec).?managedBy == ((request.kind.kind) == ''CronJob'' ? dyn(oldObject).spec.jobTemplate.spec
        : dyn(oldObject).spec).?managedBy)) || (!(''leasehold.dev/lock'' in _labels)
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
---
# Rejects a manifest whose annotations for Jobs cannot work.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: 'leasehold-job-lock-request'
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: leasehold
    app.kubernetes.io/name: leasehold
spec:
  policyName: 'leasehold-job-lock-request'
  validationActions: [Deny]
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
  name: 'leasehold-job-lock-request-pods'
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: leasehold
    app.kubernetes.io/name: leasehold
spec:
  policyName: 'leasehold-job-lock-request'
  validationActions: [Deny]
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchExpressions:
        - key: leasehold.dev/lock
          operator: Exists
    resourceRules:
      - { apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods], scope: '*' }
