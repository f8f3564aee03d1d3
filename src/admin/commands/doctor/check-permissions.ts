import type { Cluster } from '../../../kube/cluster.ts';
import { podClaims } from '../../../client/identity.ts';
import { core, leases, reviewAccess, ruleText, type Rule } from '../../../kube/access-review.ts';
import type { Finding, Level } from './finding.ts';

/** A way to use leasehold, with the permissions that it needs. */
interface UseCase {
  readonly name: string;
  readonly rules: readonly Rule[];
  /** The severity to report if one of these permissions is missing. */
  readonly level: Level;
}

/** Whether a verb is allowed. Returns undefined if the access review failed. */
type Allowed = (rule: Rule, verb: string) => boolean | undefined;

const USE_CASES: readonly UseCase[] = [
  {
    name: 'locks (exec)',
    rules: [leases('get', 'watch', 'create', 'update', 'patch', 'delete')],
    level: 'bad',
  },
  { name: 'elections (elect)', rules: [leases('get', 'watch', 'create', 'update')], level: 'bad' },
  { name: 'ls', rules: [leases('list')], level: 'warning' },
  {
    name: 'describe, watch',
    rules: [leases('list', 'watch'), core('events', 'list'), core('pods', 'get')],
    level: 'warning',
  },
  {
    name: 'release, revoke, resign',
    rules: [leases('get', 'list', 'update', 'patch', 'delete'), core('events', 'create')],
    level: 'info',
  },
  {
    name: 'operator',
    rules: [
      leases('get', 'list', 'watch', 'create', 'update', 'patch', 'delete'),
      core('pods', 'list', 'watch'),
      core('events', 'create', 'patch'),
      core('namespaces', 'get'),
    ],
    level: 'info',
  },
];

/** Checks the permissions of each use case. Sends one access review for each combination of verb and resource. */
export async function checkPermissions(cluster: Cluster): Promise<Finding[]> {
  const rules = USE_CASES.flatMap((use) => use.rules);
  const keys = new Set(rules.flatMap((rule) => rule.verbs.map((verb) => keyOf(rule, verb))));
  const reviews = new Map(
    await Promise.all([...keys].map(async (key) => [key, await review(cluster, key)] as const)),
  );
  const claims = podClaims(await cluster.access.authorization(false));
  const allowed: Allowed = (rule, verb) => reviews.get(keyOf(rule, verb));
  return judgePermissions(allowed, cluster.namespace, claims?.pod !== undefined);
}

/**
 * Decides how severe each missing permission is.
 *
 * If the credentials allow locks but not elections, or the reverse, the missing permission is only a warning. A human
 * user who may list Leases needs no permissions for locks or elections. An application needs no permissions for the
 * CLI's inspection commands, such as `list`.
 *
 * @param isPod - whether the credentials belong to a Pod, that is, to an application
 */
export function judgePermissions(allowed: Allowed, namespace: string, isPod = true): Finding[] {
  const mayList = allowed(leases(), 'list') === true;
  const isUsable = USE_CASES.some(
    (use) => use.level === 'bad' && missingOf(use, allowed).length === 0,
  );
  return USE_CASES.map((use) => {
    const { level } = use;
    const isOptional = level === 'bad' ? !isPod && mayList : isPod;
    const missing = isOptional ? 'info' : level === 'bad' && isUsable ? 'warning' : level;
    return judgeUse({ ...use, level: missing }, allowed, namespace);
  });
}

function judgeUse(use: UseCase, allowed: Allowed, namespace: string): Finding {
  const missing = missingOf(use, allowed);
  const base = { check: 'permission', data: { use: use.name, missing } };
  if (missing.length > 0) {
    return {
      ...base,
      level: use.level,
      message: `${use.name}: not permitted to ${missing.join(', ')}`,
      remedy: `add to a Role in namespace ${namespace}: ${use.rules.map(ruleText).join(', ')}`,
    };
  }
  const isKnown = use.rules.every((rule) =>
    rule.verbs.every((verb) => allowed(rule, verb) !== undefined),
  );
  return isKnown
    ? { ...base, level: 'good', message: `${use.name}: permitted` }
    : {
        ...base,
        level: 'info',
        message: `${use.name}: the API server did not report whether you have the permissions`,
      };
}

function missingOf({ rules }: UseCase, allowed: Allowed): string[] {
  return rules.flatMap((rule) =>
    rule.verbs
      .filter((verb) => allowed(rule, verb) === false)
      .map((verb) => `${verb} ${rule.resource}`),
  );
}

function keyOf({ group, resource }: Rule, verb: string): string {
  return `${group}/${resource}/${verb}`;
}

async function review(
  { transport, namespace }: Cluster,
  key: string,
): Promise<boolean | undefined> {
  const [group = '', resource = '', verb = ''] = key.split('/');
  const outcome = await reviewAccess(transport, { namespace, group, resource, verb });
  return outcome.kind === 'done' ? outcome.body : undefined;
}
