import { describe, expect, it } from 'vitest';
import type { Leasehold } from '../../../src/index.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import { failure } from '../support/diagnostics.ts';
import { outcomeOf, rejection } from '../support/world/helpers.ts';

type Call = (client: Leasehold) => Promise<unknown>;

const SHORT = { timeout: '3s' } as const;
const DELAYED = { lockDelay: '20s' } as const;
const lock: Call = (one) => one.lock('x').acquire(SHORT);
const abortedBy =
  (reason: Error): Call =>
  (one) => {
    const abort = new AbortController();
    one.clock.schedule(3_000, () => abort.abort(reason));
    return one.lock('x').acquire({ signal: abort.signal });
  };

/** The virtual milliseconds that `close()` takes. */
async function timeToClose(cluster: TestCluster, client: Leasehold): Promise<number> {
  const start = client.clock.now();
  await cluster.settled(client.close());
  return client.clock.now() - start;
}

describe.each(['15s', '5m'] as const)(
  'behind a dead holder with a TTL of %s',
  { tags: 'long' },
  (ttl) => {
    it.each<[string, Call, Call?]>([
      ['a lock', lock],
      ['a timeout of 100 ms', (one) => one.lock('x').acquire({ timeout: '100ms' })],
      ['a signal that times out', abortedBy(new DOMException('late', 'TimeoutError'))],
      ['a lock-delay', (one) => one.lock('x', DELAYED).acquire(SHORT)],
      ['a semaphore', (one) => one.semaphore('x', { permits: 1 }).acquire(SHORT)],
      ['a dead writer', (one) => one.readWriteLock('x').read.acquire(SHORT), lock],
      ['a dead reader', lock, (one) => one.readWriteLock('x').read.acquire()],
      ['lockAll', (one) => one.lockAll(['x', 'y', 'z'], DELAYED).acquire(SHORT)],
    ])(
      'the first run says why it fails, and the second succeeds: %s',
      async (_, call, hold = call) => {
        await using cluster = new TestCluster();
        const dead = cluster.process('dead', { ttl });
        await cluster.settled(hold(dead.leasehold));
        dead.crash();
        await cluster.advance('30s');
        const { leasehold, events } = cluster.process('first');
        await cluster.settled(rejection(call(leasehold)));
        await cluster.settled(leasehold.close());
        expect(events).toContainEqual(
          expect.objectContaining({ type: 'close-recovers', lock: 'x' }),
        );
        expect(await cluster.settled(outcomeOf(call(cluster.process('second').leasehold)))).toBe(
          'done',
        );
      },
    );
  },
);

describe('close() after a wait has failed', () => {
  /** The holder has a TTL of 5 minutes, and has been paused for one. */
  async function behindSilentHolder(cluster: TestCluster, call = lock) {
    const holder = cluster.process('holder', { ttl: '5m' });
    const held = await cluster.settled(holder.leasehold.lock('x').acquire());
    holder.pause();
    await cluster.advance('1m');
    const waiter = cluster.process('waiter');
    const error = await cluster.settled(rejection(call(waiter.leasehold)));
    return { holder, held, waiter, client: waiter.leasehold, error };
  }

  it('observes the holder for a whole TTL, however old its last renewal is', async () => {
    await using cluster = new TestCluster();
    const { client, error } = await behindSilentHolder(cluster);
    expect(error).toEqual(failure('TIMEOUT', /3000 ms: .* seems dead.* more than 5 min$/));
    expect(await timeToClose(cluster, client)).toBeGreaterThan(297_000);
    expect(cluster.holders('x')).toEqual([]);
  });

  it('resolves in a test that does not move the time, and frees the lock once time moves', async () => {
    await using cluster = new TestCluster();
    const { client } = await behindSilentHolder(cluster);
    await client.close();
    expect(cluster.holders('x')).toEqual(['holder']);
    await cluster.advance('5m');
    expect(cluster.holders('x')).toEqual([]);
  });

  it('stays while a test moves the time in steps', async () => {
    await using cluster = new TestCluster();
    const { client } = await behindSilentHolder(cluster);
    const holdersAtClose = client.close().then(() => cluster.holders('x'));
    for (let minute = 0; minute < 5; minute += 1) await cluster.advance('1m');
    expect(await holdersAtClose).toEqual([]);
  });

  it('ends when the holder renews, and leaves it the lock', async () => {
    await using cluster = new TestCluster();
    const { client, holder, held } = await behindSilentHolder(cluster);
    client.clock.schedule(5_000, () => holder.resume());
    expect(await timeToClose(cluster, client)).toBeLessThan(6_000);
    expect([held.valid, cluster.holders('x')]).toEqual([true, ['holder']]);
  });

  it('ends at a signal', async () => {
    await using cluster = new TestCluster();
    const { client } = await behindSilentHolder(cluster);
    client.clock.schedule(5_000, () => void client.shutdown.close('signal'));
    expect(await timeToClose(cluster, client)).toBeLessThan(5_100);
  });

  it('does not wait after an abort, which may be part of a shutdown', async () => {
    await using cluster = new TestCluster();
    const { client } = await behindSilentHolder(cluster, abortedBy(new Error('stop')));
    expect(await timeToClose(cluster, client)).toBeLessThan(100);
  });

  it('does not wait for a live holder', async () => {
    await using cluster = new TestCluster();
    await cluster.settled(lock(cluster.process('holder').leasehold));
    const { leasehold } = cluster.process('waiter');
    await cluster.settled(rejection(lock(leasehold)));
    expect(await timeToClose(cluster, leasehold)).toBeLessThan(100);
  });

  it('does not wait for a TTL during an outage', async () => {
    await using cluster = new TestCluster();
    const { client, waiter } = await behindSilentHolder(cluster);
    waiter.disconnect();
    expect(await timeToClose(cluster, client)).toBeLessThan(15_000);
  });

  it('also removes the waiters that died with the holder', async () => {
    await using cluster = new TestCluster();
    const dead = ['a', 'b', 'c', 'd', 'e', 'f'].map((name) => cluster.process(name));
    for (const { leasehold } of dead) void outcomeOf(leasehold.lock('x').acquire());
    await cluster.advance('5s');
    for (const one of dead) one.crash();
    await cluster.advance('1h');
    const { leasehold } = cluster.process('first');
    await cluster.settled(rejection(lock(leasehold)));
    expect(await timeToClose(cluster, leasehold)).toBeLessThan(17_000);
    expect([...cluster.holders('x'), ...cluster.waiters('x')]).toEqual([]);
  });
});
