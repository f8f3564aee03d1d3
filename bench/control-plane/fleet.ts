import { mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { startCluster } from '../../harness/cluster/server.ts';
import { sum } from '../../harness/util/statistics.ts';
import { AuditLog } from '../pod-locks/audit-log.ts';
import type { Figure } from '../support/report.ts';
import { Testbed } from '../support/testbed.ts';

const CLIENTS = 1_000;
const PROCESSES = 2;
/** Two renewal intervals. */
const STEADY_MS = 40_000;
const OUTAGE_MS = 210_000;
/** A client that has not renewed since the outage began has lost its lock this long after it. */
const RECOVERY_MS = 35_000;

/** Stops the API server for 3.5 minutes while a thousand clients with a TTL of 5 minutes hold a lock each. */
export async function fleetOutage(): Promise<Figure[]> {
  await using directory = await mkdtempDisposable(join(tmpdir(), 'leasehold-bench-'));
  const audit = await AuditLog.create(directory.path);
  await using cluster = await startCluster({
    servingKey: 'rsa',
    apiServerArguments: audit.apiServerArguments,
  });
  await using testbed = await Testbed.on(cluster);
  const workers = await Promise.all(
    Array.from({ length: PROCESSES }, () => testbed.worker('capacity/fleet-worker.ts')),
  );
  const callAll = <T>(name: string, argument?: unknown): Promise<T[]> =>
    Promise.all(workers.map((worker) => worker.call<T>(name, argument)));
  /** Returns the number of requests in each second since then. The audit log has a watch only when it has ended. */
  const ratesSince = async (since: number): Promise<number[]> => {
    const requests = await audit.requestsOf(
      `system:serviceaccount:${testbed.namespace}:bench`,
      since,
    );
    const seconds = Map.groupBy(requests, (one) => one.requestReceivedTimestamp.split('.')[0]);
    return [...seconds.values()].map(({ length }) => length);
  };
  await callAll('open', { count: CLIENTS / PROCESSES, ttl: '300s' });
  await callAll('hold');
  const heldAt = Date.now();
  await sleep(STEADY_MS);
  const steady = sum(await ratesSince(heldAt)) / (STEADY_MS / 1_000);

  const [server] = cluster.apiServers;
  await server.end();
  await sleep(OUTAGE_MS);
  const startedAt = Date.now();
  await server.start();
  await sleep(RECOVERY_MS);
  const lost = CLIENTS - sum(await callAll<number>('valid'));
  // The clients exit, which ends their watches.
  await Promise.all(workers.map((worker) => worker.stop()));
  await sleep(3_000);
  const rates = await ratesSince(startedAt);
  return [
    { name: 'fleetLost', value: lost, atMost: 0, meaning: `of ${CLIENTS} locks` },
    { name: 'fleetSteadyRate', value: steady, meaning: 'requests per second before the outage' },
    {
      name: 'fleetPeakRate',
      value: Math.max(...rates),
      meaning: `requests in the busiest second after it, of ${rates.join(', ')}`,
    },
  ];
}
