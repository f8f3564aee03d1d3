import { describe, expect, it } from 'vitest';
import type { Leasehold } from '../../../src/index.ts';
import { TestCluster, type TestProcess } from '../../../src/testing/index.ts';

type Wait = (client: Leasehold) => Promise<unknown>;

const HOURLY = { every: '1h', atMost: '10m' } as const;
const ONE = { permits: 1 } as const;
const noop = (): void => undefined;
const untilAborted = ({ signal }: { signal: AbortSignal }): Promise<void> =>
  new Promise((resolve) => signal.addEventListener('abort', () => resolve(), { once: true }));
const untilOver = async (observed: AsyncIterable<unknown>): Promise<void> => {
  for await (const _ of observed);
};

/** All that may wait for another process, which holds or leads `busy`. */
const WAITS: Record<string, Wait> = {
  'a lock': (client) => client.lock('busy').acquire(),
  'a lock to run under': (client) => client.lock('busy').run(() => undefined),
  'a lock of several': (client) => client.lockAll(['busy', 'free']).acquire(),
  'a read': (client) => client.readWriteLock('busy').read.acquire(),
  'a write': (client) => client.readWriteLock('busy').write.acquire(),
  'a semaphore': (client) => client.semaphore('busy-permits', { permits: 1 }).acquire(),
  'an election': (client) => client.election('busy-election').acquire(),
  'an election to run under': (client) => client.election('busy-election').run(untilAborted),
  'a latch': (client) => client.latch('imported', { count: 2 }).wait(),
  'a barrier': (client) => client.barrier('phase', { parties: 2 }).arrive(),
  'the next tick of a job': (client) => client.once('report', HOURLY).run(() => undefined),
  'shards that go to others': (client) => client.shards('orders', { count: 2 }).run(untilAborted),
};

/** Loops that end with the client. */
const LOOPS: Record<string, Wait> = {
  'the next leader': (client) => untilOver(client.election('busy-election').observe()),
  'a change of a group': (client) => untilOver(client.group('workers').observe()),
};

/** Those that wait for nobody else, and are refused once the client is being closed. */
const CALLS: Record<string, Wait> = {
  ...WAITS,
  'a try': (client) => client.lock('free').tryAcquire(),
  'a try of several': (client) => client.lockAll(['free']).tryAcquire(),
  'a try of a semaphore': (client) => client.semaphore('free', { permits: 1 }).tryAcquire(),
  'a counter': (client) => client.counter('orders').add(),
  'a count of a latch': (client) => client.latch('imported', { count: 2 }).countDown(),
  'a group': (client) => client.group('workers').join(),
  'the members of a group': (client) => client.group('workers').members(),
  'a try of a job': (client) => client.once('report', HOURLY).tryRun(() => undefined),
};

/** A process that has everything that others wait for, and one that has a lock and is about to end. */
async function two(cluster: TestCluster): Promise<TestProcess> {
  const { leasehold } = cluster.process('other');
  await leasehold.lock('busy').acquire();
  await leasehold.semaphore('busy-permits', { permits: 1 }).acquire();
  await leasehold.election('busy-election').acquire();
  const ending = cluster.process('ending');
  await ending.leasehold.lock('own').acquire();
  return ending;
}

/** What the process has still to give back, when its caller learns how the call has ended. */
function whatIsLeft(cluster: TestCluster, { name, events }: TestProcess): string[] {
  const locks = ['own', 'busy', 'busy-permits', 'free', 'a'];
  const named = locks.filter((lock) =>
    [...cluster.holders(lock), ...cluster.waiters(lock)].includes(name),
  );
  const hasSession = !events.some(({ type }) => type === 'session-ended');
  return [...named, ...(hasSession ? ['its session'] : [])];
}

describe('a program that may end by the rejection of its wait leaves nothing behind', () => {
  it.each(Object.entries({ ...WAITS, ...LOOPS }))(
    'for %s, when its client is closed',
    async (_, wait) => {
      await using cluster = new TestCluster();
      const ending = await two(cluster);
      let left: string[] | undefined;
      const told = (): void => void (left = whatIsLeft(cluster, ending));
      wait(ending.leasehold).then(told, told);
      await cluster.advance('5s');
      expect(left).toBeUndefined();
      await cluster.settled(ending.leasehold.close());
      await cluster.advance(0);
      expect(left).toEqual([]);
    },
  );

  it.each(Object.entries(CALLS))('for %s, called while it is closed', async (_, call) => {
    await using cluster = new TestCluster();
    const ending = await two(cluster);
    const closing = ending.leasehold.close();
    let left: string[] | undefined;
    const refused = call(ending.leasehold).catch((error: unknown) => {
      left = whatIsLeft(cluster, ending);
      return error;
    });
    await cluster.settled(closing);
    expect(await cluster.settled(refused)).toMatchObject({ code: 'CLOSED' });
    expect(left).toEqual([]);
  });

  it.each<[string, Wait]>([
    ['a lock', (client) => client.lock('busy').acquire({ timeout: '5s' })],
    ['a lock of several', (client) => client.lockAll(['a', 'busy']).run(noop, { timeout: '5s' })],
    ['a read', (client) => client.readWriteLock('busy').read.acquire({ timeout: '5s' })],
    ['permits', (client) => client.semaphore('busy-permits', ONE).acquire({ timeout: '5s' })],
  ])('for %s that was not granted in time', async (_, wait) => {
    await using cluster = new TestCluster();
    const { leasehold } = cluster.process('other');
    await leasehold.lock('busy').acquire();
    await leasehold.semaphore('busy-permits', ONE).acquire();
    const ending = cluster.process('ending');
    let left: string[] | undefined;
    wait(ending.leasehold).catch(() => (left = whatIsLeft(cluster, ending)));
    await cluster.advance('4s');
    expect(whatIsLeft(cluster, ending).length).toBeGreaterThan(1);
    await cluster.advance('2s');
    expect(left).toEqual(['its session']);
  });

  it('nor does work that takes its time to end', async () => {
    await using cluster = new TestCluster();
    const ending = await two(cluster);
    const { leasehold } = ending;
    const done: PromiseWithResolvers<void> = Promise.withResolvers();
    const working = leasehold.lock('work').run(() => done.promise);
    let left: string[] | undefined;
    leasehold
      .lock('busy')
      .acquire()
      .catch(() => (left = whatIsLeft(cluster, ending)));
    await cluster.advance('1s');
    const closing = leasehold.close();
    await cluster.advance('4s');
    expect(left).toBeUndefined();
    expect(cluster.waiters('busy')).toEqual([]);
    done.resolve();
    await cluster.settled(Promise.all([working, closing]));
    expect(left).toEqual([]);
  });
});

it.each([
  ['inside of the work', '1s'],
  ['outside of it', '6s'],
])(
  'a client that is being closed does not wait for work that waits for it, where the call was made %s',
  async (where, within) => {
    await using cluster = new TestCluster();
    const { leasehold } = await two(cluster);
    const wait = (): Promise<unknown> => leasehold.lock('busy').acquire();
    const outside = where === 'outside of it' ? wait() : undefined;
    const working = leasehold.lock('work').run(() => outside ?? wait());
    const refused = working.catch((error: unknown) => error);
    await cluster.advance('1s');
    let isClosed = false;
    void leasehold.close().then(() => (isClosed = true));
    await cluster.advance(within);
    expect(isClosed).toBe(true);
    expect(await refused).toMatchObject({ code: 'CLOSED' });
  },
);

it('a wait is refused in the end where the API server does not answer', async () => {
  await using cluster = new TestCluster();
  const ending = await two(cluster);
  let refusal: unknown;
  const waiting = ending.leasehold.lock('busy').acquire();
  waiting.catch((error: unknown) => (refusal = error));
  await cluster.advance('1s');
  ending.disconnect();
  void ending.leasehold.close();
  await cluster.advance('20s');
  expect(refusal).toMatchObject({ code: 'CLOSED' });
});
