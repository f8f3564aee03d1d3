import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { applicationUser } from '../../../harness/cluster/application.ts';
import { startHaProxy } from '../../../harness/cluster/haproxy.ts';
import { client } from '../../../harness/cluster/helpers.ts';
import { renderKubeconfig } from '../../../harness/cluster/kubeconfig.ts';
import { startCluster } from '../../../harness/cluster/server.ts';
import { installed, needs } from '../../support/conditions.ts';

/** With several clients, each API server has some of their connections. */
const PAIRS = 4;
/** The default, because a long TTL would outlast a restart without any renewal. */
const TTL = '15s';
/** The kubelet's default. Open watches can keep an API server from exiting sooner. */
const GRACE_PERIOD_MS = 30_000;

const SHUTDOWNS = {
  default: [],
  graceful: [
    '--shutdown-delay-duration=10s',
    '--shutdown-send-retry-after',
    '--shutdown-watch-termination-grace-period=10s',
  ],
};

interface Hold {
  readonly validFor: number;
  readonly signal: AbortSignal;
}

/** Resolves at the next renewal, and rejects with the reason if the hold is lost. */
async function untilRenewed(hold: Hold): Promise<void> {
  let previous = hold.validFor;
  const isRenewed = (): boolean => {
    const before = previous;
    previous = hold.validFor;
    return previous > before;
  };
  await expect.poll(() => hold.signal.aborted || isRenewed()).toBe(true);
  hold.signal.throwIfAborted();
}

needs(installed('haproxy')).describe('a rolling restart of two API servers behind HAProxy', () => {
  test.each(Object.entries(SHUTDOWNS))(
    'loses no lock and no term in a %s shutdown',
    async (_, flags) => {
      await using cluster = await startCluster({ servingKey: 'rsa', apiServerArguments: flags });
      const namespace = await cluster.createNamespace();
      const user = await applicationUser(cluster, namespace);
      await cluster.addApiServer();
      await using proxy = await startHaProxy(cluster);
      await proxy.untilAllUp();
      const kubeconfig = join(cluster.directory, 'haproxy.kubeconfig');
      await writeFile(kubeconfig, renderKubeconfig(proxy.url, cluster.ca, user));

      await using clients = new AsyncDisposableStack();
      const connect = async (identity: string) =>
        clients.use(
          (await client(cluster, namespace, { kubeconfig, identity, ttl: TTL })).leasehold,
        );
      const holds = [];
      const successors: unknown[] = [];
      for (let index = 0; index < PAIRS; index += 1) {
        const id = String(index);
        const [holder, waiter] = [await connect(`holder-${id}`), await connect(`waiter-${id}`)];
        for (const kind of ['lock', 'election'] as const) {
          holds.push(await holder[kind](`${kind}-${id}`).acquire());
          waiter[kind](`${kind}-${id}`)
            .acquire()
            .then(
              () => successors.push('acquired'),
              (error: unknown) => successors.push(error),
            );
        }
      }

      for (const server of cluster.apiServers) {
        await server.shutDown(GRACE_PERIOD_MS);
        await Promise.all(holds.map(untilRenewed));
        await server.start();
        await proxy.untilAllUp();
      }
      await Promise.all(holds.map(untilRenewed));
      expect(successors).toEqual([]);

      await Promise.all(holds.map(async (hold) => hold[Symbol.asyncDispose]()));
      await expect.poll(() => successors).toEqual(holds.map(() => 'acquired'));
    },
  );
});
