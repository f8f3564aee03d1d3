import {
  core,
  leases,
  reviewAccess,
  ruleText,
  type Access,
  type Rule,
} from '../kube/access-review.ts';
import { errorOf } from '../kube/status-error.ts';
import type { Requests } from '../kube/transport/transport.ts';
import { LeaseholdError } from '../util/errors.ts';

/** The permissions that the operator needs in the namespaces that it watches. */
const RULES: readonly Rule[] = [
  core('pods', 'list', 'watch'),
  // `patch` is optional: without it the operator creates new Events instead of updating existing ones.
  core('events', 'create'),
  // The operator reads a namespace's labels to see whether the namespace has opted in. This permission needs no
  // ClusterRole: a Role in that namespace can grant it.
  core('namespaces', 'get'),
  leases('get', 'list', 'watch', 'update', 'delete'),
];

/** The additional permissions that the operator needs to label the Pods of leaders. */
const LABEL_RULES: readonly Rule[] = [
  core('pods', 'patch'),
  core('services', 'list'),
  { group: 'discovery.k8s.io', resource: 'endpointslices', verbs: ['list'] },
];

/**
 * The additional permissions for Pod locks. Locks in other namespaces also need `create` on SubjectAccessReviews, and the
 * out-of-service taint needs `get` on Nodes. Those permissions are optional, because they need a ClusterRole.
 */
const POD_LOCK_RULES: readonly Rule[] = [core('pods', 'get', 'patch'), leases('create')];

const JOB_LOCK_RULES: readonly Rule[] = [
  { group: 'batch', resource: 'jobs', verbs: ['get', 'delete'] },
  { group: 'batch', resource: 'jobs/status', verbs: ['patch'] },
];

/** The permissions that the operator needs in its own namespace, for leader election. */
const OWN_RULES = [leases('get', 'watch', 'create', 'update', 'patch')];

/**
 * Checks at startup that the operator has all permissions. Sends one SelfSubjectAccessReview for each verb, resource
 * and namespace. Does not throw if the operator can run its election and work in at least one namespace. So a deleted
 * namespace does not block the other namespaces.
 *
 * @param namespaces - the watched namespaces; all if undefined
 * @param own - the namespace of the operator's election
 * @param features - the optional features that are enabled
 * @returns descriptions of the missing permissions
 * @throws LeaseholdError `FORBIDDEN` with the rules to add; `API_UNREACHABLE`, `UNAUTHORIZED`
 */
export async function checkOperatorPermissions(
  requests: Requests,
  namespaces: readonly string[] | undefined,
  own: string,
  features: {
    readonly leaderLabel?: boolean | undefined;
    readonly podLocks?: boolean | undefined;
    readonly jobLocks?: boolean | undefined;
  } = {},
): Promise<string[]> {
  const missingInOwn = await missingIn(requests, own, OWN_RULES);
  const rules = [
    ...RULES,
    ...(features.leaderLabel ? LABEL_RULES : []),
    ...(features.podLocks ? POD_LOCK_RULES : []),
    ...(features.jobLocks ? JOB_LOCK_RULES : []),
  ];
  const missingByNamespace: string[][] = [];
  for (const namespace of namespaces ?? [undefined]) {
    missingByNamespace.push(await missingIn(requests, namespace, rules));
  }
  const canWork =
    missingInOwn.length === 0 && missingByNamespace.some(({ length }) => length === 0);
  const missing = [...missingInOwn, ...missingByNamespace.flat()];
  if (canWork || missing.length === 0) return missing;
  throw new LeaseholdError('FORBIDDEN', `the operator is not permitted to ${missing.join('; ')}`);
}

async function missingIn(
  requests: Requests,
  namespace: string | undefined,
  rules: readonly Rule[],
): Promise<string[]> {
  const missing: string[] = [];
  for (const rule of rules) {
    const { group, resource, verbs } = rule;
    const refused: string[] = [];
    for (const verb of verbs) {
      if (!(await isAllowed(requests, { namespace, verb, group, resource }))) refused.push(verb);
    }
    if (refused.length === 0) continue;
    const where = namespace === undefined ? 'all namespaces' : `namespace ${namespace}`;
    const kind = namespace === undefined ? 'a ClusterRole' : 'a Role there';
    missing.push(`${refused.join(', ')} ${resource} in ${where}: add to ${kind} ${ruleText(rule)}`);
  }
  return missing;
}

async function isAllowed(requests: Requests, access: Access): Promise<boolean> {
  const [resource = '', subresource] = access.resource.split('/');
  const review = await reviewAccess(requests, {
    ...access,
    resource,
    ...(subresource && { subresource }),
  });
  if (review.kind === 'done') return review.body !== false;
  // If the access review itself is forbidden, assume that the permission exists. A missing permission then fails on
  // first use.
  if (review.kind === 'refused' && review.status === 403) return true;
  throw errorOf(review, 'reach the API server to review permissions');
}
