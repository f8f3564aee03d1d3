import type { ClusterAccess } from '../../harness/cluster/access.ts';
import { monotonic, sum } from '../../harness/util/statistics.ts';
import { valueIn } from '../support/server-usage.ts';
import { LOCK, type Completion } from './scenarios.ts';

export const MEANINGS = {
  seconds: 'until the last client is done',
  failed: 'clients that failed',
  gap: 'the longest time between two clients, in s',
  cpu: 'CPU time of the API server, in s',
  updates: 'tries to update in etcd per client, without renewals',
  creates: 'creates in etcd per client, with sessions',
  reads: 'reads of etcd per client',
};

export type Sample = Readonly<Record<keyof typeof MEANINGS, number>>;

/** Measures one crowd by the metrics of the API server. */
export async function sample(
  cluster: ClusterAccess,
  run: () => readonly Promise<Completion[]>[],
): Promise<Sample> {
  using renewals = await countRenewals(cluster);
  const before = await cluster.metrics();
  const start = monotonic();
  const completions = (await Promise.all(run())).flat();
  const seconds = (monotonic() - start) / 1_000;
  const after = await cluster.metrics();
  const times = completions.filter((at) => at !== null).sort((a, b) => a - b);
  const perClient = (operation: string): number =>
    (etcdRequests(after, operation) - etcdRequests(before, operation)) / completions.length;
  const cpu = 'process_cpu_seconds_total';
  return {
    seconds,
    failed: completions.length - times.length,
    gap: Math.max(0, ...times.map((at, index) => at - (times[index - 1] ?? at))) / 1_000,
    cpu: valueIn(after, cpu) - valueIn(before, cpu),
    updates: perClient('update') - renewals.count / completions.length,
    creates: perClient('create'),
    reads: perClient('get'),
  };
}

/** The metrics of the API server do not tell the renewals of sessions and terms from the writes of locks. */
async function countRenewals(
  cluster: ClusterAccess,
): Promise<Disposable & { readonly count: number }> {
  const leases = '/apis/coordination.k8s.io/v1/leases';
  const { metadata } = await cluster.expect<{ metadata: { resourceVersion: string } }>(
    'GET',
    `${leases}?limit=1`,
  );
  const stopping = new AbortController();
  const query = `fieldSelector=metadata.name!%3D${LOCK}&resourceVersion=${metadata.resourceVersion}`;
  const events = await cluster.watch(`${leases}?${query}`, stopping.signal);
  const renewals = { count: 0, [Symbol.dispose]: () => stopping.abort() };
  const count = async (): Promise<void> => {
    for await (const { type } of events) if (type === 'MODIFIED') renewals.count += 1;
  };
  count().catch((error: unknown) => {
    if (!stopping.signal.aborted) throw error;
  });
  return renewals;
}

export function etcdRequests(metrics: string, operation: string): number {
  const lines = new RegExp(
    `^etcd_requests_total\\{.*operation="${operation}".*leases.* (\\S+)$`,
    'gm',
  );
  return sum([...metrics.matchAll(lines)].map(([, count]) => Number(count)));
}
