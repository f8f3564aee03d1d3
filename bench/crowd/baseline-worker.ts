import { setTimeout as sleep } from 'node:timers/promises';
import { leasePath } from '../../harness/cluster/helpers.ts';
import { ClusterAccess, type ClusterConnection } from '../../harness/cluster/access.ts';
import { serve } from '../../harness/process/worker.ts';
import { monotonic } from '../../harness/util/statistics.ts';
import { ExponentialBackoff } from '../../src/util/backoff.ts';
import { HOLD_MS, LOCK, TIMEOUT_MS, type Completion } from './scenarios.ts';

export interface BaselineRun {
  readonly connection: ClusterConnection;
  readonly namespace: string;
  readonly clients: number;
}

/** The simplest lock: create the Lease, and retry with jitter. It has no order, and never recovers from a crash. */
async function takeTurn(cluster: ClusterAccess, namespace: string): Promise<Completion> {
  const backoff = new ExponentialBackoff(
    { initialMs: 100, maxMs: 4_000, jitter: [0, 1] },
    Math.random,
  );
  const deadline = monotonic() + TIMEOUT_MS;
  const lease = { metadata: { name: LOCK } };
  while ((await cluster.request('POST', leasePath(namespace, ''), lease)).status !== 201) {
    if (monotonic() > deadline) return null;
    await sleep(backoff.next());
  }
  await sleep(HOLD_MS);
  await cluster.expect('DELETE', leasePath(namespace, LOCK));
  return monotonic();
}

serve({
  ready: () => undefined,
  run({ connection, namespace, clients }: BaselineRun) {
    const cluster = new ClusterAccess(connection);
    return Promise.all(Array.from({ length: clients }, () => takeTurn(cluster, namespace)));
  },
  stop: () => Promise.resolve(),
});
