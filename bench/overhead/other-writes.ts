import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterAccess } from '../../harness/cluster/access.ts';

/**
 * Changes a ConfigMap at random times, as the other programs of a cluster would. The writes advance the revision of
 * etcd without an event for the watch cache of Leases, for which Kubernetes 1.38 then waits.
 */
export async function startOtherWrites(
  cluster: ClusterAccess,
  namespace: string,
  perSecond: number,
): Promise<AsyncDisposable> {
  const collection = `/api/v1/namespaces/${namespace}/configmaps`;
  const { metadata } = await cluster.expect<{ metadata: { name: string } }>('POST', collection, {
    metadata: { generateName: 'other-' },
  });
  const path = `${collection}/${metadata.name}`;
  const stop = new AbortController();
  const run = async (): Promise<void> => {
    let dueAt = performance.now();
    for (let count = 0; !stop.signal.aborted; count += 1) {
      await cluster.expect('PATCH', path, { data: { count: String(count) } });
      dueAt += (-Math.log(1 - Math.random()) * 1_000) / perSecond;
      await sleep(Math.max(0, dueAt - performance.now()));
    }
  };
  const running = run();
  return {
    async [Symbol.asyncDispose]() {
      stop.abort();
      await running;
    },
  };
}
