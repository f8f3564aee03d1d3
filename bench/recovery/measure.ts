import { startElector } from '../../harness/cluster/elector.ts';
import { build } from '../support/build.ts';
import { startPostgres } from '../../harness/databases/postgres.ts';
import { checkPeers } from '../../harness/databases/programs.ts';
import { startRedis } from '../../harness/databases/redis.ts';
import { peerDeath, untilGranted } from '../peers/death.ts';
import { memoryOf } from '../support/process-usage.ts';
import type { Figure } from '../support/report.ts';
import { Testbed } from '../support/testbed.ts';
import { median, monotonic, quantile } from '../../harness/util/statistics.ts';
import { holdSupervised } from './hold-supervised.ts';

const deaths = 60;
/** Few repetitions are enough, because a recovery that waits for the TTL always takes about the same time. */
const slowDeaths = 3;
const ttlMilliseconds = 15_000;

/**
 * Kills the holder with SIGKILL, and measures the time until the next holder starts. Alternates between `leasehold run`
 * and PostgreSQL's advisory lock. PostgreSQL detects the death through the closed connection. Also measures three
 * systems that wait for a TTL: client-go, redlock, and leasehold with neither supervisor nor operator.
 */
export async function measure(): Promise<Figure[]> {
  checkPeers('postgres', 'redis');
  build();
  await using testbed = await Testbed.open();
  await using postgres = await startPostgres();
  await using redis = await startRedis();
  const [ours, client, redlock] = await Promise.all([
    slowly((name) => alone(testbed, name)),
    slowly((name) => clientGo(testbed, `client-go-${name}`)),
    slowly((name) => peerDeath(redis, 'redlock-worker.ts', name, ttlMilliseconds)),
  ]);
  const supervised: number[] = [];
  const advisory: number[] = [];
  const memory: number[] = [];
  const waiter = await testbed.worker('overhead/handoff-worker.ts');
  const environment = await testbed.podEnvironment();
  for (let death = 0; death < deaths; death += 1) {
    const name = `death-${death}`;
    advisory.push(await peerDeath(postgres, 'postgres-worker.ts', name));
    const holder = await holdSupervised(environment, name);
    await waiter.call('wait', [name]);
    memory.push(memoryOf(holder.supervisor.pid));
    supervised.push(await untilGranted(waiter, name, holder.pid));
    await holder.ended;
    await waiter.call('release', name);
  }
  const of = (times: readonly number[]): string =>
    `median of ${times.length}, p99 ${quantile(times, 0.99).toFixed(1)}`;
  const late = (times: readonly number[]): string =>
    `median of ${times.length}, ttl ${ttlMilliseconds}`;
  return [
    { name: 'postgresMs', value: median(advisory), meaning: of(advisory) },
    { name: 'supervisedMs', value: median(supervised), meaning: of(supervised) },
    {
      name: 'medianRatio',
      value: median(supervised) / median(advisory),
      atMost: 3,
      meaning: 'supervised over PostgreSQL',
    },
    {
      name: 'p99Ratio',
      value: quantile(supervised, 0.99) / quantile(advisory, 0.99),
      atMost: 10,
      meaning: 'the same ratio at p99',
    },
    {
      name: 'residentMiB',
      value: Math.max(...memory),
      atMost: 60,
      meaning: 'resident memory of leasehold run',
    },
    { name: 'aloneMs', value: median(ours), meaning: `leasehold alone, ${late(ours)}` },
    { name: 'clientGoMs', value: median(client), meaning: late(client) },
    { name: 'redlockMs', value: median(redlock), meaning: late(redlock) },
  ];
}

function slowly(die: (name: string) => Promise<number>): Promise<number[]> {
  const names = Array.from({ length: slowDeaths }, (_, index) => `slow-${index}`);
  return Promise.all(names.map(die));
}

async function alone(testbed: Testbed, name: string): Promise<number> {
  const holder = await testbed.worker('overhead/handoff-worker.ts');
  const waiter = await testbed.worker('overhead/handoff-worker.ts');
  await holder.call('hold', [name]);
  await waiter.call('wait', [name]);
  return untilGranted(waiter, name, holder.pid);
}

async function clientGo({ cluster, namespace }: Testbed, name: string): Promise<number> {
  const [holder, waiter] = await Promise.all(
    ['a', 'b'].map((identity) =>
      startElector({ kubeconfigPath: cluster.tokenKubeconfigPath, namespace, name, identity }),
    ),
  );
  if (!holder || !waiter) throw new Error('two candidates are needed');
  const first = await Promise.race(
    [holder, waiter].map((one) => one.waitFor('started-leading').then(() => one)),
  );
  const second = first === holder ? waiter : holder;
  const killedAt = monotonic();
  await first.kill();
  await second.waitFor('started-leading');
  const took = monotonic() - killedAt;
  await second.quit();
  return took;
}
