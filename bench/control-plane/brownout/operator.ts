import { join } from 'node:path';
import { kubeconfigFile } from '../../../harness/cluster/application.ts';
import type { Cluster } from '../../../harness/cluster/server.ts';
import { freePort } from '../../../harness/process/ports.ts';
import { eventually } from '../../../harness/process/program.ts';
import { Worker } from '../../../harness/process/worker.ts';
import { sum } from '../../../harness/util/statistics.ts';
import { valueIn } from '../../support/server-usage.ts';
import type { Group, GroupOptions, Status } from './group.ts';

const LAST_WATCH_EVENT = String.raw`leasehold_watch_heard_timestamp_seconds\{resource="leases"\}`;

/** Starts two replicas. The operator works if one leads, and its watch of locks has had an event since the last lost term. */
export async function startOperator(
  stack: AsyncDisposableStack,
  cluster: Cluster,
  { cli, namespace }: GroupOptions,
): Promise<Group> {
  // An administrator would be exempt from flow control.
  await cluster.grant(namespace, { kind: 'User', name: 'operator' }, [
    { apiGroups: ['*'], resources: ['*'], verbs: ['*'] },
  ]);
  const kubeconfig = await kubeconfigFile(
    cluster,
    'operator',
    await cluster.clientCertificate('operator'),
  );
  let lostAt = 0;

  async function startReplica(): Promise<() => Promise<Status>> {
    const worker = new Worker(join(import.meta.dirname, 'operator-worker.ts'), [], {
      KUBECONFIG: kubeconfig,
    });
    stack.defer(() => worker.kill());
    const port = String(await freePort());
    const flags = ['--port', port, '--namespace', namespace, '--election-namespace', namespace];
    await worker.call('start', { cli, flags });
    const scrape = async (): Promise<string> =>
      (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
    await eventually('the metrics of the operator', () => scrape().catch(() => undefined));
    let wasLeader = false;
    let lost = 0;
    return async () => {
      const metrics = await scrape();
      const isLeader = valueIn(metrics, 'leasehold_operator_leader') === 1;
      if (wasLeader && !isLeader) {
        lost += 1;
        lostAt = Date.now();
      }
      wasLeader = isLeader;
      const isWorking = isLeader && valueIn(metrics, LAST_WATCH_EVENT) * 1_000 > lostAt;
      return {
        working: Number(isWorking),
        lost,
        connections: [await worker.call<number>('connections')],
      };
    };
  }

  const replicas = [await startReplica(), await startReplica()];
  return {
    name: 'operator',
    size: 1,
    async status() {
      const all = await Promise.all(replicas.map((status) => status()));
      return {
        working: Math.max(...all.map(({ working }) => working)),
        lost: sum(all.map(({ lost }) => lost)),
        connections: all.flatMap(({ connections }) => connections),
      };
    },
  };
}
