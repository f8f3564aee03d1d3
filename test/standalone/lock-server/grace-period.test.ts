import { describe, expect, it, onTestFinished } from 'vitest';
import { firstAbort, untilAborted } from '../../../src/util/abort.ts';
import { partitionOf } from '../../../src/lock-server/server/messages.ts';
import { TestCluster, type TestProcess } from '../../../src/testing/index.ts';
import { must, sleep } from '../support/world/helpers.ts';
import { contended } from '../support/world/locked.ts';
import { World } from '../support/world/world.ts';

const ON_SERVER = { server: 'orders' };
/** The name of another lock that a lock server assigns to the same partition as lock `x`. */
const NEIGHBOR = must(
  Array.from({ length: 100 }, (_, index) => `y${index}`).find(
    (name) => partitionOf(name) === partitionOf('x'),
  ),
);

const lockOf = ({ leasehold }: TestProcess, name = 'x') => leasehold.server('orders').lock(name);

/**
 * Sets up lock `x` on a lock server. Process `a` holds the lock and keeps working until the test calls `stop()`.
 * Process `b` waits for the lock.
 */
async function contendedOnServer() {
  const cluster = new TestCluster();
  onTestFinished(() => cluster[Symbol.asyncDispose]());
  const server = cluster.server('orders');
  const [a, b] = [cluster.process('a'), cluster.process('b')];
  const started = Promise.withResolvers<AbortSignal>();
  const stopped: PromiseWithResolvers<void> = Promise.withResolvers();
  lockOf(a)
    .run(({ signal }) => {
      started.resolve(signal);
      return stopped.promise;
    })
    .catch(() => undefined);
  const signal = await cluster.settled(started.promise);
  void lockOf(b).acquire();
  await cluster.advance('1s');

  const editSession = (method: string, body: string): void => {
    const { session } = must(a.events.findLast((event) => event.type === 'session-started'));
    cluster.handler.handle({
      method,
      url: `/apis/coordination.k8s.io/v1/namespaces/default/leases/${session}`,
      headers: {
        authorization: `Bearer ${cluster.handler.tokens.ofUser('admin')}`,
        'content-type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json',
      },
      body,
    });
  };
  return {
    cluster,
    server,
    a,
    b,
    signal,
    stop: stopped.resolve,
    deleteSession: () => editSession('DELETE', ''),
    revokeSession: () => editSession('PATCH', '{"spec":{"holderIdentity":""}}'),
    expire: async () => {
      a.disconnect();
      await cluster.settled(firstAbort(signal));
      a.reconnect();
    },
    holdersAfter: async (duration: number) => {
      await cluster.advance(duration);
      return cluster.holders('x', ON_SERVER);
    },
  };
}

describe('after the holder loses its session, a lock on a lock server', () => {
  it.each(['expire', 'deleteSession'] as const)(
    "goes to the next waiter as soon as the former holder's work has ended (%s)",
    async (fault) => {
      const given = await contendedOnServer();
      await given[fault]();
      expect(await given.holdersAfter(1_500)).toEqual(['a']);
      expect(given.signal.aborted).toBe(true);
      given.stop();
      expect(await given.holdersAfter(1)).toEqual(['b']);
    },
  );

  it("stays taken until the former holder's work has stopped, even across a partition takeover", async () => {
    const { cluster, server, expire, stop, holdersAfter } = await contendedOnServer();
    cluster.server('orders');
    await cluster.advance('3s');
    await expire();
    void server.leasehold.close();
    expect(await holdersAfter(2_500)).not.toContain('b');
    stop();
    expect(await holdersAfter(1)).toEqual(['b']);
  });

  it('goes to the next waiter immediately if an administrator revoked the session', async () => {
    const { revokeSession, holdersAfter } = await contendedOnServer();
    revokeSession();
    expect(await holdersAfter(1)).toEqual(['b']);
  });

  it("stays taken if an administrator revokes the former holder's next session", async () => {
    const { deleteSession, revokeSession, stop, holdersAfter } = await contendedOnServer();
    deleteSession();
    expect(await holdersAfter(100)).toEqual(['a']);
    revokeSession();
    expect(await holdersAfter(100)).toEqual(['a']);
    stop();
    expect(await holdersAfter(1)).toEqual(['b']);
  });

  it('does not prevent the same process from acquiring other locks with a new session', async () => {
    const { cluster, a, deleteSession, holdersAfter } = await contendedOnServer();
    deleteSession();
    await cluster.advance(1);
    void lockOf(a, NEIGHBOR).acquire();
    expect(await holdersAfter(100)).toEqual(['a']);
    expect(cluster.holders(NEIGHBOR, ON_SERVER)).toEqual(['a']);
  });

  it('does not block a pending acquire() of the same process for another lock', async () => {
    const { cluster, a, b, deleteSession } = await contendedOnServer();
    const held = await cluster.settled(lockOf(b, NEIGHBOR).acquire());
    let isGranted = false;
    void lockOf(a, NEIGHBOR)
      .acquire()
      .then(() => (isGranted = true));
    await cluster.advance(100);
    deleteSession();
    await cluster.advance(100);
    void held.release();
    await cluster.advance(100);
    expect(isGranted).toBe(true);
  });

  it("delays close() by at most the 3 s grace period if the former holder's work never ends", async () => {
    const { cluster, a, expire } = await contendedOnServer();
    await expire();
    let isClosed = false;
    void a.leasehold.close().then(() => (isClosed = true));
    await cluster.advance(2_900);
    expect(isClosed).toBe(false);
    await cluster.advance(200);
    expect(isClosed).toBe(true);
  });
});

describe('a lock that is stored in a Lease', () => {
  it("delays close() after the holder's session has expired, but only until the work has ended", async () => {
    const { world, time, a } = new World();
    const started = Promise.withResolvers<AbortSignal>();
    a.lock('x')
      .run(async ({ signal }) => {
        started.resolve(signal);
        await untilAborted(signal);
        await sleep(world, 1_000);
      })
      .catch(() => undefined);
    const signal = await time.settled(started.promise);
    a.host.cut = true;
    await time.settled(firstAbort(signal));
    a.host.cut = false;
    const lostAt = time.now;
    await time.settled(a.close());
    expect(time.now - lostAt).toBeGreaterThanOrEqual(1_000);
    expect(time.now - lostAt).toBeLessThan(1_500);
  });

  it('stays held if a restarted watch delivers a stale Lease from before the acquisition', async () => {
    const { world, time, a, held } = await contended(5_000);
    for (const server of world.controlPlane.servers) server.lag = 1;
    world.cacheLag = 3;
    for (const watch of [...a.requests.watches]) watch.expire();
    await time.advance(10_000);
    expect(held.valid).toBe(true);
    expect(world.queue('x')).toHaveLength(1);
  });
});
