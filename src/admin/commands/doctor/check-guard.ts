import type { Cluster } from '../../../kube/cluster.ts';
import { collect } from '../../../kube/informer/collection.ts';
import { isMissing, type Outcome } from '../../../kube/outcome.ts';
import { errorOf, isTemporary } from '../../../kube/status-error.ts';
import { cmd } from '../../../cli-runtime/output/command-line.ts';
import { objectAt, text } from '../../../util/lenient-json.ts';
import { listed } from '../../../util/text.ts';
import type { Finding } from './finding.ts';

const GROUP = '/apis/admissionregistration.k8s.io/v1';
const NOT_FOUND = 404;
const LABEL = 'leasehold.dev/guard';
/**
 * The admission policies and bindings in `deploy/guard`. Together they are the guard, which rejects writes that would
 * steal a lock.
 */
const GUARD_OBJECTS = [
  'validatingadmissionpolicies/leasehold-guard',
  'validatingadmissionpolicies/leasehold-guard-locks',
  'validatingadmissionpolicies/leasehold-guard-settle',
  'validatingadmissionpolicybindings/leasehold-guard-namespace',
  'validatingadmissionpolicybindings/leasehold-guard-locks',
  'validatingadmissionpolicybindings/leasehold-guard-settle',
];
/**
 * The mutating admission policy and its binding, which exist only in `deploy/guard-1.36`. This policy sets a label on
 * Leases. A validating binding of that variant then selects Leases by the label.
 */
const MARKING_OBJECTS = [
  'mutatingadmissionpolicies/leasehold-guard-mark',
  'mutatingadmissionpolicybindings/leasehold-guard-mark',
];
const MARK_LABEL = 'leasehold.dev/settles';
/** Control plane namespaces. The guard's admission policies never apply to them. */
const NEVER_GUARDED = ['kube-system', 'kube-node-lease', 'kube-public'];
const MAX_NAMED = 5;

function installRemedy(): string {
  return `install the chart with guard.enabled=true (docs/operations/guard.md), or: ${cmd`kubectl apply -f deploy/guard-cache -f deploy/guard`}`;
}

export interface GuardState {
  /** The guard's objects that are not installed. Undefined if the policies cannot be read. */
  readonly missing: readonly string[] | undefined;
  /** The value of the namespace's guard label: '' if it is not set, undefined if the namespace cannot be read. */
  readonly label: string | undefined;
}

/**
 * Checks whether the guard (leasehold's admission policies) is installed and protects this namespace. Sends up to nine
 * GETs.
 *
 * @param isAllNamespaces - whether to list the namespaces that rely on the guard, if it is not installed
 */
export async function checkGuard(cluster: Cluster, isAllNamespaces = false): Promise<Finding> {
  const { transport, namespace } = cluster;
  const ofNamespace = transport.request<{ metadata?: { labels?: Record<string, string> } }>({
    method: 'GET',
    path: `/api/v1/namespaces/${namespace}`,
  });
  const find = (objects: readonly string[]): Promise<Outcome<unknown>[]> =>
    Promise.all(
      objects.map((object) => transport.request({ method: 'GET', path: `${GROUP}/${object}` })),
    );
  const outcomes = await find(GUARD_OBJECTS);
  const isMarking = outcomes.some((one) => one.kind === 'done' && selectsMark(one.body));
  const objects = isMarking ? [...GUARD_OBJECTS, ...MARKING_OBJECTS] : GUARD_OBJECTS;
  if (isMarking) outcomes.push(...(await find(MARKING_OBJECTS)));
  const isKnown = outcomes.every((outcome) => outcome.kind === 'done' || isMissing(outcome));
  const missing = objects.filter((_, index) => outcomes[index]?.kind !== 'done');
  const read = await ofNamespace;
  if (isAllNamespaces && isKnown && missing.length === GUARD_OBJECTS.length) {
    const unguarded = await findUnguarded(cluster);
    if (unguarded) return unguarded;
  }
  const finding = judgeGuard(
    {
      missing: isKnown ? missing : undefined,
      label: read.kind === 'done' ? (read.body.metadata?.labels?.[LABEL] ?? '') : undefined,
    },
    namespace,
  );
  // An administrator cannot help with an outage. A server without admission policies sends a 404 without a `Status`.
  const failure = [...outcomes, read]
    .filter((outcome) => outcome.kind !== 'done')
    .find((outcome) => isTemporary(outcome) && outcome.status !== NOT_FOUND);
  if (!failure) return finding;
  const { message } = errorOf(failure, 'check the guard (admission policies for Leases)');
  return {
    ...finding,
    level: 'warning',
    message,
    remedy: 'run it again once the API server responds',
  };
}

/** Reports the namespaces that are labelled to enforce the missing guard, if there are any. */
async function findUnguarded({ transport }: Cluster): Promise<Finding | undefined> {
  const collection = { path: '/api/v1/namespaces', selector: `${LABEL}=enforced` };
  const outcome = await collect(transport, collection, (one) =>
    text(objectAt(one, 'metadata').name),
  );
  if (outcome.kind !== 'done') {
    const { message } = errorOf(outcome, 'list the namespaces that enforce the guard');
    return {
      check: 'guard',
      level: isTemporary(outcome) ? 'warning' : 'info',
      message: `the guard: not installed; ${message}`,
      remedy: `no namespace should have its label: ${cmd`kubectl get namespaces -l ${collection.selector}`}`,
      data: { installed: false, enforced: null },
    };
  }
  return outcome.body.items.length === 0 ? undefined : unguardedFinding(outcome.body.items);
}

function unguardedFinding(namespaces: readonly string[]): Finding {
  const names = listed(namespaces, MAX_NAMED);
  const subject = namespaces.length === 1 ? `namespace ${names} has` : `namespaces ${names} have`;
  return {
    check: 'guard',
    level: 'warning',
    message: `the guard: ${subject} the label ${LABEL}=enforced, but the guard's admission policies are not installed, so no write is rejected`,
    remedy: installRemedy(),
    data: { installed: false, enforced: true, namespaces },
  };
}

function selectsMark(body: unknown): boolean {
  const { spec } = body as {
    spec?: { matchResources?: { objectSelector?: { matchExpressions?: { key: string }[] } } };
  };
  const expressions = spec?.matchResources?.objectSelector?.matchExpressions ?? [];
  return expressions.some(({ key }) => key === MARK_LABEL);
}

export function judgeGuard({ missing, label }: GuardState, namespace: string): Finding {
  const enforced = label === undefined ? undefined : label === 'enforced';
  const installed = missing === undefined ? null : missing.length === 0;
  const base = { check: 'guard', data: { installed, enforced: enforced ?? null } };
  if (missing === undefined) {
    const labelled = enforced === true ? `; namespace ${namespace} is labelled to enforce it` : '';
    const message = `cannot check whether the guard (admission policies for Leases) is installed${labelled}`;
    const remedy = `ask an administrator: ${cmd`kubectl get validatingadmissionpolicies`}`;
    return { ...base, level: 'info', message, remedy };
  }
  if (missing.length === GUARD_OBJECTS.length) {
    if (enforced === true) return unguardedFinding([namespace]);
    const message =
      'the guard: not installed. It is an optional set of admission policies that reject writes that steal locks';
    return { ...base, level: 'info', message, remedy: installRemedy() };
  }
  if (missing.length > 0) {
    const message = `the guard's admission policies are incomplete: ${missing.join(', ')} missing`;
    return { ...base, level: 'warning', message, remedy: installRemedy() };
  }
  if (NEVER_GUARDED.includes(namespace)) {
    const message = `the guard: installed; namespace ${namespace} is never guarded, because its Leases belong to the control plane`;
    return { ...base, level: 'info', message };
  }
  if (enforced === true) {
    return {
      ...base,
      level: 'good',
      message: `the guard (admission policies for Leases) is enforced in namespace ${namespace}`,
    };
  }
  if (label === 'warn') {
    const message = `the guard only warns in namespace ${namespace}: its admission policies reject no writes there`;
    const remedy = `when clients get no more warnings, enforce the policies: ${cmd`kubectl label --overwrite namespace ${namespace} ${LABEL}=enforced`}`;
    return { ...base, level: 'info', message, remedy };
  }
  if (enforced === false) {
    const message = `the guard (admission policies for Leases) is installed, but not enabled for namespace ${namespace}: the namespace lacks the label ${LABEL}=enforced, so only Leases that have this label themselves are checked`;
    const remedy = `to enable the guard, start in warn mode, which shows the writes that it would reject (for example, from client-go leader election): ${cmd`kubectl label namespace ${namespace} ${LABEL}=warn`}`;
    return { ...base, level: 'info', message, remedy };
  }
  const message = `the guard: installed; cannot check whether its admission policies apply to namespace ${namespace}`;
  const remedy = `ask an administrator: ${cmd`kubectl get namespace ${namespace} --show-labels`}`;
  return { ...base, level: 'info', message, remedy };
}
