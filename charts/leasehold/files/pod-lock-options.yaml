# The rules for the annotations of a Pod lock. They have the same order and words as `parseRequest` in
# src/protocol/pod-lock/request.ts. `valid` is CEL on `value`, `variables.annotations` and `variables.spec`.
- key: leasehold.dev/permits
  valid: value.matches('^([1-9][0-9]{0,5}|1000000)$')
  fix: use a whole number from 1 to 1000000
- key: leasehold.dev/mode
  valid: value in ['read', 'write']
  fix: use read or write
- key: leasehold.dev/mode
  valid: "!('leasehold.dev/permits' in variables.annotations)"
  fix: remove it, or remove leasehold.dev/permits
- key: leasehold.dev/until
  valid: value in ['end', 'ready'] || (value.startsWith('exited:') && value != 'exited:')
  fix: use end, ready or exited:<container>
- key: leasehold.dev/until
  valid: "!value.startsWith('exited:') || variables.spec.containers.exists(one, value == 'exited:' + one.name)"
  fix: name one of the Pod's containers
- key: leasehold.dev/until
  valid: >-
    variables.spec.containers.all(one, value != 'exited:' + one.name ||
    one.?restartPolicy.orValue(variables.spec.?restartPolicy.orValue('Always')) != 'Always')
  fix: set restartPolicy to Never or OnFailure, as this annotation does not work with restartPolicy Always
- key: leasehold.dev/until
  valid: >-
    variables.spec.containers.all(one, value != 'exited:' + one.name ||
    one.?restartPolicy.orValue('') != 'Never' || variables.spec.?restartPolicy.orValue('') == 'Never')
  fix: set the container's restartPolicy to OnFailure, or the Pod's to Never, as the kubelet may otherwise run the container again
- key: leasehold.dev/at-most
  valid: >-
    value.matches('^[1-9]') && value.matches('^([0-9]{1,3}h)?([0-9]{1,5}m)?([0-9]{1,7}s)?$') &&
    duration(value) <= duration('2147483s')
  fix: use a duration such as 90s, 10m or 1h30m, up to 596h
- key: leasehold.dev/lock-namespace
  valid: value.matches('^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$')
  fix: use the name of a namespace
- key: leasehold.dev/scope
  valid: value in ['pod', 'job']
  fix: use pod or job
- key: leasehold.dev/scope
  valid: >-
    value != 'job' || (variables.annotations[?'leasehold.dev/until'].orValue('end') == 'end' &&
    !('leasehold.dev/at-most' in variables.annotations))
  fix: remove it, or remove leasehold.dev/until and leasehold.dev/at-most, which end a hold before its Job
- key: leasehold.dev/max-wait
  valid: >-
    value == '0s' || (value.matches('^[1-9]') && value.matches('^([0-9]{1,3}h)?([0-9]{1,5}m)?([0-9]{1,7}s)?$') &&
    duration(value) <= duration('2147483s'))
  fix: use a duration such as 0s, 10m or 1h30m, up to 596h
- key: leasehold.dev/on-timeout
  valid: value in ['fail', 'skip']
  fix: use fail or skip
- key: leasehold.dev/on-timeout
  valid: "'leasehold.dev/max-wait' in variables.annotations"
  fix: remove it, or add leasehold.dev/max-wait
