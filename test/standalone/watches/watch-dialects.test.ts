import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { Leasehold } from '../../../src/client/leasehold.ts';
import { untilAborted } from '../../../src/util/abort.ts';
import type { WatchDialect } from '../../../src/testing/api-server/watches.ts';
import { DirectNetwork } from '../../../src/testing/virtual/direct-network.ts';
import { TestProcess } from '../../../src/testing/test-process.ts';
import { LEASES, TestApiServer } from '../testing/api-server-fixture.ts';
import { TTL, collected, rejection } from '../support/world/helpers.ts';

/** A lock or a leadership that one process holds while another process waits. */
interface Held {
  release(): Promise<unknown>;
}
type Take = (client: Leasehold) => Promise<Held>;

const PRIMITIVES: readonly (readonly [name: string, first: Take, next: Take])[] = [
  ['a lock', (client) => client.lock('x').acquire(), (client) => client.lock('x').acquire()],
  [
    'a read lock',
    (client) => client.readWriteLock('x').read.acquire(),
    (client) => client.readWriteLock('x').write.acquire(),
  ],
  [
    'a write lock',
    (client) => client.readWriteLock('x').write.acquire(),
    (client) => client.readWriteLock('x').read.acquire(),
  ],
  [
    'a semaphore',
    (client) => client.semaphore('x', { permits: 2 }).acquire({ permits: 2 }),
    (client) => client.semaphore('x', { permits: 2 }).acquire(),
  ],
  [
    'one of several locks',
    (client) => client.lock('y').acquire(),
    (client) => client.lockAll(['x', 'y', 'z']).acquire(),
  ],
  ['an election', lead, lead],
];

async function lead(client: Leasehold): Promise<Held> {
  const term = await client.election('x').acquire();
  return { release: () => term.resign() };
}

let served: TestApiServer;
let requests: number;

function process(name: string): TestProcess {
  return new TestProcess(
    name,
    { handler: served.handler, time: served.time, network: new DirectNetwork() },
    {},
  );
}

/** Returns how many milliseconds of virtual time pass until the promise resolves. */
async function timeOf(promise: Promise<unknown>): Promise<number> {
  const from = served.time.now;
  await served.time.settled(promise, 120_000);
  return served.time.now - from;
}

beforeEach(() => {
  served = new TestApiServer();
  requests = 0;
  const handle = served.handler.handle.bind(served.handler);
  served.handler.handle = (...given) => {
    requests += 1;
    return handle(...given);
  };
});

afterEach(() => {
  served.handler.close();
});

interface Limits {
  /**
   * Maximum delays in milliseconds: `release` for a handover, `news` for notifying an observer, and `death` for
   * detecting a dead process.
   */
  readonly release: number;
  readonly news: number;
  readonly death: number;
  /** The maximum number of requests per minute while 20 locks are held and one of them has a waiter. */
  readonly quiet: number;
}

const BY_WATCH: Limits = { release: 10, news: 10, death: TTL + 3_000, quiet: 60 };

describe.each<[WatchDialect, Limits]>([
  ['full', BY_WATCH],
  ['no-watch-list', BY_WATCH],
  ['no-watch-progress', BY_WATCH],
  // A proxy buffers all watch events, so clients find changes only by polling.
  ['held-back', { release: 5_000, news: 5_000, death: 2 * TTL, quiet: 240 }],
  // A proxy forwards only the initial events of each watch. Observers cannot detect that later events are missing, so
  // they find changes only by polling once per minute.
  ['begun', { release: 5_000, news: 60_000, death: 2 * TTL, quiet: 240 }],
])('on an API server with the watch behaviour "%s"', (dialect, limits) => {
  let first: TestProcess;
  let next: TestProcess;

  beforeEach(() => {
    served.handler.watchDialect = dialect;
    first = process('first');
    next = process('next');
  });

  it.each(PRIMITIVES)(
    '%s goes to the next waiter after a release',
    { tags: 'long' },
    async (_, take, takeNext) => {
      const held = await served.time.settled(take(first.leasehold));
      const waiting = takeNext(next.leasehold);
      await served.time.advance(30_000);
      await served.time.settled(held.release());
      expect(await timeOf(waiting)).toBeLessThanOrEqual(limits.release);
    },
  );

  it.each(PRIMITIVES)(
    '%s goes to the next waiter after the holder dies',
    { tags: 'long' },
    async (_, take, takeNext) => {
      await served.time.settled(take(first.leasehold));
      const waiting = takeNext(next.leasehold);
      await served.time.advance(30_000);
      first.crash();
      expect(await timeOf(waiting)).toBeLessThanOrEqual(limits.death);
    },
  );

  it.each(PRIMITIVES)(
    '%s is never taken from a live holder',
    { tags: 'long' },
    async (_, take, takeNext) => {
      await served.time.settled(take(first.leasehold));
      let isTaken = false;
      const waiting = takeNext(next.leasehold).then(() => (isTaken = true));
      waiting.catch(() => undefined);
      await served.time.advance(600_000);
      expect(isTaken).toBe(false);
    },
  );

  it('another process continues a job if the process that runs the job dies', async () => {
    const options = { every: '10s', atMost: '10m', catchUp: 'last' } as const;
    const running = Promise.withResolvers<undefined>();
    void first.leasehold.job('x', options).run(() => {
      running.resolve(undefined);
      return new Promise(() => undefined);
    });
    await served.time.settled(running.promise);
    const taken = Promise.withResolvers<undefined>();
    void next.leasehold.job('x', options).run(() => taken.resolve(undefined));
    await served.time.advance(30_000);
    first.crash();
    // Without a working watch, a process polls. It starts its TTL countdown only when the last renewal is two TTLs old,
    // so the takeover is slow.
    expect(await timeOf(taken.promise)).toBeLessThanOrEqual(5 * TTL);
  });

  it(
    'long-held locks cause no requests except session renewals and occasional polls',
    { tags: 'long' },
    async () => {
      const names = Array.from({ length: 20 }, (_, index) => `quiet-${index}`);
      await served.time.settled(
        Promise.all(names.map((name) => first.leasehold.lock(name).acquire())),
      );
      void next.leasehold.lock('quiet-0').acquire();
      await served.time.advance(60_000);
      // Write other Leases, so that the resourceVersions of the locks drop out of the API server's watch cache.
      for (let count = 0; count < 200; count += 1) served.create(`other-${count}`);
      first.reconnect();
      await served.time.advance(60_000);
      const before = requests;
      await served.time.advance(60_000);
      expect(requests - before).toBeLessThan(limits.quiet);
    },
  );

  it('a group reports when members join, leave or die', async () => {
    const group = next.leasehold.group('x');
    await served.time.settled(group.join());
    const third = process('third');
    const seen = collected(group.observe(), ({ members }) => members.length);
    await served.time.advance(30_000);
    const joined = await served.time.settled(third.leasehold.group('x').join());
    await served.time.settled(first.leasehold.group('x').join());
    await served.time.advance(limits.release);
    expect(seen.at(-1)).toBe(3);
    await served.time.settled(joined.leave());
    await served.time.advance(limits.release);
    expect(seen.at(-1)).toBe(2);
    await served.time.advance(30_000);
    first.crash();
    await served.time.advance(limits.death);
    expect(seen.at(-1)).toBe(1);
  });

  it("a group is reported as empty after its only member leaves, even if the member's session was deleted", async () => {
    const group = next.leasehold.group('x');
    const membership = await served.time.settled(group.join());
    const [member] = await served.time.settled(group.members());
    served.send('DELETE', `${LEASES}/${member?.session ?? ''}`);
    await served.time.advance(TTL / 2);
    await served.time.settled(membership.leave());
    expect((await served.time.settled(group.observe().next())).value?.members).toEqual([]);
  });

  it('the shards of a dead process move to the remaining processes', { tags: 'long' }, async () => {
    const working = new Map<string, Set<number>>();
    const run = ({ name, leasehold }: TestProcess): void => {
      const own = new Set<number>();
      working.set(name, own);
      const work = async ({ shard, signal }: { shard: number; signal: AbortSignal }) => {
        own.add(shard);
        await untilAborted(signal);
        own.delete(shard);
      };
      void leasehold.shards('x', { count: 4 }).run(work);
    };
    run(first);
    run(next);
    await served.time.advance(60_000);
    expect([...working.values()].map(({ size }) => size)).toEqual([2, 2]);
    first.crash();
    // The member's death is detected first, and then the locks of its shards are recovered.
    await served.time.advance(limits.death + limits.release);
    expect(working.get('next')?.size).toBe(4);
  });

  it('a latch opens for its waiters', async () => {
    const waiting = next.leasehold.latch('x', { count: 1 }).wait();
    await served.time.advance(30_000);
    await served.time.settled(first.leasehold.latch('x', { count: 1 }).countDown());
    expect(await timeOf(waiting)).toBeLessThanOrEqual(limits.news);
  });

  it('an API server outage is reported once, and not again after it has ended', async () => {
    void next.leasehold.latch('x', { count: 1 }).wait();
    next.disconnect();
    await served.time.advance(30_000);
    next.reconnect();
    await served.time.advance(30_000);
    const reported = [...next.events];
    expect(reported.filter(({ type }) => type !== 'api-health')).toMatchObject([
      { type: 'api-trouble' },
    ]);
    await served.time.advance(600_000);
    expect(next.events).toEqual(reported);
  });

  it(
    'observers keep working after API server restarts that temporarily deny all requests',
    { tags: 'long' },
    async () => {
      await served.time.settled(lead(first.leasehold));
      await served.time.settled(first.leasehold.group('g').join());
      const { leasehold } = next;
      const observed = [leasehold.election('x').observe(), leasehold.group('g').observe()];
      await served.time.settled(Promise.all(observed.map((one) => one.next())));
      const changes = Promise.all(observed.map((one) => one.next()));
      const handle = served.handler.handle.bind(served.handler);
      const body = JSON.stringify({ kind: 'Status', code: 403, reason: 'Forbidden', message: '' });
      for (let restarts = 0; restarts < 10; restarts += 1) {
        served.handler.handle = () => ({ status: 403, headers: {}, body });
        next.reconnect();
        await served.time.advance(3_000);
        served.handler.handle = handle;
        await served.time.advance(50_000);
      }
      first.crash();
      expect(await served.time.settled(changes, 120_000)).toHaveLength(2);
    },
  );

  it('a barrier lets all parties pass, and fails with BROKEN when a waiting party dies', async () => {
    const arrive = ({ leasehold }: TestProcess): Promise<void> =>
      leasehold.barrier('x', { parties: 3 }).arrive();
    const third = process('third');
    const passing = [arrive(first), arrive(next)];
    await served.time.advance(30_000);
    await served.time.settled(arrive(third));
    expect(await timeOf(Promise.all(passing))).toBeLessThanOrEqual(limits.news);
    void arrive(first);
    const breaking = rejection(arrive(next));
    await served.time.advance(30_000);
    first.crash();
    expect(await timeOf(breaking)).toBeLessThanOrEqual(limits.death);
    expect(await breaking).toMatchObject({ code: 'BROKEN' });
  });
});
