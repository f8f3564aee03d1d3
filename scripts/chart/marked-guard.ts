import { dump, loadAll } from 'js-yaml';

const MARK = 'leasehold.dev/settles';
const NAME = 'leasehold-guard-mark';
const HEADER = `# Written by \`npm run chart\` from deploy/guard/locks.yaml, which it replaces on Kubernetes 1.36 and later. There the API
# server itself marks the writes that take others out of a lock, and asks the sessions for these alone.
`;
/** True if the write removes a holder of another principal, or such a waiter without granting it the lock. */
const REMOVES_OTHERS = `oldObject.metadata.?labels[?'leasehold.dev/role'].orValue('') == 'lock'
  && oldObject.metadata.?annotations.orValue({}).size() <= 160
  && oldObject.metadata.?annotations.orValue({}).exists(key, !(key in object.metadata.?annotations.orValue({}))
  && (key.startsWith('holder.leasehold.dev/') || (key.startsWith('queue.leasehold.dev/')
  && oldObject.metadata.annotations[key].split(' ').filter(field, field.startsWith('uid=') || field.startsWith('principal='))
  != object.metadata.?annotations[?('holder.leasehold.dev/' + key.substring(20))].orValue('').split(' ')
  .filter(field, field.startsWith('uid=') || field.startsWith('principal='))))
  && !(' ' + oldObject.metadata.annotations[key] + ' ').contains(' principal=' + (
  'authentication.kubernetes.io/pod-uid' in request.userInfo.?extra.orValue({})
  ? 'pod:' + request.userInfo.extra['authentication.kubernetes.io/pod-uid'][0]
  : 'user:' + request.userInfo.username.replace('%', '%25').replace(' ', '%20')) + ' '))`;
const IS_NOT_EXEMPT = `['settle', 'steal'].all(verb, !authorizer.group('coordination.k8s.io').resource('leases')
  .namespace(request.namespace).name(oldObject.metadata.name).check(verb).allowed())`;

interface Policy {
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly spec: Record<string, unknown>;
}

interface MatchResources {
  readonly namespaceSelector?: object;
  readonly objectSelector?: object;
  readonly resourceRules?: readonly object[];
}

/**
 * Adapts `deploy/guard/locks.yaml` to API servers that support MutatingAdmissionPolicies. The policy
 * `leasehold-guard-settle` is expensive, because it reads all sessions of the namespace. In the adapted version, a
 * mutating policy labels the Lease if a write needs this check. The expensive policy then matches only labelled Leases.
 */
export function markedGuard(locks: string): string {
  const objects = loadAll(locks) as Policy[];
  const find = (kind: string, name: string): Policy => {
    const found = objects.find((one) => one.kind === kind && one.metadata.name === name);
    if (!found) throw new Error(`deploy/guard/locks.yaml has no ${kind} ${name}`);
    return found;
  };
  const policy = find('ValidatingAdmissionPolicy', 'leasehold-guard-locks');
  (policy.spec.validations as unknown[]).push({
    expression: `!dyn(variables).update || dyn(variables).taken.size() + dyn(variables).dropped.size() == 0 || dyn(variables).settler || '${MARK}' in object.metadata.?labels.orValue({})`,
    reason: 'Forbidden',
    message: `leasehold-guard/settle: the MutatingAdmissionPolicy ${NAME} has not marked this write`,
  });
  const binding = find('ValidatingAdmissionPolicyBinding', 'leasehold-guard-settle');
  const { objectSelector } = binding.spec.matchResources as { objectSelector: object };
  // Match the label with any value, because clients can set the value themselves.
  Object.assign(objectSelector, { matchExpressions: [{ key: MARK, operator: 'Exists' }] });
  const settle = find('ValidatingAdmissionPolicy', 'leasehold-guard-settle');
  const texts = [...marker(settle), ...objects].map((object) => dump(object, { lineWidth: 120 }));
  return HEADER + texts.join('---\n');
}

/**
 * Builds the mutating policy. If `leasehold-guard-settle` must check a write, the policy adds the label to the Lease.
 * Otherwise the policy removes the label.
 */
function marker({ spec }: Policy): object[] {
  const needsMark = `(${REMOVES_OTHERS}) && (${IS_NOT_EXEMPT})`.replaceAll(/\n */g, ' ');
  const isMarked = `'${MARK}' in object.metadata.?labels.orValue({})`;
  const path = `'/metadata/labels/' + jsonpatch.escapeKey('${MARK}')`;
  const apiVersion = 'admissionregistration.k8s.io/v1';
  return [
    {
      apiVersion,
      kind: 'MutatingAdmissionPolicy',
      metadata: { name: NAME },
      spec: {
        failurePolicy: 'Fail',
        reinvocationPolicy: 'Never',
        matchConstraints: withDefaults(spec.matchConstraints as MatchResources),
        matchConditions: [
          {
            name: 'mark-is-wrong',
            // Skip a Lease that has no labels at all, because the guard rejects it anyway.
            expression: `has(object.metadata.labels) && (${isMarked}) != (${needsMark})`,
          },
        ],
        mutations: [
          {
            patchType: 'JSONPatch',
            jsonPatch: {
              expression: `${isMarked} ? [JSONPatch{op: 'remove', path: ${path}}] : [JSONPatch{op: 'add', path: ${path}, value: 'others'}]`,
            },
          },
        ],
      },
    },
    {
      apiVersion,
      kind: 'MutatingAdmissionPolicyBinding',
      metadata: { name: NAME },
      spec: {
        policyName: NAME,
        matchResources: withDefaults({
          objectSelector: { matchLabels: { 'leasehold.dev/role': 'lock' } },
          namespaceSelector: {
            matchExpressions: [
              { key: 'leasehold.dev/guard', operator: 'In', values: ['enforced', 'warn'] },
            ],
          },
        }),
      },
    },
  ];
}

/** Adds the API server's defaults, without which Argo CD reports a mutating policy as OutOfSync with server-side apply. */
function withDefaults({ resourceRules, ...selectors }: MatchResources): object {
  return {
    matchPolicy: 'Equivalent',
    namespaceSelector: {},
    objectSelector: {},
    ...selectors,
    ...(resourceRules && { resourceRules: resourceRules.map((rule) => ({ scope: '*', ...rule })) }),
  };
}
