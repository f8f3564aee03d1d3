import { parseArgs } from 'node:util';
import { findElector } from '../harness/cluster/binaries.ts';
import { World } from '../harness/pods/world.ts';
import { serverDeaths } from './lock-server/in-pods.ts';
import { ownAddressFor } from './peers/own-address.ts';
import { startPostgres } from '../harness/databases/postgres.ts';
import { checkPeers } from '../harness/databases/programs.ts';
import { startRedis } from '../harness/databases/redis.ts';
import { reclaimedDeaths, slowDeaths, supervisedDeaths } from './pod-deaths.ts';
import { onRealNode } from './real-node.ts';
import type { Figure } from './report.ts';
import { rollingUpdate, type Update } from './rolling-update.ts';
import { median, sum } from '../harness/util/statistics.ts';

/** The number of repetitions of each scenario. */
interface Counts {
  readonly supervised: number;
  readonly reclaimed: number;
  /** Failovers that wait for the TTL to expire. Each repetition takes longer than a TTL. */
  readonly slow: number;
  readonly updates: number;
  /** Deaths of lock servers. Each repetition takes half a minute. */
  readonly servers: number;
}

/**
 * Measures recovery and handover with real Pods on a real node. All holders are killed in the same way. There are three
 * comparisons: `leasehold run` with PostgreSQL's advisory lock, unsupervised leasehold with client-go and redlock, and
 * leasehold with client-go under the operator. The benchmark also measures the time without a leader in a rolling
 * update, and the impact of a lock server's death.
 *
 * `npm run bench -- pods --supervised 20 --slow 3 --reclaimed 6 --updates 3 --servers 20` sets the repetitions. 0 skips
 * a scenario.
 */
export async function measure(): Promise<Figure[]> {
  checkPeers('postgres', 'redis');
  const counts = countsOf(process.argv.slice(3));
  // Build the client-go test program now, so that the build does not disturb a measurement.
  await findElector();
  return onRealNode(async (url) => {
    const host = await ownAddressFor(new URL(url).hostname);
    return [
      ...(await deaths(host, counts)),
      ...(await rollingUpdates(counts.updates)),
      ...(await lockServers(counts.servers)),
    ];
  });
}

function countsOf(args: readonly string[]): Counts {
  const { values } = parseArgs({
    args: [...args],
    options: {
      supervised: { type: 'string', default: '20' },
      slow: { type: 'string', default: '3' },
      reclaimed: { type: 'string', default: '6' },
      updates: { type: 'string', default: '3' },
      servers: { type: 'string', default: '0' },
    },
  });
  return {
    supervised: Number(values.supervised),
    slow: Number(values.slow),
    reclaimed: Number(values.reclaimed),
    updates: Number(values.updates),
    servers: Number(values.servers),
  };
}

/** @param host - the address at which Pods reach this machine */
async function deaths(host: string, counts: Counts): Promise<Figure[]> {
  if (counts.supervised + counts.slow + counts.reclaimed === 0) return [];
  await using postgres = await startPostgres(host);
  await using redis = await startRedis(host);
  const world = await World.create();
  try {
    return [
      ...(await supervisedDeaths(world, postgres, host, counts.supervised)),
      ...(await slowDeaths(world, { host, port: redis.port }, counts.slow)),
      // This scenario runs last, because it installs the operator and does not uninstall it.
      ...(await reclaimedDeaths(world, counts.reclaimed)),
    ];
  } finally {
    await world.end();
  }
}

async function lockServers(rounds: number): Promise<Figure[]> {
  if (rounds === 0) return [];
  const world = await World.create();
  try {
    return await serverDeaths(world, rounds);
  } finally {
    await world.end();
  }
}

async function rollingUpdates(count: number): Promise<Figure[]> {
  const [alone, operated]: [Update[], Update[]] = [[], []];
  for (let update = 0; update < 2 * count; update += 1) {
    const isOperated = update % 2 === 0;
    const world = await World.create();
    try {
      (isOperated ? operated : alone).push(await rollingUpdate(world, isOperated));
    } finally {
      await world.end();
    }
  }
  if (count === 0) return [];
  return [
    ...figuresOf('operated', 'with the operator', operated, 105),
    ...figuresOf('alone', 'without the operator', alone, 120),
  ];
}

function figuresOf(
  name: string,
  how: string,
  updates: readonly Update[],
  maxLeaderlessMs: number,
): Figure[] {
  const each = (figure: (update: Update) => number): string =>
    updates.map((update) => figure(update).toFixed(0)).join(', ');
  const changes = updates.map(({ releases }) => releases.length);
  return [
    {
      name: `${name}LeaderlessMs`,
      value: median(updates.map(({ leaderless }) => leaderless)),
      atMost: maxLeaderlessMs,
      meaning: `time without a leader in a rolling update of 3 replicas, ${how}: ${each(({ leaderless }) => leaderless)}`,
    },
    {
      name: `${name}LeaderChanges`,
      value: sum(changes) / updates.length,
      meaning: `leader changes per update: ${changes.join(', ')}`,
    },
    {
      name: `${name}ReleaseMs`,
      value: median(updates.flatMap(({ releases }) => releases)),
      meaning: 'time from the end of a term until the Lease was free',
    },
    {
      name: `${name}SuccessionMs`,
      value: median(updates.flatMap(({ successions }) => successions)),
      meaning: 'time from the release until the next term began',
    },
    {
      name: `${name}WriteMs`,
      value: median(updates.map(({ write }) => write)),
      meaning: `latency of a bare write during the update: ${each(({ write }) => write)}`,
    },
  ];
}
