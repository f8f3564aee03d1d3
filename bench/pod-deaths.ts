import { installOperator } from '../harness/pods/operator.ts';
import type { Line } from '../harness/pods/pod-logs.ts';
import type { World } from '../harness/pods/world.ts';
import {
  alone,
  clientGo,
  peer,
  supervised,
  ttlMilliseconds,
  type Contender,
  type Server,
} from './contender.ts';
import { hostProcess } from './proc.ts';
import { KubeletReports } from './kubelet-reports.ts';
import { peerDeath } from './peers/death.ts';
import type { PeerServer } from '../harness/databases/peer-server.ts';
import type { Figure } from './report.ts';
import { median, quantile } from '../harness/util/statistics.ts';
import { Succession, type Failover } from './succession.ts';

/**
 * Kills a holder that runs under `leasehold run`, and measures the failover. For comparison, each round also kills two
 * holders of a PostgreSQL advisory lock: one on the host and one in a Pod.
 *
 * @param host - the address at which Pods reach this machine
 */
export async function supervisedDeaths(
  world: World,
  postgres: PeerServer,
  host: string,
  deaths: number,
): Promise<Figure[]> {
  if (deaths === 0) return [];
  const kinds = [peer(world, 'postgres', { host, port: postgres.port }), supervised(world)];
  const processes: number[] = [];
  const inPods: number[] = [];
  const ours: number[] = [];
  for (let death = 0; death < deaths; death += 1) {
    const name = `death-${String(death)}`;
    processes.push(await peerDeath(postgres, 'postgres-worker.ts', name));
    const [theirs, own] = await withPods(world, kinds, name, (all) =>
      failOverSequentially(world, all),
    );
    inPods.push(failoverMs(theirs));
    ours.push(failoverMs(own));
  }
  const ratios = (
    peers: readonly number[],
    name: string,
    who: string,
    maxMedianRatio: number,
  ): Figure[] => [
    {
      name: `${name}MedianRatio`,
      value: median(ours) / median(peers),
      atMost: maxMedianRatio,
      meaning: `processMs over ${who}`,
    },
    {
      name: `${name}P99Ratio`,
      value: quantile(ours, 0.99) / quantile(peers, 0.99),
      atMost: 10,
      meaning: 'the same ratio at p99',
    },
  ];
  return [
    { name: 'postgresMs', value: median(processes), meaning: `processes, ${spread(processes)}` },
    { name: 'postgresPodMs', value: median(inPods), meaning: `in Pods, ${spread(inPods)}` },
    {
      name: 'processMs',
      value: median(ours),
      meaning: `leasehold, a process under leasehold run in its Pod, ${spread(ours)}`,
    },
    ...ratios(processes, 'host', 'postgresMs', 4),
    ...ratios(inPods, 'pod', 'postgresPodMs', 3),
  ];
}

/** Measures the failovers in which nothing reports the holder's death, so the waiters must wait for the TTL. */
export async function slowDeaths(world: World, redis: Server, deaths: number): Promise<Figure[]> {
  if (deaths === 0) return [];
  const kinds = [alone(world), await clientGo(world), peer(world, 'redlock', redis)];
  const rounds: Failover[][] = [];
  for (let death = 0; death < deaths; death += 1) {
    const kill = (all: readonly Succession[]): Promise<Failover[]> =>
      Promise.all(all.map((one) => one.next((holder) => killHolder(world, holder))));
    rounds.push(await withPods(world, kinds, `slow-${String(death)}`, kill));
  }
  const figure = (name: string, kind: number, who: string): Figure => {
    const times = rounds.map((round) => failoverMs(round[kind]));
    return { name, value: median(times), meaning: `${who}, ${each(times)}` };
  };
  const ttl = `ttl ${String(ttlMilliseconds)}`;
  return [
    figure('aloneMs', 0, `leasehold without supervisor and operator, ${ttl}`),
    figure('clientGoMs', 1, `client-go, ${ttl}`),
    figure('redlockMs', 2, `redlock, extended every third of its ${ttl}`),
  ];
}

/**
 * Kills a container that has no supervisor, and measures how fast the operator releases the container's lock. Repeats
 * the measurement with the Lease of a client-go leader.
 */
export async function reclaimedDeaths(world: World, deaths: number): Promise<Figure[]> {
  if (deaths === 0) return [];
  const kinds = [alone(world), await clientGo(world)];
  await installOperator(world);
  const kubelet = await KubeletReports.of(world);
  const ours: Reclaim[] = [];
  const theirs: Reclaim[] = [];
  for (let death = 0; death < deaths; death += 1) {
    await withPods(world, kinds, `end-${String(death)}`, async ([own, other]) => {
      if (!own || !other) throw new Error('two kinds are needed');
      // Measure client-go first, so that leasehold's sessions can age. The operator only revokes sessions that started
      // a few seconds before the container exited.
      await optIn(world, other.lock);
      theirs.push(await reclaim(world, kubelet, other));
      ours.push(await reclaim(world, kubelet, own));
    });
  }
  kubelet.stop();
  return [
    ...figuresOf('container', 'leasehold', ours),
    ...figuresOf('clientGoReclaim', 'client-go', theirs),
  ];
}

interface Reclaim extends Failover {
  /** The time at which the Pod watch showed that the container had exited. */
  readonly reportedAt: number;
}

async function reclaim(world: World, kubelet: KubeletReports, one: Succession): Promise<Reclaim> {
  const { pod } = await one.holder();
  await world.untilSessionsAreOld(pod);
  const report = kubelet.ofDeath(pod);
  const passing = await one.next((holder) => killHolder(world, holder));
  return { ...passing, reportedAt: await report.at };
}

function figuresOf(name: string, who: string, deaths: readonly Reclaim[]): Figure[] {
  const all = deaths.map(failoverMs);
  const kubelet = deaths.map(({ killedAt, reportedAt }) => reportedAt - killedAt);
  const rest = deaths.map(({ reportedAt, grantedAt }) => grantedAt - reportedAt);
  const again = deaths.filter(({ isSamePod }) => isSamePod).length;
  const whose = again > 0 ? `, ${String(again)} of them in the restarted container` : '';
  return [
    {
      name: `${name}Ms`,
      value: median(all),
      meaning: `${who}, killed container reclaimed by the operator, ${spread(all)}${whose}`,
    },
    {
      name: `${name}ReportMs`,
      value: median(kubelet),
      meaning: `time from the kill to the kubelet's report, ${spread(kubelet)}`,
    },
    {
      name: `${name}RestMs`,
      value: median(rest),
      meaning: `time from the report to the next holder, ${spread(rest)}`,
    },
  ];
}

/** Labels a Lease of another library, so that the operator may release that Lease. */
async function optIn(world: World, lease: string): Promise<void> {
  const path = `${world.path('/apis/coordination.k8s.io/v1', 'leases')}/${lease}`;
  const labels = { 'leasehold.dev/reclaim': 'enabled' };
  const contentType = 'application/merge-patch+json';
  await world.client.expect('PATCH', path, { metadata: { labels } }, { contentType });
}

/**
 * Starts the Pods of all compared systems, runs `work`, and deletes the Pods. The systems start in parallel, because
 * Pods start slowly.
 */
async function withPods<Result>(
  world: World,
  kinds: readonly Contender[],
  prefix: string,
  work: (successions: readonly Succession[]) => Promise<Result>,
): Promise<Result> {
  const all = await Promise.all(kinds.map((kind) => Succession.begin(world, kind, prefix)));
  try {
    return await work(all);
  } finally {
    await Promise.all(all.map((one) => one[Symbol.asyncDispose]()));
  }
}

async function failOverSequentially(
  world: World,
  successions: readonly Succession[],
): Promise<Failover[]> {
  const passings: Failover[] = [];
  for (const one of successions) {
    passings.push(await one.next((holder) => killHolder(world, holder)));
  }
  return passings;
}

/**
 * Sends SIGKILL to the holder from the host, so that all systems are killed in the same way. Returns the time of the
 * kill.
 */
async function killHolder(world: World, { pod, pid }: Line): Promise<number> {
  const { status } = await world.pod(pod);
  const host = hostProcess(status.containerStatuses?.[0]?.containerID ?? '', pid);
  const killedAt = Date.now();
  process.kill(host, 'SIGKILL');
  return killedAt;
}

function failoverMs(passing: Failover | undefined): number {
  return passing ? passing.grantedAt - passing.killedAt : Number.NaN;
}

function spread(times: readonly number[]): string {
  return `median of ${String(times.length)}, p99 ${quantile(times, 0.99).toFixed(0)}`;
}

function each(times: readonly number[]): string {
  return times.map((time) => time.toFixed(0)).join(', ');
}
