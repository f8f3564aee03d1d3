import { beforeEach, describe, expect, it } from 'vitest';
import { TestCluster, type TestProcess } from '../../../src/testing/index.ts';
import { leaseName } from '../../../src/protocol/lease-name.ts';
import type { Duration, Lock } from '../../../src/index.ts';
import { listServerLocks } from '../../../src/inspect/served.ts';
import { PARTITIONS } from '../../../src/lock-server/server/messages.ts';
import type { LockSnapshot } from '../../../src/lock-server/server/queries.ts';
import { on } from '../support/world/helpers.ts';
import { SERVICE, served } from '../support/world/lock-servers.ts';

const lockOf = ({ leasehold }: TestProcess, name = 'order-17'): Lock =>
  leasehold.server('orders').lock(name);

let cluster: TestCluster;

beforeEach(() => {
  cluster = new TestCluster();
  return () => cluster[Symbol.asyncDispose]();
});

describe('a lock server', () => {
  it('hands its partitions over to another server without any client losing a lock', async () => {
    const server = cluster.server('orders');
    const [first, second] = [cluster.process('first'), cluster.process('second')];
    const held = await cluster.settled(lockOf(first).acquire());
    const next = lockOf(second).acquire();
    await cluster.advance('1s');
    cluster.server('orders');
    await cluster.advance('3s');
    await cluster.settled(server.leasehold.close());
    await cluster.advance('1s');
    expect(held.valid).toBe(true);
    await cluster.settled(held.release());
    const after = await cluster.settled(next);
    expect(after.valid).toBe(true);
    expect(after.fence).toBeGreaterThan(held.fence);
  });

  it('takes partitions immediately if it is the only server, and otherwise after about two seconds', async () => {
    const owners = (): Set<string> =>
      new Set(
        Array.from({ length: 16 }, (_, part) =>
          cluster.holders(`orders.server.shard-${part}`).join(),
        ),
      );
    const first = cluster.server('orders');
    await cluster.advance('100ms');
    expect(owners()).toEqual(new Set([first.name]));
    const second = cluster.server('orders');
    await cluster.advance('1500ms');
    expect(owners()).toEqual(new Set([first.name]));
    await cluster.advance('1s');
    expect(owners()).toEqual(new Set([first.name, second.name]));
  });

  it('after a partition takeover, blocks only the locks of clients that have not reconnected', async () => {
    const server = cluster.server('orders');
    const [frozen, other] = [cluster.process('frozen'), cluster.process('other')];
    const held = await cluster.settled(lockOf(frozen, 'held').acquire());
    const locks = Array.from({ length: 40 }, (_, n) => lockOf(other, `order-${n}`));
    await cluster.settled(lockOf(other, 'order-0').acquire());
    cluster.server('orders');
    frozen.pause();
    await cluster.advance('3s');
    void server.leasehold.close();
    await cluster.advance('500ms');
    const rest = locks.slice(1).map((lock) => lock.acquire({ timeout: '1s' }));
    await cluster.settled(Promise.all(rest));
    const refused = cluster.settled(lockOf(other, 'held').acquire({ timeout: '1s' }));
    await expect(refused).rejects.toMatchObject({ code: 'TIMEOUT' });
    frozen.resume();
    await cluster.advance('100ms');
    expect(held.valid).toBe(true);
  });

  it('keeps a lock exclusive if a process refers to the service by both its name and its Lease name', async () => {
    cluster.server('All orders');
    const { leasehold } = cluster.process('first');
    const held = await cluster.settled(leasehold.server('All orders').lock('a').acquire());
    const other = leasehold.server(leaseName('All orders').lease).lock('a');
    const second = await cluster.settled(other.tryAcquire());
    expect([held.valid, second]).toEqual([true, undefined]);
  });

  it.each<[string, (server: TestProcess, holder: TestProcess) => void, Duration]>([
    ['does not wait for crashed servers when it closes', (server) => server.crash(), '4s'],
    ['without a network finishes closing within 15 s', (_, holder) => holder.disconnect(), '15s'],
  ])('a client %s', async (_, fault, within) => {
    const [server, holder] = [cluster.server('orders'), cluster.process('holder')];
    await cluster.settled(lockOf(holder).acquire());
    fault(server, holder);
    let isClosed = false;
    void holder.leasehold.close().then(() => (isClosed = true));
    await cluster.advance(within);
    expect(isClosed).toBe(true);
  });
});

const REFUSED = { code: 'INVALID_ARGUMENT' };

describe('locks of a lock server reject the unsupported option', () => {
  it('lockDelay', () => {
    const server = cluster.process('first').leasehold.server('orders');
    const options = { lockDelay: '5s' };
    const message = /no lockDelay/;
    // @ts-expect-error -- a lock server has none
    expect(() => server.lock('a', options)).toThrow(message);
    // @ts-expect-error -- a lock server has none
    expect(() => server.readWriteLock('a', options)).toThrow(message);
    expect(() => server.semaphore('a', { ...options, permits: 2 })).toThrow(message);
    expect(server.lock('a').name).toBe('a');
  });

  it('detectDeadlock, whether the lock is free or not', async () => {
    cluster.server('orders');
    const server = cluster.process('first').leasehold.server('orders');
    const options = { detectDeadlock: true };
    for (const lock of [server.lock('a'), server.semaphore('b', { permits: 1 })]) {
      await expect(lock.acquire(options)).rejects.toMatchObject(REFUSED);
      await expect(lock.run(() => undefined, options)).rejects.toThrow(/remove detectDeadlock/);
      await cluster.settled(lock.run(() => undefined, { detectDeadlock: false }));
    }
  });
});

it('a query that is too long is rejected before it is sent, and the client keeps its locks', async () => {
  cluster.server('orders');
  const server = cluster.process('first').leasehold.server('orders');
  const held = await cluster.settled(server.lock('a').acquire());
  const reason = 'x'.repeat(70_000);
  await expect(server.lock('a').requestRelease({ reason })).rejects.toMatchObject(REFUSED);
  const permits = server.semaphore('b', { permits: 1 });
  await expect(permits.requestRelease({ reason })).rejects.toMatchObject(REFUSED);
  await expect(server.query({ what: 'lock', name: reason }, reason)).rejects.toMatchObject(REFUSED);
  await cluster.advance('1m');
  expect(held.valid).toBe(true);
  // A lock server accepts a reason of 300 characters. A Lease-based lock would reject this length.
  const asking = server.lock('a').requestRelease({ reason: 'y'.repeat(300) });
  expect(await cluster.settled(asking)).toBe(1);
});

describe('admin queries to a lock server', () => {
  it('list all locks, even if that takes many large pages', { tags: 'long' }, async () => {
    cluster.server('orders');
    cluster.server('orders');
    const orders = cluster.process('holder').leasehold.server('orders');
    const text = 'x'.repeat(200);
    const names = Array.from({ length: 12_000 }, (_, n) => `order-${n}`);
    const metadata = { text };
    const acquired = names.map((name, n) =>
      orders.lock(name).acquire(n < 3_000 ? { metadata } : {}),
    );
    await cluster.settled(Promise.all(acquired));
    const admin = cluster.process('asker').leasehold.server('orders');
    const reached = await cluster.settled(admin.reach());
    expect(reached).toMatchObject({
      servers: [{ trouble: undefined }, { trouble: undefined }],
      partitions: { length: PARTITIONS },
    });
    const { reported } = await cluster.settled(
      listServerLocks(admin, reached.partitions, Infinity),
    );
    expect(reported.map(({ lock }) => lock).sort()).toEqual(names.sort());
    expect(reported.filter(({ holders: [holder] }) => holder?.data?.includes(text))).toHaveLength(
      3_000,
    );
    // The large responses must not have broken the connection, so the same client can still acquire a lock.
    await cluster.settled(admin.lock('another').acquire());
  });

  it('succeed even if reading the server addresses from the API server takes seconds', async () => {
    const world = served();
    await world.time.advance(1_000);
    world.injectEach(on('a'), { kind: 'slow', there: 1_000, back: 1_000 });
    const { partitions } = await world.time.settled(world.a.server(SERVICE).reach());
    expect(partitions).toHaveLength(PARTITIONS);
  });

  it('can ask a holder to release a lock, and can force-release the lock', async () => {
    cluster.server('orders');
    const orders = cluster.process('holder').leasehold.server('orders');
    const waiter = cluster.process('waiter').leasehold.server('orders');
    const held = await cluster.settled(orders.lock('order-17').acquire());
    const next = waiter.lock('order-17').acquire();
    await cluster.advance('1s');
    const admin = cluster.process('asker').leasehold.server('orders');
    const name = 'order-17';
    const about = async (): Promise<LockSnapshot> => {
      const answer = await cluster.settled(admin.query({ what: 'lock', name }, name));
      return (answer as { lock: LockSnapshot }).lock;
    };
    const [holder] = (await about()).holders;
    const { session, id } = holder ?? {};
    const one = { name, session, id };
    const reason = 'a deployment waits';
    const asked = await cluster.settled(admin.query({ what: 'ask', ...one, reason }, name));
    expect(asked).toEqual({ asked: 1 });
    expect(held.releaseRequested.aborted).toBe(true);
    expect(await about()).toMatchObject({ holders: [{ asked: reason }], waiting: 1 });
    const taken = await cluster.settled(admin.query({ what: 'take', ...one, reason }, name));
    expect(taken).toMatchObject({ taken: true, lock: { holders: [{ asked: null }], waiting: 0 } });
    expect((await cluster.settled(next)).valid).toBe(true);
    expect(held.valid).toBe(false);
    expect(await cluster.settled(admin.query({ what: 'take', ...one }, name))).toMatchObject({
      taken: false,
    });
    const state = await cluster.settled(admin.query({ what: 'state', partition: 3 }, 3));
    expect(state.limits.ofLock).toBeGreaterThan(0);
  });
});

/** The outage and recovery events that the process has reported for its lock servers. */
function reported({ events }: TestProcess): string[] {
  return events.flatMap((event) => {
    if (event.type === 'server-trouble') return [`${event.server}: ${event.error}`];
    return event.type === 'server-answers' ? [`${event.server} answers`] : [];
  });
}

const NONE = expect.stringMatching(
  /^orders: lock server orders does not answer: no server of this name is running .*: check its Pods/,
) as string;

describe('an unreachable lock server', () => {
  it(
    'is reported once for all waiters, again every 5 minutes, and when it recovers',
    { tags: 'long' },
    async () => {
      const client = cluster.process('client');
      const orders = client.leasehold.server('orders');
      const acquired = ['a', 'b', 'c', 'd'].map((name) => orders.lock(name).acquire());
      await cluster.advance('4s');
      expect(reported(client)).toEqual([]);
      await cluster.advance('4m');
      expect(reported(client)).toEqual([NONE]);
      await cluster.advance('2m');
      expect(reported(client)).toEqual([NONE, NONE]);
      cluster.server('orders');
      await cluster.settled(Promise.all(acquired));
      await cluster.advance('10m');
      expect(reported(client)).toEqual([NONE, NONE, 'orders answers']);
    },
  );

  it('is reported with the connection error', async () => {
    const server = cluster.server('orders');
    const client = cluster.process('client');
    const lock = lockOf(client);
    await cluster.settled(lock.acquire());
    void lock.acquire();
    server.disconnect();
    await cluster.advance('1m');
    expect(reported(client)[0]).toMatch(/does not answer: .* cannot be used: /);
    server.reconnect();
    await cluster.advance('1m');
    expect(reported(client).at(-1)).toBe('orders answers');
  });

  it("is the cause of a waiter's TIMEOUT error", async () => {
    const server = cluster.server('orders');
    const lock = lockOf(cluster.process('client'));
    await cluster.settled((await cluster.settled(lock.acquire())).release());
    server.pause();
    const failed = lock.acquire({ timeout: '2s' }).catch((error: unknown) => error);
    const cause = { code: 'SERVER_UNREACHABLE' };
    expect(await cluster.settled(failed)).toMatchObject({ code: 'TIMEOUT', cause });
  });

  it('is not reported if no caller is waiting any more', async () => {
    const client = cluster.process('client');
    const lock = lockOf(client);
    const tried = lock.acquire({ timeout: '3s' }).catch((error: unknown) => error);
    expect(await cluster.settled(tried)).toMatchObject({ code: 'TIMEOUT' });
    const failed = lock.tryAcquire().catch((error: unknown) => error);
    expect(await cluster.settled(failed)).toMatchObject({ code: 'SERVER_UNREACHABLE' });
    await cluster.advance('10m');
    expect(reported(client)).toEqual([]);
  });
});
