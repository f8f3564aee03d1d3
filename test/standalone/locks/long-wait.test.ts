import { AsyncLocalStorage } from 'node:async_hooks';
import { describe, expect, it } from 'vitest';
import {
  TestCluster,
  type TestProcess,
  type TestProcessOptions,
} from '../../../src/testing/index.ts';
import type { Duration } from '../../../src/index.ts';
import { TEXTS } from '../../../src/client/log.ts';
import { pause } from '../../../src/util/clock.ts';

const WAIT_EVENTS = ['long-wait', 'holder-silent', 'close-waits'] as const;

/** The log lines that a process has written about long waits. */
function waitLogLines({ events }: TestProcess): string[] {
  return events.flatMap((event) => {
    const type = WAIT_EVENTS.find((one) => one === event.type);
    return type ? [(TEXTS[type] as (of: typeof event) => string)(event)] : [];
  });
}

/** The messages of the errors with which these waits fail. */
async function errorsOf(
  cluster: TestCluster,
  waits: readonly Promise<unknown>[],
): Promise<readonly string[]> {
  const results = await cluster.settled(Promise.allSettled(waits));
  return results.map((result) => (result.status === 'rejected' ? String(result.reason) : 'none'));
}

const neverEnds = (): Promise<void> => new Promise(() => undefined);

describe('a long wait', () => {
  it('logs the holder once after 5 s, and does not report a live holder as dead', async () => {
    await using cluster = new TestCluster();
    const [holder, waiter] = [cluster.process('web-1'), cluster.process('web-2')];
    await cluster.settled(holder.leasehold.lock('x').acquire());
    await cluster.advance('3m');
    void waiter.leasehold.lock('x').acquire();
    await cluster.advance('4s');
    expect(waitLogLines(waiter)).toEqual([]);
    await cluster.advance('10m');
    expect(waitLogLines(waiter)).toEqual([
      expect.stringMatching(
        /^still waiting for lock x after 5\.\d s: held by web-1-\w+ for 3 min$/,
      ),
    ]);
  });

  it('logs that the holder seems dead before the lock becomes free', async () => {
    await using cluster = new TestCluster();
    const [holder, waiter] = [cluster.process('web-1'), cluster.process('web-2')];
    await cluster.settled(holder.leasehold.lock('x').acquire());
    holder.crash();
    const acquired = waiter.leasehold.lock('x').acquire();
    await cluster.advance('10s');
    expect(waitLogLines(waiter)).toEqual([
      expect.stringMatching(/^still waiting for lock x after 5\.\d s: held by web-1-\w+ for 5 s$/),
      expect.stringMatching(
        /^waiting for lock x: its holder web-1-\w+ seems dead, and loses it in 7\.\d s unless/,
      ),
    ]);
    await cluster.settled(acquired);
    expect(waitLogLines(waiter)).toHaveLength(2);
  });

  it(
    'keeps checking a dead holder even if floating-point rounding reduces the check interval to zero',
    { tags: 'long' },
    async () => {
      // Virtual time starts at 1,000,000 ms. Advance the time to 5 s before 2^20 ms, where floating-point precision
      // halves. The waiter's checks of the dead holder then begin just as the precision changes.
      const justBefore = 2 ** 20 - 1_000_000 - 5_000;
      for (let part = 1; part <= 50; part += 1) {
        await using cluster = new TestCluster();
        const [holder, waiter] = [cluster.process('web-1'), cluster.process('web-2')];
        await cluster.advance(justBefore + part / 51);
        await cluster.settled(holder.leasehold.lock('x').acquire());
        holder.crash();
        const acquired = waiter.leasehold.lock('x').acquire();
        await cluster.settled(acquired);
        expect(waitLogLines(waiter)).toHaveLength(2);
      }
    },
  );

  it('in close() is reported after 5 s, with the names of the callbacks that are still running', async () => {
    await using cluster = new TestCluster();
    const { leasehold, events } = cluster.process('web-1');
    void leasehold.lock('x').run(neverEnds);
    void leasehold.server('orders').lock('y').run(neverEnds);
    void leasehold.semaphore('z', { permits: 2 }).run(neverEnds);
    void leasehold.job('report', { every: '1s', atMost: '1h' }).run(neverEnds);
    void leasehold.election('leader').run(neverEnds);
    cluster.server('orders');
    await cluster.advance('10s');
    void leasehold.close();
    await cluster.advance('4s');
    expect(events.filter(({ type }) => type === 'close-waits')).toEqual([]);
    await cluster.advance('1m');
    const work = ['lock x', 'lock y', 'semaphore z', 'job report', 'election leader'];
    expect(events.filter(({ type }) => type === 'close-waits')).toEqual([
      { type: 'close-waits', work, waitedMs: 5_000 },
    ]);
  });
});

describe('the message of a TIMEOUT error', () => {
  const HELD = /held by web-1-\w+ for 3 min/;

  it('names the holder and how long it has held the lock', async () => {
    await using cluster = new TestCluster();
    const [holder, waiter] = [
      cluster.process('web-1').leasehold,
      cluster.process('web-2').leasehold,
    ];
    await cluster.settled(holder.lock('x').acquire());
    await cluster.settled(holder.semaphore('s', { permits: 1 }).acquire());
    await cluster.advance('3m');
    const waits = [
      waiter.lock('x').run(neverEnds, { timeout: '2s' }),
      waiter.readWriteLock('x').read.acquire({ timeout: '2s' }),
      waiter.semaphore('s', { permits: 1 }).acquire({ timeout: '2s' }),
      waiter.lockAll(['a', 'x']).acquire({ timeout: '2s' }),
    ];
    for (const error of await errorsOf(cluster, waits)) expect(error).toMatch(HELD);
  });

  it('says whether this process or another one holds the lock, also on a lock server', async () => {
    await using cluster = new TestCluster();
    cluster.server('orders');
    const [a, b] = [cluster.process('a').leasehold, cluster.process('b').leasehold];
    for (const locks of [a, a.server('orders')]) {
      await cluster.settled(locks.lock('x').acquire());
      await cluster.advance('3s');
      await expect(cluster.settled(locks.lock('x').acquire({ timeout: '2s' }))).rejects.toThrow(
        'lock x was not granted within 2000 ms: held by another call of this process for 5 s',
      );
    }
    const far = b.server('orders').lock('x').acquire({ timeout: '2s' });
    await expect(cluster.settled(far)).rejects.toThrow(/2000 ms: another process holds the lock$/);
  });

  it('explains that numbers are milliseconds if the timeout is a small number such as 30', async () => {
    await using cluster = new TestCluster();
    const [a, b] = [cluster.process('a').leasehold, cluster.process('b').leasehold];
    await cluster.settled(a.lock('x').acquire());
    const HINT = "; numbers are milliseconds: for seconds, write '30s'";
    const waits = (timeout: Duration) => [
      b.lock('x').acquire({ timeout }),
      b.lockAll(['w', 'x']).acquire({ timeout }),
      b.latch('l', { count: 1 }).wait({ timeout }),
    ];
    for (const error of await errorsOf(cluster, waits(30))) {
      expect(error.split(HINT)).toEqual([expect.anything(), '']);
    }
    for (const error of await errorsOf(cluster, waits('30ms'))) {
      expect(error).not.toContain('milliseconds');
    }
  });
});

describe.each([
  ['in Leases', undefined],
  ['on a lock server', 'orders'],
])('%s', (_, server) => {
  function start(cluster: TestCluster, name: string, options?: TestProcessOptions) {
    const process = cluster.process(name, options);
    const { leasehold, events } = process;
    const lock = (server ? leasehold.server(server) : leasehold).lock('x');
    return { process, lock, eventsOf: (type: string) => events.filter((one) => one.type === type) };
  }
  function newCluster(): TestCluster {
    const cluster = new TestCluster();
    if (server) cluster.server(server);
    return cluster;
  }
  const where = { lock: 'x', ...(server && { server }) };

  it(
    '20 callers behind their own process share one long-wait, and a later wait gets another',
    { tags: 'long' },
    async () => {
      await using cluster = newCluster();
      const { process, lock, eventsOf } = start(cluster, 'a');
      for (const rounds of [1, 2]) {
        const held = await cluster.settled(lock.acquire());
        const calls = Array.from({ length: 20 }, () => lock.run(() => undefined));
        await cluster.advance('10m');
        await held.release();
        await cluster.settled(Promise.all(calls));
        expect(eventsOf('long-wait')).toHaveLength(rounds);
      }
      expect(eventsOf('long-wait')[0]).toMatchObject({ ...where, waitedMs: 5_000 });
      expect(waitLogLines(process)[0]).toMatch(/held by another call of this process for 5 s$/);
    },
  );

  it('a wait behind another process emits long-wait', async () => {
    await using cluster = newCluster();
    await cluster.settled(start(cluster, 'a').lock.acquire());
    const { lock, eventsOf } = start(cluster, 'b');
    void lock.acquire();
    await cluster.advance('1m');
    expect(eventsOf('long-wait')).toMatchObject([where]);
  });

  it('a busy lock whose callers each wait briefly emits no long-wait', async () => {
    await using cluster = newCluster();
    const { process, lock, eventsOf } = start(cluster, 'a');
    const loop = async (): Promise<void> => {
      for (let turn = 0; turn < 10; turn += 1)
        await lock.run(() => pause(process.leasehold.clock, 1_000));
    };
    await cluster.settled(Promise.all([loop(), loop(), loop()]));
    expect([eventsOf('acquired').length, eventsOf('long-wait')]).toEqual([30, []]);
  });

  it('each failed wait emits one wait-failed in the async context of its caller, and a taken lock none', async () => {
    await using cluster = newCluster();
    await cluster.settled(start(cluster, 'a').lock.acquire());
    const request = new AsyncLocalStorage<string>();
    const seen: unknown[] = [];
    const { process, lock, eventsOf } = start(cluster, 'b', {
      onEvent: (event) => {
        if (event.type === 'wait-failed') seen.push([request.getStore(), event.code]);
      },
    });
    const abort = new AbortController();
    const calls = Promise.allSettled([
      request.run('try', () => lock.tryAcquire()),
      request.run('timed', () => lock.acquire({ timeout: '2s' })),
      request.run('canceled', () => lock.acquire({ signal: abort.signal })),
      request.run('last', () => lock.acquire()),
    ]);
    await cluster.advance('3s');
    abort.abort();
    await cluster.settled(Promise.all([process.leasehold.close(), calls]));
    expect(seen).toEqual([
      ['timed', 'TIMEOUT'],
      ['canceled', 'ABORTED'],
      ['last', 'CLOSED'],
    ]);
    expect(eventsOf('wait-failed')[0]).toMatchObject({ ...where, waitedMs: 2_000 });
  });

  it('a try in an outage emits wait-failed', async () => {
    await using cluster = newCluster();
    const { process, lock, eventsOf } = start(cluster, 'a');
    process.disconnect();
    await errorsOf(cluster, [lock.tryAcquire()]);
    expect(eventsOf('wait-failed')).toMatchObject([
      { code: server ? 'SERVER_UNREACHABLE' : 'API_UNREACHABLE' },
    ]);
  });

  it('the end of an expired or a lost hold says so, and how long it was held', async () => {
    await using cluster = newCluster();
    const { process, lock, eventsOf } = start(cluster, 'a');
    await cluster.settled(lock.acquire({ atMost: '2s' }));
    await cluster.settled(lock.acquire());
    process.disconnect();
    await cluster.advance('1m');
    expect(eventsOf('released')).toMatchObject([{ isExpired: true, heldMs: 2_000 }]);
    expect(eventsOf('lost')).toMatchObject([
      { heldMs: expect.toSatisfy((ms: number) => ms > 1_000) as number },
    ]);
  });
});

it('a request that a resize has made too large is reported at once, and the advised resize ends the block', async () => {
  await using cluster = new TestCluster();
  const [large, small] = [cluster.process('large'), cluster.process('small')];
  const gpusOf = ({ leasehold }: TestProcess) => leasehold.semaphore('gpus', { permits: 4 });
  const held = await cluster.settled(gpusOf(small).acquire({ permits: 4 }));
  const calls = [gpusOf(large).run(() => undefined, { permits: 3 })];
  await cluster.advance('1s');
  calls.push(gpusOf(small).run(() => undefined));
  await cluster.advance('1m');
  await cluster.settled(
    gpusOf(small)
      .resize(2)
      .then(() => held.release()),
  );
  await cluster.advance('1s');
  const advice =
    /needs 3 permits, but it was resized to 2; .* leasehold resize gpus --permits 3 --stated 4 -n default$/;
  for (const process of [large, small])
    expect(waitLogLines(process)).toEqual([
      expect.stringMatching(/held by/),
      expect.stringMatching(advice),
    ]);
  expect(await errorsOf(cluster, [gpusOf(small).acquire({ timeout: '1s' })])).toEqual([
    expect.stringMatching(advice),
  ]);
  await cluster.settled(Promise.all([gpusOf(small).resize(3), ...calls]));
});
