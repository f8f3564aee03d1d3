import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterAccess } from '../../../harness/cluster/access.ts';
import { monotonic } from './history.ts';
import type { StallWatch } from './stalls.ts';

const PROBE_INTERVAL_MS = 100;
/**
 * A probe write that takes at least this long is recorded as a stall. An API server with enough CPU needs about 25 ms.
 */
const SLOW_MS = 250;
/** A request is retried if it gets no response within this time. */
const PROBE_TIMEOUT_MS = 2_000;

/**
 * Measures the latency of the API servers by repeatedly writing to a dedicated Lease. Records a stall whenever these
 * writes are slow or fail. During such a period, the workers cannot renew their sessions or recover in time either.
 *
 * @param servers - a direct connection to each API server
 */
export async function probeApiServers(
  servers: readonly ClusterAccess[],
  watch: Pick<StallWatch, 'add' | 'stopped'>,
): Promise<void> {
  const [first] = servers;
  if (!first) return;
  const leases = `/apis/coordination.k8s.io/v1/namespaces/${await first.createNamespace()}/leases`;
  const metadata = { name: 'pulse' };
  await first.expect('POST', leases, { metadata });
  const beat = async (server: ClusterAccess): Promise<void> => {
    const options = { timeoutMilliseconds: PROBE_TIMEOUT_MS };
    let since = monotonic();
    while (!watch.stopped.aborted) {
      const patch = { metadata: { annotations: { at: String(since) } } };
      const pending = server.request('PATCH', `${leases}/pulse`, patch, options);
      const isAlive = (await pending.catch(() => undefined))?.status === 200;
      const now = monotonic();
      if (isAlive && now - since >= SLOW_MS) watch.add(since, now);
      await sleep(PROBE_INTERVAL_MS);
      if (isAlive) since = monotonic();
    }
  };
  void Promise.all(servers.map(beat));
}
