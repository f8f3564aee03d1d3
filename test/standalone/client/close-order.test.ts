import { describe, expect, it } from 'vitest';
import type { Leasehold } from '../../../src/index.ts';
import { TestCluster, type TestProcess } from '../../../src/testing/index.ts';

type Wait = (client: Leasehold) => Promise<unknown>;

const HOURLY = { every: '1h', atMost: '10m' } as const;
const ONE = { permits: 1 } as const;
const noop = (): void => undefined;
const untilAborted = ({ signal }: { signal: AbortSignal }): Promise<void> =>
  new Promise((resolve) => signal.addEventListener('abort', () => resolve(), { once: true }));
const drain = async (observed: AsyncIterable<unknown>): Promise<void> => {
  for await (const _ of observed);
};

/**
 * The calls that can block. Most of them wait for a lock or election whose name starts with `busy`. Another process
 * holds these locks and leads the election.
 */
const WAITS: Record<string, Wait> = {
  'a lock': (client) => client.lock('busy').acquire(),
  'a lock with run()': (client) => client.lock('busy').run(() => undefined),
  'lockAll()': (client) => client.lockAll(['busy', 'free']).acquire(),
  'a read lock': (client) => client.readWriteLock('busy').read.acquire(),
  'a write lock': (client) => client.readWriteLock('busy').write.acquire(),
  'a semaphore': (client) => client.semaphore('busy-permits', { permits: 1 }).acquire(),
  'an election': (client) => client.election('busy-election').acquire(),
  'an election with run()': (client) => client.election('busy-election').run(untilAborted),
  'a latch': (client) => client.latch('imported', { count: 2 }).wait(),
  'a barrier': (client) => client.barrier('phase', { parties: 2 }).arrive(),
  'the next tick of a job': (client) => client.job('report', HOURLY).run(() => undefined),
  'shards with run()': (client) => client.shards('orders', { count: 2 }).run(untilAborted),
};

/** Calls that loop over `observe()` until the client is closed. */
const LOOPS: Record<string, Wait> = {
  'the next leader': (client) => drain(client.election('busy-election').observe()),
  'a change of a group': (client) => drain(client.group('workers').observe()),
};

/** All calls that are rejected while the client is closing, including those that never block. */
const CALLS: Record<string, Wait> = {
  ...WAITS,
  'a lock with tryAcquire()': (client) => client.lock('free').tryAcquire(),
  'lockAll() with tryAcquire()': (client) => client.lockAll(['free']).tryAcquire(),
  'a semaphore with tryAcquire()': (client) =>
    client.semaphore('free', { permits: 1 }).tryAcquire(),
  'a counter increment': (client) => client.counter('orders').add(),
  'a latch countdown': (client) => client.latch('imported', { count: 2 }).countDown(),
  'a group membership': (client) => client.group('workers').join(),
  'the member list of a group': (client) => client.group('workers').members(),
  'a job with tryRun()': (client) => client.job('report', HOURLY).tryRun(() => undefined),
};

/**
 * Starts two processes, and returns the second process. The first process holds the locks and leads the election whose
 * names start with `busy`. The second process holds the lock `own`, and the test closes it.
 */
async function startTwoProcesses(cluster: TestCluster): Promise<TestProcess> {
  const { leasehold } = cluster.process('other');
  await leasehold.lock('busy').acquire();
  await leasehold.semaphore('busy-permits', { permits: 1 }).acquire();
  await leasehold.election('busy-election').acquire();
  const ending = cluster.process('ending');
  await ending.leasehold.lock('own').acquire();
  return ending;
}

/** Lists the locks and the session that the process has not released yet. */
function unreleased(cluster: TestCluster, { name, events }: TestProcess): string[] {
  const locks = ['own', 'busy', 'busy-permits', 'free', 'a'];
  const named = locks.filter((lock) =>
    [...cluster.holders(lock), ...cluster.waiters(lock)].includes(name),
  );
  const hasSession = !events.some(({ type }) => type === 'session-ended');
  return [...named, ...(hasSession ? ['its session'] : [])];
}

describe("a pending call settles only after the client's cleanup, so that the program can safely exit", () => {
  it.each(Object.entries({ ...WAITS, ...LOOPS }))(
    'when the client is closed while waiting for %s',
    { tags: 'long' },
    async (_, wait) => {
      await using cluster = new TestCluster();
      const ending = await startTwoProcesses(cluster);
      let left: string[] | undefined;
      const onSettled = (): void => void (left = unreleased(cluster, ending));
      wait(ending.leasehold).then(onSettled, onSettled);
      await cluster.advance('5s');
      expect(left).toBeUndefined();
      await cluster.settled(ending.leasehold.close());
      await cluster.advance(0);
      expect(left).toEqual([]);
    },
  );

  it.each(Object.entries(CALLS))(
    'when %s is requested while the client is closing',
    async (_, call) => {
      await using cluster = new TestCluster();
      const ending = await startTwoProcesses(cluster);
      const closing = ending.leasehold.close();
      let left: string[] | undefined;
      const refused = call(ending.leasehold).catch((error: unknown) => {
        left = unreleased(cluster, ending);
        return error;
      });
      await cluster.settled(closing);
      expect(await cluster.settled(refused)).toMatchObject({ code: 'CLOSED' });
      expect(left).toEqual([]);
    },
  );

  it.each<[string, Wait]>([
    ['a lock', (client) => client.lock('busy').acquire({ timeout: '5s' })],
    ['lockAll()', (client) => client.lockAll(['a', 'busy']).run(noop, { timeout: '5s' })],
    ['a read lock', (client) => client.readWriteLock('busy').read.acquire({ timeout: '5s' })],
    ['permits', (client) => client.semaphore('busy-permits', ONE).acquire({ timeout: '5s' })],
  ])('when the wait for %s times out', async (_, wait) => {
    await using cluster = new TestCluster();
    const { leasehold } = cluster.process('other');
    await leasehold.lock('busy').acquire();
    await leasehold.semaphore('busy-permits', ONE).acquire();
    const ending = cluster.process('ending');
    let left: string[] | undefined;
    wait(ending.leasehold).catch(() => (left = unreleased(cluster, ending)));
    await cluster.advance('4s');
    expect(unreleased(cluster, ending).length).toBeGreaterThan(1);
    await cluster.advance('2s');
    expect(left).toEqual(['its session']);
  });

  it('when close() has to wait for slow work', async () => {
    await using cluster = new TestCluster();
    const ending = await startTwoProcesses(cluster);
    const { leasehold } = ending;
    const done: PromiseWithResolvers<void> = Promise.withResolvers();
    const working = leasehold.lock('work').run(() => done.promise);
    let left: string[] | undefined;
    leasehold
      .lock('busy')
      .acquire()
      .catch(() => (left = unreleased(cluster, ending)));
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

// The callback rejects after its abort, so these times include the crash delay.
it.each([
  ['inside the work', '4s'],
  ['outside the work', '9s'],
])(
  "close() does not deadlock if a lock's callback awaits a second lock, requested %s",
  async (where, within) => {
    await using cluster = new TestCluster();
    const { leasehold } = await startTwoProcesses(cluster);
    const wait = (): Promise<unknown> => leasehold.lock('busy').acquire();
    const outside = where === 'outside the work' ? wait() : undefined;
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

it('close() eventually rejects a waiting call even if the API server is unreachable', async () => {
  await using cluster = new TestCluster();
  const ending = await startTwoProcesses(cluster);
  let refusal: unknown;
  const waiting = ending.leasehold.lock('busy').acquire();
  waiting.catch((error: unknown) => (refusal = error));
  await cluster.advance('1s');
  ending.disconnect();
  void ending.leasehold.close();
  await cluster.advance('20s');
  expect(refusal).toMatchObject({ code: 'CLOSED' });
});
