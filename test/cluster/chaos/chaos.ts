import { writeFileSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ClusterAccess } from '../../../harness/cluster/access.ts';
import { freePort } from '../../../harness/process/ports.ts';
import { startCluster, type Cluster } from '../../../harness/cluster/server.ts';
import { judge } from './checker.ts';
import { recoveryLimit, type Violation } from './evidence.ts';
import {
  planOnLeases,
  planOnLockServers,
  withMemberFaults,
  type FaultPlan,
} from './fault-plans.ts';
import { FaultScheduler } from './faults.ts';
import { figuresOf, type Figures } from './figures.ts';
import { monotonic, sidecarOf } from './history.ts';
import { LockServers } from './lock-servers.ts';
import { probeApiServers } from './api-probe.ts';
import { SeededRandom } from '../../../harness/util/seeded-random.ts';
import { RecoveryWatch } from './recovery.ts';
import { StallWatch } from './stalls.ts';
import { renderViolation, timeline } from './timeline.ts';
import { endWorkers, WorkerSlot, type WorkerTraits, type Workload } from './workers.ts';

export interface ChaosOptions {
  /** Where the locks are: in Leases, or in the memory of lock servers. */
  readonly locks: 'leases' | 'servers';
  readonly milliseconds: number;
  readonly seed: number;
  readonly workers: number;
  /** The TTL of the lock servers, in seconds. */
  readonly ttl: number;
  /** With three members, etcd also loses its leader and its quorum. Default: 1. */
  readonly etcdMembers?: 1 | 3;
  /** If set, only faults whose kind begins with one of these prefixes are injected. */
  readonly only?: readonly string[] | undefined;
  /** If set, the workers' history files are written to this directory and kept after the run. */
  readonly keep?: string | undefined;
}

export interface ChaosResult {
  readonly locks: ChaosOptions['locks'];
  readonly etcdMembers: number;
  readonly figures: Figures;
  /** The number of storms and single faults, and after how many of them every contended lock was granted again. */
  readonly recoveries: { readonly expected: number; readonly confirmed: number };
  readonly violations: readonly Violation[];
  /** The first few violations, each with a timeline of the surrounding events. */
  readonly timelines: readonly string[];
  /** The timeline around the longest period in which a requested lock had no holder. */
  readonly longestGap: readonly string[];
  readonly workers: readonly WorkerTraits[];
  /** The ports of the API servers. */
  readonly ports: readonly number[];
  /** Every lock must be granted again within this many milliseconds after the last fault has ended. */
  readonly limit: number;
}

/** The settings that differ between locks in Leases and locks on lock servers. */
interface Scenario {
  /** A direct connection to each API server. */
  readonly servers: readonly ClusterAccess[];
  readonly lockServers?: LockServers;
  /** The session TTLs in seconds, assigned to the workers round-robin. */
  readonly ttls: readonly number[];
  /** Milliseconds after which the locks of an unresponsive worker are granted to others. */
  readonly silence: number;
  readonly plan: FaultPlan;
}

const SERVICE = 'chaos';
/**
 * Every sixth worker uses a sidecar. The count starts at the third worker, so that even a run with few workers includes
 * a sidecar.
 */
const SIDECAR_EVERY = 6;
const FIRST_SIDECAR = 2;
const REPLICAS = 3;
/** The clients' TTL as a multiple of the servers' TTL. Must match `src/lock-server/server/serve.ts`. */
const CLIENT_TTL_FACTOR = 3;
const MAX_TIMELINES = 5;
const DAY_MS = 86_400_000;
/**
 * Each worker's clock runs up to 5 % fast or slow, so two clocks differ by at most about 10 %. The protocol tolerates
 * less than 20 %.
 */
const MAX_DRIFT = 0.05;

/**
 * Performs one chaos run. Starts a cluster and the worker processes, and injects faults while the workers use locks.
 * Then checks the workers' recorded histories for violations.
 */
export async function runChaos(options: ChaosOptions): Promise<ChaosResult> {
  await using stack = new AsyncDisposableStack();
  const { locks, seed, keep, etcdMembers = 1 } = options;
  const directory = keep ?? (await mkdtemp(join(tmpdir(), 'leasehold-chaos-')));
  let isKept = keep !== undefined;
  stack.defer(async () => {
    if (!isKept) await rm(directory, { recursive: true, force: true });
  });
  const cluster = stack.use(await startCluster({ etcdMembers }));
  const namespace = await cluster.createNamespace();
  const { servers, lockServers, ttls, silence, plan } =
    locks === 'leases'
      ? await inLeases(cluster)
      : await onLockServers(cluster, namespace, directory, options.ttl);
  if (lockServers) stack.use(lockServers);
  const random = new SeededRandom(seed);
  const watch = new StallWatch();
  stack.defer(() => watch.stop());
  await probeApiServers(servers, watch);
  const recovery = new RecoveryWatch(watch.stalls, recoveryLimit(silence));
  const workload: Workload = {
    namespace,
    directory,
    seed,
    watch,
    onGrant: (lock, at) => {
      recovery.granted(lock, at);
    },
    lockServers: lockServers && {
      name: SERVICE,
      ports: lockServers.slots.map(({ port }) => port),
    },
  };
  const ports = servers.map(({ url }) => Number(new URL(url).port));
  const workers: WorkerSlot[] = [];
  const sidecars: WorkerSlot[] = [];
  for (let index = 0; index < options.workers; index += 1) {
    const usesSidecar = locks === 'leases' && index % SIDECAR_EVERY === FIRST_SIDECAR;
    const sidecar = usesSidecar ? await freePort() : undefined;
    const traits = { ...traitsOf(index, ttls, ports, random), sidecar };
    const worker = await WorkerSlot.create(traits, cluster, workload);
    stack.defer(() => worker.close());
    workers.push(worker);
    if (!usesSidecar) continue;
    const own = { ...traits, name: sidecarOf(traits.name), supervised: false };
    const serving = await WorkerSlot.create(own, cluster, workload, worker);
    stack.defer(() => serving.close());
    sidecars.push(serving);
  }
  const all = [...workers, ...sidecars];
  const scheduler = new FaultScheduler(
    { cluster, workers: all, random, recovery, lockServers },
    etcdMembers === 1 ? plan : withMemberFaults(plan),
    options.only,
  );
  for (const worker of all) worker.start();
  // Inject no faults until all workers have started. Starting a dozen processes already overloads a small machine for a
  // while.
  await Promise.all(all.map((worker) => worker.started()));
  await scheduler.run(options.milliseconds);
  const endedAt = monotonic();
  const crashes = [
    ...(await endWorkers(workers, watch)),
    ...(await endWorkers(sidecars, watch)),
    ...(lockServers?.crashes ?? []),
  ];
  watch.stop();
  const slots = all.map((worker) => worker.processes());
  const evidence = {
    ttl: silence,
    storms: scheduler.storms,
    endedAt,
    faults: [...scheduler.faults, ...watch.stalls].toSorted((a, b) => a.at - b.at),
  };
  writeFileSync(join(directory, 'faults.json'), JSON.stringify(evidence.faults, undefined, 1));
  const { checker, violations: found } = await judge(evidence, slots);
  const violations = [
    ...crashes.map((message): Violation => ({ rule: 'error', message })),
    ...found,
  ];
  if (violations.length > 0) {
    // The seed repeats the faults but not the timing, so the histories may be the only evidence.
    isKept = true;
    process.stderr.write(`the histories are kept in ${directory}\n`);
  }
  const timelines: string[] = [];
  for (const violation of violations.slice(0, MAX_TIMELINES)) {
    timelines.push(await renderViolation(violation, evidence, slots));
  }
  const figures = figuresOf(checker);
  const { longestGap: longest } = figures;
  return {
    locks,
    etcdMembers,
    figures,
    recoveries: { expected: scheduler.storms.length, confirmed: recovery.confirmed },
    violations,
    timelines,
    ports,
    limit: recoveryLimit(silence),
    longestGap: longest ? await timeline(evidence, slots, longest.lock, longest.at) : [],
    workers: workers.map(({ traits }) => traits),
  };
}

/** Sets up a run with locks in Leases, and adds a second API server on the same etcd. */
async function inLeases(cluster: Cluster): Promise<Scenario> {
  const { port } = await cluster.addApiServer();
  const url = `https://127.0.0.1:${port}`;
  const ttls = [2, 2, 3, 3];
  const silence = Math.max(...ttls) * 1_000;
  return {
    servers: [cluster, new ClusterAccess({ ...cluster.connection, url })],
    ttls,
    silence,
    plan: planOnLeases(recoveryLimit(silence)),
  };
}

async function onLockServers(
  cluster: Cluster,
  namespace: string,
  directory: string,
  ttl: number,
): Promise<Scenario> {
  const options = { service: SERVICE, namespace, directory, ttl, replicas: REPLICAS };
  const silence = ttl * CLIENT_TTL_FACTOR * 1_000;
  return {
    servers: [cluster],
    lockServers: await LockServers.start(cluster, options),
    // The workers' session TTL is three times the lock servers' TTL, the same ratio as with the default settings.
    ttls: [3 * ttl],
    silence,
    plan: planOnLockServers(ttl * 1_000, silence),
  };
}

/**
 * Returns the settings of the worker with this index. Every second worker runs under `leasehold run`. Every worker
 * except the first has a simulated clock error. With two API servers, the workers form three equal groups: one uses the
 * first server, one uses the second server, and one uses both.
 */
function traitsOf(
  index: number,
  ttls: readonly number[],
  ports: readonly number[],
  random: SeededRandom,
): WorkerTraits {
  const isTrue = index === 0;
  const usesOne = ports.filter((_, server) => server === index % 3);
  return {
    name: `w${index}`,
    ttl: ttls[index % ttls.length] ?? 2,
    supervised: index % 2 === 1,
    clock: {
      rate: isTrue ? 1 : 1 + random.between(-MAX_DRIFT, MAX_DRIFT),
      offset: isTrue ? 0 : Math.round(random.between(-DAY_MS, DAY_MS)),
    },
    servers: usesOne.length === 0 ? ports : usesOne,
  };
}
