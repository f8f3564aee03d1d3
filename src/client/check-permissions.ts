import { LeaseholdError } from '../util/errors.ts';
import { leases, reviewAccess, ruleText, userName } from '../kube/access-review.ts';
import type { Outcome } from '../kube/outcome.ts';
import type { Transport } from '../kube/transport/transport.ts';
import { connectError, type ShouldRetry } from './connect-retry.ts';

const API_VERSION = 'authorization.k8s.io/v1';
const NEEDED = leases('get', 'watch', 'create', 'update', 'patch', 'delete');

interface Rule {
  readonly verbs?: unknown;
  readonly apiGroups?: unknown;
  readonly resources?: unknown;
  readonly resourceNames?: unknown;
}

interface CheckOptions {
  /** Whether the user can pass options to `connect()`, unlike the user of a command. */
  readonly isLibrary: boolean;
  /** Called when the API server has listed the rules. The confirmation of a denial then takes many more requests. */
  readonly onFirstResponse?: (() => void) | undefined;
}

const ELECTION_ADVICE =
  '. A program that only elects a leader can use a smaller Role with the option checkPermissions: false; see docs/operations/permissions.md';

interface RulesReview {
  readonly status?: { readonly resourceRules?: unknown } | null;
}

/**
 * Checks that the client has all permissions that locks need. Sends one SelfSubjectRulesReview. Some authorizers cannot
 * list rules, so each verb that is missing from the response gets its own SelfSubjectAccessReview.
 *
 * @param shouldRetry - called after a failure; resolves with `true` when it is time to retry
 * @returns whether the permissions are known to exist
 * @throws LeaseholdError `FORBIDDEN` with the rule to add; `API_UNREACHABLE`, `UNAUTHORIZED`
 */
export async function checkPermissions(
  transport: Transport,
  namespace: string,
  shouldRetry: ShouldRetry,
  { isLibrary, onFirstResponse }: CheckOptions,
): Promise<boolean> {
  let review: Outcome<RulesReview>;
  do {
    review = await transport.request<RulesReview>({
      method: 'POST',
      path: `/apis/${API_VERSION}/selfsubjectrulesreviews`,
      body: { apiVersion: API_VERSION, kind: 'SelfSubjectRulesReview', spec: { namespace } },
      lane: 'heartbeats',
    });
  } while (review.kind !== 'done' && (await shouldRetry(review)));
  if (review.kind !== 'done') {
    if (review.kind === 'refused' && review.status === 403) return false;
    throw connectError(review);
  }
  onFirstResponse?.();
  // A malformed list counts as empty.
  const rules = listOf(review.body.status?.resourceRules);
  const listed = (verb: string): boolean => rules.some((rule) => allows(rule as Rule | null, verb));
  const unlisted = NEEDED.verbs.filter((verb) => !listed(verb));
  const allowed = await Promise.all(
    unlisted.map(async (verb) => {
      const { group, resource } = NEEDED;
      const review = await reviewAccess(transport, { namespace, verb, group, resource });
      // If the review itself fails, assume that the verb is allowed. A missing permission then causes an error on first
      // use.
      return review.kind !== 'done' || review.body !== false;
    }),
  );
  const missing = unlisted.filter((_, index) => !allowed[index]);
  if (missing.length === 0) return unlisted.length === 0;
  const alternative = transport.denialAdvice ? `; or, ${transport.denialAdvice}` : '';
  const advice =
    roleAdvice(await userName(transport)) + alternative + (isLibrary ? ELECTION_ADVICE : '');
  throw new LeaseholdError(
    'FORBIDDEN',
    `not permitted to ${missing.join(', ')} Leases in namespace ${namespace}; ${advice}`,
  );
}

function roleAdvice(user: string | undefined): string {
  const bindTo = (subject: string): string =>
    `bind a Role in that namespace to ${subject}, with the rule ${ruleText(NEEDED)}`;
  if (user === undefined) return bindTo('this user');
  const [, namespace = '', account] = /^system:serviceaccount:([^:]+):([^:]+)$/.exec(user) ?? [];
  if (account === undefined) return bindTo(`user ${user}`);
  const advice = bindTo(`ServiceAccount ${namespace}:${account}`);
  return account === 'default' ? `set serviceAccountName in the Pod, or ${advice}` : advice;
}

function allows(rule: Rule | null, verb: string): boolean {
  const has = (list: unknown, value: string): boolean =>
    listOf(list).some((item) => item === '*' || item === value);
  return (
    has(rule?.verbs, verb) &&
    has(rule?.apiGroups, NEEDED.group) &&
    has(rule?.resources, NEEDED.resource) &&
    listOf(rule?.resourceNames).length === 0
  );
}

function listOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}
