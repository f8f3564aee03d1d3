import { afterEach, describe, expect, it, vi } from 'vitest';
import { TestCluster, type TestProcess } from '../../../src/testing/index.ts';
import { processWarnings } from '../support/diagnostics.ts';

afterEach(() => void vi.useRealTimers());

describe('the sleep of a test process', () => {
  it('ends after its duration, later in a paused process, and never in a crashed one', async () => {
    await using cluster = new TestCluster();
    const begin = cluster.now;
    const woken: Record<string, number> = {};
    const [, paused, crashed] = ['running', 'paused', 'crashed'].map((name) => {
      const process = cluster.process(name);
      void process.sleep('10s').then(() => (woken[name] = cluster.now - begin));
      return process;
    });
    paused?.pause();
    crashed?.crash();
    await cluster.advance('1m');
    paused?.resume();
    await cluster.advance('1m');
    expect(woken).toEqual({ running: 10_000, paused: 60_000 });
  });

  it('rejects with the reason of its signal', async () => {
    await using cluster = new TestCluster();
    const worker = cluster.process('worker');
    const begin = cluster.now;
    const slept: number[] = [];
    const running = worker.leasehold
      .lock('report')
      .run(
        ({ signal }) =>
          worker.sleep('1h', { signal }).finally(() => slept.push(cluster.now - begin)),
        { atMost: '1m' },
      );
    await expect(cluster.settled(running)).rejects.toMatchObject({ code: 'EXPIRED' });
    expect(slept).toEqual([60_000]);
  });
});

describe('a test cluster', () => {
  it('has the time of the ticks of a job', async () => {
    await using cluster = new TestCluster();
    const job = cluster.process('worker').leasehold.job('report', { every: '1h', atMost: '1m' });
    const runs: number[][] = [];
    void job.run(({ tick }) => void runs.push([tick.getTime(), cluster.now]));
    await cluster.advance('1h');
    const [[tick = NaN, now = NaN] = []] = runs;
    expect(tick).toBe(Date.parse('2026-01-01T01:00:00Z'));
    expect(Math.abs(now - tick)).toBeLessThan(3_000);
  });

  it('moves in step with fake timers that start at its time', async () => {
    await using cluster = new TestCluster();
    vi.useFakeTimers({ now: cluster.now });
    const begin = cluster.now;
    const starts: number[] = [];
    for (const name of ['first', 'second']) {
      void cluster
        .process(name)
        .leasehold.lock('report')
        .run(async () => {
          starts.push(Date.now() - begin);
          await new Promise((resolve) => setTimeout(resolve, 6_000));
        });
    }
    for (let step = 0; step < 130; step += 1) {
      await cluster.advance(100);
      await vi.advanceTimersByTimeAsync(100);
    }
    expect(starts).toEqual([0, 6_000]);
  });

  it('works with fake timers', async () => {
    vi.useFakeTimers();
    await using cluster = new TestCluster();
    const [first, second] = [cluster.process('first'), cluster.process('second')];
    await first.leasehold.lock('invoices').acquire();
    first.crash();
    await cluster.settled(second.leasehold.lock('invoices').acquire());
  });

  it('hands a lock over immediately even if queueMicrotask is faked', async () => {
    vi.useFakeTimers({ toFake: ['queueMicrotask', 'setTimeout', 'setImmediate'] });
    await using cluster = new TestCluster();
    const [first, second] = [cluster.process('first'), cluster.process('second')];
    const held = await first.leasehold.lock('invoices').acquire();
    void second.leasehold.lock('invoices').acquire();
    await cluster.advance(0);
    await held.release();
    await cluster.advance(0);
    expect(second.events.map(({ type }) => type)).toContain('acquired');
  });

  it('only warns if an onEvent handler throws', async () => {
    const warnings = processWarnings();
    await using cluster = new TestCluster();
    const { leasehold } = cluster.process('first', {
      onEvent: () => {
        throw new Error('a mistake');
      },
    });
    await leasehold.lock('invoices').run(() => undefined);
    expect(warnings).toHaveLength(1);
  });

  it('lists all shared holders in the order of acquisition', async () => {
    await using cluster = new TestCluster();
    for (const name of ['first', 'second', 'third']) {
      await cluster.process(name).leasehold.readWriteLock('config').read.acquire();
    }
    expect(cluster.holders('config')).toEqual(['first', 'second', 'third']);
    const writer = cluster.process('writer');
    const writing = writer.leasehold.readWriteLock('config').write.acquire();
    await cluster.advance(0);
    expect(cluster.waiters('config')).toEqual(['writer']);
    await Promise.allSettled([writer.leasehold.close(), writing]);
  });

  it('aborts the signal of a disconnected holder, and grants its lock to another process', async () => {
    await using cluster = new TestCluster();
    const first = cluster.process('first');
    const second = cluster.process('second');
    const held = await first.leasehold.lock('invoices').acquire();
    const { signal } = held;
    first.disconnect();
    await cluster.advance('12s');
    expect(signal.aborted).toBe(true);
    await cluster.settled(second.leasehold.lock('invoices').acquire());
    first.reconnect();
    const again = await cluster.settled(
      Promise.race([first.leasehold.lock('other').acquire(), Promise.resolve('waits')]),
    );
    expect(again).toBe('waits');
    await cluster.advance('30s');
    expect(cluster.holders('other')).toEqual(['first']);
  });

  it('isolates namespaces', async () => {
    await using cluster = new TestCluster();
    const [first, second] = [
      cluster.process('first'),
      cluster.process('second', { namespace: 'shop' }),
    ];
    await first.leasehold.lock('invoices').acquire();
    await second.leasehold.lock('invoices').acquire();
    expect(cluster.holders('invoices')).toEqual(['first']);
    expect(cluster.holders('invoices', { namespace: 'shop' })).toEqual(['second']);
    expect(() => cluster.process('third', { namespace: 'No Namespace' })).toThrow(TypeError);
  });
});

describe('a lock server in a test cluster', () => {
  it('grants free locks without advancing time, and reports holders and waiters', async () => {
    await using cluster = new TestCluster();
    cluster.server('orders');
    const [first, second] = [cluster.process('first'), cluster.process('second')];
    const lockOf = ({ leasehold }: TestProcess) => leasehold.server('orders').lock('order-17');
    const place = { server: 'orders' };
    const held = await lockOf(first).acquire();
    expect(await lockOf(second).tryAcquire()).toBeUndefined();
    const next = lockOf(second).acquire();
    await cluster.advance(0);
    expect(cluster.holders('order-17', place)).toEqual(['first']);
    expect(cluster.waiters('order-17', place)).toEqual(['second']);
    expect(cluster.holders('order-17')).toEqual([]);
    await held.release();
    await next;
    expect(cluster.holders('order-17', place)).toEqual(['second']);
    expect(cluster.waiters('order-17', place)).toEqual([]);
  });

  it.each(['crash', 'pause', 'disconnect'] as const)(
    'loses no lock when another server takes over after a %s',
    { tags: 'long' },
    async (fault) => {
      await using cluster = new TestCluster();
      const servers = [cluster.server('orders'), cluster.server('orders')];
      const { leasehold } = cluster.process('first');
      const locks = Array.from({ length: 20 }, (_, order) => `order-${order}`);
      const held = await cluster.settled(
        Promise.all(locks.map((lock) => leasehold.server('orders').lock(lock).acquire())),
      );
      await cluster.advance('1s');
      servers[0]?.[fault]();
      await cluster.advance('1m');
      expect(held.every(({ valid }) => valid)).toBe(true);
      for (const lock of locks) {
        expect(cluster.holders(lock, { server: 'orders' })).toEqual(['first']);
      }
    },
  );
});
