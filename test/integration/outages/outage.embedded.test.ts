/** What virtual time cannot show of an outage: sockets, HTTP/2 and the garbage collector. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { expect, it, onTestFinished } from 'vitest';
import { FaultProxy } from '../../../harness/cluster/fault-proxy.ts';
import { isCollected } from '../../../harness/util/collected.ts';
import { connectTo } from '../../../src/client/connect.ts';
import type { Leasehold } from '../../../src/index.ts';
import { MAX_SOCKETS } from '../../../src/kube/transport/sockets.ts';
import { Transport } from '../../../src/kube/transport/transport.ts';
import { clusterOf } from '../../../src/testing/connect-to-server.ts';
import { ApiServer } from '../../../src/testing/index.ts';

async function behindProxy() {
  const server = await ApiServer.start();
  const proxy = await FaultProxy.start([Number(new URL(server.url).port)]);
  const direct = clusterOf(server);
  const access = { ...direct.access, server: `https://127.0.0.1:${proxy.port}` };
  const transport = new Transport(access, direct.clock);
  const open = () => Promise.resolve({ ...direct, access, transport });
  const client = await connectTo(open, { ttl: '5m', onEvent: () => undefined });
  onTestFinished(async () => {
    proxy.heal();
    await client.close();
    proxy.close();
    await server.stop();
  });
  return { proxy, client, transport };
}

const SHORT = { timeout: '10ms' } as const;
const CALLS: Record<string, (client: Leasehold, name: string) => Promise<unknown>> = {
  lock: (client, name) => client.lock(name).run(() => undefined, SHORT),
  try: (client, name) => client.lock(name).tryAcquire({ signal: AbortSignal.timeout(10) }),
  permit: (client, name) => client.semaphore(name, { permits: 2 }).acquire(SHORT),
  counter: (client, name) => client.counter(name).add(1, SHORT),
};

it.for(['with', 'without'])(
  'a call that fails in an outage %s a session does not keep its async context',
  { tags: 'long' },
  async (session) => {
    const { proxy, client } = await behindProxy();
    if (session === 'with') await client.lock('long').acquire();
    proxy.cut();
    await expect(client.lock('first').tryAcquire()).rejects.toMatchObject({
      code: 'API_UNREACHABLE',
    });
    await expect.poll(() => client.breaker.outage()).toBeDefined();
    const request = new AsyncLocalStorage<object>();
    const stores = new Map<string, WeakRef<object>>();
    for (const [name, call] of Object.entries(CALLS)) {
      const store = new WeakRef({});
      stores.set(name, store);
      const failed = request.run(store.deref() ?? {}, () =>
        call(client, name).then(
          () => false,
          () => true,
        ),
      );
      expect(await failed).toBe(true);
    }
    for (const [name, store] of stores)
      await expect.poll(() => isCollected(store), { message: name }).toBe(true);
  },
);

it.for(['strand', 'cut'] as const)(
  'a call whose write is in doubt (%s) does not keep its async context',
  async (fault) => {
    const { proxy, client } = await behindProxy();
    await client.lock('long').acquire();
    proxy[fault]();
    const store = new WeakRef({});
    const call = () =>
      client
        .lock('x')
        .acquire({ timeout: '500ms' })
        .catch(() => proxy.cut());
    await new AsyncLocalStorage().run(store.deref(), call);
    await expect.poll(() => isCollected(store)).toBe(true);
  },
);

it('a request counts as sent only once it has a connection of the pool', async () => {
  const { transport } = await behindProxy();
  let sent = 0;
  const onSent = (): void => void (sent += 1);
  const outcomes = Array.from({ length: 3 * MAX_SOCKETS.requests }, () =>
    transport.request({ method: 'GET', path: '/version', deadline: 60_000, onSent }),
  );
  await Promise.race(outcomes);
  expect(sent).toBeLessThan(outcomes.length);
  await Promise.all(outcomes);
  expect(sent).toBe(outcomes.length);
});

it('after dropping its connections, a transport uses no dead one for requests or HTTP/2 watches', async () => {
  const { proxy, transport } = await behindProxy();
  const path = '/apis/coordination.k8s.io/v1/namespaces/default/leases';
  const { signal } = new AbortController();
  const useAll = async () => {
    const outcomes = await Promise.all([
      transport.request({ method: 'GET', path, deadline: 60_000 }),
      transport.request({ method: 'GET', path, deadline: 60_000, lane: 'heartbeats' }),
      ...Array.from({ length: 20 }, () =>
        transport.openWatch(path, { watch: 'true' }, 60_000, signal),
      ),
    ]);
    return new Set(outcomes.map(({ kind }) => kind));
  };
  await useAll();
  proxy.strand();
  transport.dropConnections();
  expect(await useAll()).toEqual(new Set(['done']));
});
