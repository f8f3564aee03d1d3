/** What the checks of `doctor` work on. Whatever several checks need is read once, when the first one asks for it. */
import type { ClusterFlags } from '../../../cli-runtime/connection-options.ts';
import { readElectionPods, type ElectionPods } from '../../../inspect/election-pods.ts';
import { readBlockedRetries, type JobLockProblem } from '../../../inspect/job-lock-problems.ts';
import { listSnapshot } from '../../../inspect/list.ts';
import { blockingSessions } from '../../../inspect/observe-lock.ts';
import { readRestarts, type Restarts } from '../../../inspect/restarts.ts';
import type { Snapshot } from '../../../inspect/snapshot.ts';
import type { Cluster } from '../../../kube/cluster.ts';
import { pause } from '../../../util/clock.ts';
import { checkGuard } from './check-guard.ts';
import { checkReads } from './check-latency.ts';
import { checkOperator, type OperatorFinding } from './check-operator.ts';
import type { PodEvidence } from './check-pod-locks.ts';
import { probeServer, type VersionProbe } from './check-server.ts';
import type { Finding } from './finding.ts';
import { readPodEvidence } from './pod-evidence.ts';

/** The maximum number of Pods to read when checking whether holders have exited. */
const MAX_PODS = 20;
/** The operator releases the lock of a Pod that has ended within this time. */
const RELEASE_MS = 2_000;

export interface DoctorFlags extends ClusterFlags {
  readonly ttl: string;
  readonly write?: true;
  readonly verbose?: true;
  readonly allNamespaces?: true;
  readonly output?: 'json';
}

interface Leases {
  readonly snapshot: Snapshot;
  readonly evidence: PodEvidence;
}

export interface DoctorContext {
  readonly cluster: Cluster;
  readonly flags: DoctorFlags;
  /** In milliseconds. */
  readonly ttl: number;
  /** The namespace to check. Undefined for all namespaces. */
  readonly scope: string | undefined;
  readonly probe: () => Promise<VersionProbe | Finding>;
  readonly leases: () => Promise<Leases>;
  readonly reads: () => ReturnType<typeof checkReads>;
  readonly guard: () => Promise<Finding>;
  readonly operator: () => Promise<OperatorFinding>;
}

export interface NamespaceContext extends Leases, Pick<DoctorContext, 'cluster' | 'flags'> {
  readonly namespace: string;
  readonly operator: OperatorFinding;
  readonly blockedRetries: readonly JobLockProblem[];
  readonly restarts: Restarts;
  readonly electionPods: ElectionPods;
}

export function doctorContext(cluster: Cluster, flags: DoctorFlags, ttl: number): DoctorContext {
  const scope = flags.allNamespaces ? undefined : cluster.namespace;
  return {
    cluster,
    flags,
    ttl,
    scope,
    probe: memoized(() => probeServer(cluster)),
    leases: memoized(() => readLeases(cluster, scope)),
    reads: memoized(() => checkReads(cluster, ttl)),
    guard: memoized(() => checkGuard(cluster, scope === undefined)),
    operator: memoized(() => checkOperator(cluster)),
  };
}

/** @param snapshot - of this namespace only */
export async function namespaceContext(
  { cluster, flags, leases, operator }: DoctorContext,
  namespace: string,
  snapshot: Snapshot,
): Promise<NamespaceContext> {
  const { transport } = cluster;
  return {
    cluster,
    flags,
    namespace,
    snapshot,
    evidence: (await leases()).evidence,
    operator: await operator(),
    blockedRetries: await readBlockedRetries(transport, snapshot.podLocks.locks, snapshot.at),
    electionPods: await readElectionPods(transport, snapshot),
    restarts: await readRestarts(transport, blockingSessions(snapshot).slice(0, MAX_PODS)),
  };
}

async function readLeases(
  { transport, clock }: Cluster,
  namespace: string | undefined,
): Promise<Leases> {
  const list = async (): Promise<Snapshot> =>
    (await listSnapshot(transport, clock, { namespace })).snapshot;
  const snapshot = await list();
  const evidence = await readPodEvidence(transport, snapshot);
  if (evidence.suspected.size === 0) return { snapshot, evidence };
  // Read again, because the lock of a Pod may have been handed over just now.
  await pause(clock, RELEASE_MS);
  return { snapshot: await list(), evidence };
}

function memoized<T>(read: () => Promise<T>): () => Promise<T> {
  let result: Promise<T> | undefined;
  return () => (result ??= read());
}
