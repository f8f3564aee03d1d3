import { buildText, parseBuild } from '../../../client/build-info.ts';
import {
  parseOperatorStatus,
  watches,
  type OperatorScope,
} from '../../../diagnosis/operator-status.ts';
import type { Cluster } from '../../../kube/cluster.ts';
import { publishedIn } from '../../../protocol/election-lease.ts';
import { LEASE_API_VERSION, type Lease } from '../../../protocol/lease.ts';
import { renewedAtServer } from '../../../protocol/session-lease.ts';
import { isMissing, type Failure, type Outcome } from '../../../kube/outcome.ts';
import { errorOf } from '../../../kube/status-error.ts';
import { lacksPermission } from '../../../kube/rejection.ts';
import { cmd, helmCmd } from '../../../cli-runtime/output/command-line.ts';
import type { Finding } from './finding.ts';
import { OPERATOR_SELECTOR, readCacheProblem, readMemoryProblem } from './operator-health.ts';

const ELECTION = 'leasehold-operator';
/** The namespace in which `docs/operations/install.md` installs the operator. */
export const USUAL_NAMESPACE = 'leasehold';
const GROUP = `/apis/${LEASE_API_VERSION}`;
/**
 * The tolerance when comparing a renewal time with the API server's clock. Both times are truncated to whole seconds.
 */
const RESOLUTION_MS = 1_000;

/** The operators' election Leases that the user can read. */
export interface OperatorElections {
  readonly leases: readonly Lease[];
  /** The namespaces that were searched. Undefined if all namespaces were searched. */
  readonly namespaces: readonly string[] | undefined;
  /** The API server's time, in milliseconds since the epoch. */
  readonly at: number;
}

export type OperatorFinding = Finding & {
  readonly data?: {
    /** One entry for each election. Only a live leader's settings are known. */
    readonly operators?: readonly (OperatorScope & { readonly namespace: string })[];
    /** Whether all namespaces were searched for elections. */
    readonly allNamespaces?: boolean;
  };
};

/**
 * Checks whether an operator runs, by searching all namespaces for the operator's election Lease. If that list is
 * forbidden, searches only the current namespace and the namespace `leasehold`.
 */
export async function checkOperator(cluster: Cluster): Promise<OperatorFinding> {
  const found = await findElections(cluster);
  if (found === undefined) return unknownFinding();
  if ('kind' in found) return failedFinding(found);
  const finding = judgeOperator(found, cluster.namespace);
  const { namespace, running } = finding.data ?? {};
  const election = found.leases.find(({ metadata }) => metadata.namespace === namespace);
  if (!election) return finding;
  const problem = await (running ? readCacheProblem : readMemoryProblem)(
    cluster.transport,
    election,
  );
  if (!problem) return finding;
  const { cause, remedy } = problem;
  const message = `the operator in namespace ${election.metadata.namespace ?? ''} ${running ? 'runs, but' : 'is not running, and'} ${cause}`;
  return { ...finding, level: 'warning', message, remedy, data: { ...finding.data, cause } };
}

export function judgeOperator(
  { leases, namespaces, at }: OperatorElections,
  namespace: string,
): OperatorFinding {
  const running = leases.find((lease) => hasLiveLeader(lease, at));
  const found = running ?? leases[0];
  if (!found && namespaces !== undefined) return unknownFinding(namespaces);
  const where = found?.metadata.namespace ?? null;
  const statusOf = (lease: Lease | undefined) =>
    parseOperatorStatus(lease && hasLiveLeader(lease, at) ? publishedIn(lease).value : undefined);
  const status = statusOf(running);
  const build = parseBuild(status.build);
  const data = {
    installed: found !== undefined,
    running: running !== undefined,
    namespace: where,
    version: build?.version ?? null,
    commit: build?.commit ?? null,
    operators: leases.map((lease) => ({
      namespace: lease.metadata.namespace ?? '',
      ...statusOf(lease).scope,
    })),
    allNamespaces: namespaces === undefined,
  };
  const base = { check: 'operator', data };
  if (running) {
    const elsewhere = scopeText(status.scope, where === namespace, namespace);
    const version = build ? `with version ${buildText(build)}` : 'and does not report its version';
    const message = `the operator runs in namespace ${where ?? ''}: ${running.spec?.holderIdentity ?? ''} leads, ${version}${elsewhere}`;
    return { ...base, level: 'good', message };
  }
  if (found) {
    const of = where ?? '';
    const message = `the operator in namespace ${of} is not running: ${lastSeen(found, at)}. The locks of crashed containers are freed only after their ttl`;
    const remedy = `see why: ${cmd`kubectl get pods -n ${of} -l ${OPERATOR_SELECTOR}`}; if it was removed permanently: ${cmd`kubectl delete lease ${ELECTION} -n ${of}`}`;
    return { ...base, level: 'warning', message, remedy };
  }
  const message = `the operator: not found, as no namespace has the Lease ${ELECTION}. It is optional: with it the locks of a crashed container are free within seconds`;
  return { ...base, level: 'info', message, remedy: installRemedy() };
}

function scopeText(scope: OperatorScope, isAtHome: boolean, namespace: string): string {
  const isWatched = watches(scope, namespace);
  if (isWatched === false) return `; it does not watch ${namespace}`;
  if (isAtHome) return '';
  return `; it also watches ${namespace}${isWatched ? '' : ', unless its --namespace excludes it'}`;
}

function installRemedy(): string {
  const command = helmCmd`helm install leasehold charts/leasehold -n ${USUAL_NAMESPACE} --create-namespace --set image.repository=...`;
  return `install the chart (docs/operations/install.md)${command === undefined ? '' : `: ${command}`}`;
}

async function findElections({
  transport,
  clock,
  namespace,
}: Cluster): Promise<OperatorElections | Failure | undefined> {
  const everywhere = await transport.request<{ items?: readonly Lease[] }>({
    method: 'GET',
    path: `${GROUP}/leases`,
    query: { fieldSelector: `metadata.name=${ELECTION}` },
  });
  if (everywhere.kind === 'done') {
    const { body, serverTime } = everywhere;
    return { leases: body.items ?? [], namespaces: undefined, at: serverTime ?? clock.wall() };
  }
  const namespaces = [...new Set([namespace, USUAL_NAMESPACE])];
  const outcomes: readonly Outcome<Lease>[] = await Promise.all(
    namespaces.map((name) =>
      transport.request<Lease>({
        method: 'GET',
        path: `${GROUP}/namespaces/${name}/leases/${ELECTION}`,
      }),
    ),
  );
  const seen = namespaces.filter((_, index) => {
    const outcome = outcomes[index];
    return outcome !== undefined && (outcome.kind === 'done' || isMissing(outcome));
  });
  const responses = outcomes.filter((outcome) => outcome.kind === 'done');
  if (responses.length === 0 && !lacksPermission(everywhere)) return everywhere;
  if (seen.length === 0) return undefined;
  const at = responses[0]?.serverTime ?? clock.wall();
  return { leases: responses.map(({ body }) => body), namespaces: seen, at };
}

function hasLiveLeader(lease: Lease, at: number): boolean {
  const renewed = renewedAt(lease);
  const duration = (lease.spec?.leaseDurationSeconds ?? 0) * 1_000;
  return (
    Boolean(lease.spec?.holderIdentity) &&
    renewed !== undefined &&
    at - renewed <= duration + RESOLUTION_MS
  );
}

function lastSeen(lease: Lease, at: number): string {
  const holder = lease.spec?.holderIdentity;
  if (!holder) return 'it has no leader';
  const renewed = renewedAt(lease);
  if (renewed === undefined) return `its leader ${holder} has never renewed`;
  return `its leader ${holder} last renewed ${Math.round((at - renewed) / 1_000)}s ago`;
}

function renewedAt(lease: Lease): number | undefined {
  const written = Date.parse(lease.spec?.renewTime ?? '');
  return renewedAtServer(lease) ?? (Number.isNaN(written) ? undefined : written);
}

function failedFinding(failure: Failure): Finding {
  return {
    ...unknownFinding(),
    level: 'warning',
    message: errorOf(failure, 'check whether the operator is running').message,
    remedy: 'run it again once the API server responds',
  };
}

/**
 * Builds the finding "unknown whether an operator runs", for a user who lacks the permissions to check.
 *
 * @param namespaces - the namespaces that could be read and have no operator
 */
function unknownFinding(namespaces?: readonly string[]): Finding {
  const without =
    namespaces === undefined ? '' : `; it is not in namespace ${namespaces.join(' or ')}`;
  return {
    check: 'operator',
    level: 'info',
    message: `cannot check whether the operator is running, because you are not permitted to list Leases in all namespaces${without}`,
    remedy: `ask an administrator: ${cmd`kubectl get leases -A --field-selector metadata.name=${ELECTION}`}`,
    data: { installed: null, running: null, namespace: null, version: null, commit: null },
  };
}
