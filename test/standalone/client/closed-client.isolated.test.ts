// @module-tag long
import { expect, it, vi } from 'vitest';
import type { Leasehold } from '../../../src/index.ts';
import { TestCluster } from '../../../src/testing/index.ts';

type Call = (client: Leasehold) => Promise<unknown>;

const noop = (): void => undefined;
const JOB = { every: '1h', atMost: '10m' } as const;
const end = async (observed: AsyncIterable<unknown>): Promise<void> => {
  for await (const _ of observed);
};

const CALLS: Record<string, Call> = {
  'lock.run': (client) => client.lock('a').run(noop),
  'lock.tryRun': (client) => client.lock('a').tryRun(noop),
  'lock.acquire': (client) => client.lock('a').acquire(),
  'lock.tryAcquire': (client) => client.lock('a').tryAcquire(),
  'lock.requestRelease': (client) => client.lock('a').requestRelease(),
  'read.requestRelease': (client) => client.readWriteLock('a').read.requestRelease(),
  'lockAll.run': (client) => client.lockAll(['a']).run(noop),
  'lockAll.tryAcquire': (client) => client.lockAll(['a']).tryAcquire(),
  'semaphore.run': (client) => client.semaphore('b', { permits: 2 }).run(noop),
  'semaphore.tryAcquire': (client) => client.semaphore('b', { permits: 2 }).tryAcquire(),
  'semaphore.requestRelease': (client) => client.semaphore('b', { permits: 2 }).requestRelease(),
  'semaphore.resize': (client) => client.semaphore('b', { permits: 2 }).resize(3),
  'server.lock.acquire': (client) => client.server('orders').lock('a').acquire(),
  'server.lock.tryAcquire': (client) => client.server('orders').lock('a').tryAcquire(),
  'server.lock.requestRelease': (client) => client.server('orders').lock('a').requestRelease(),
  'election.run': (client) => client.election('c').run(noop),
  'election.acquire': (client) => client.election('c').acquire(),
  'election.candidates': (client) => client.election('c').candidates(),
  'job.run': (client) => client.job('d', JOB).run(noop),
  'job.tryRun': (client) => client.job('d', JOB).tryRun(noop),
  'job.pause': (client) => client.job('d', JOB).pause(),
  'job.resume': (client) => client.job('d', JOB).resume(),
  'job.trigger': (client) => client.job('d', JOB).trigger(),
  'job.withdraw': (client) => client.job('d', JOB).withdraw(),
  'shards.run': (client) => client.shards('e', { count: 1 }).run(noop),
  'group.join': (client) => client.group('f').join(),
  'group.members': (client) => client.group('f').members(),
  'counter.add': (client) => client.counter('g').add(),
  'counter.get': (client) => client.counter('g').get(),
  'counter.compareAndSet': (client) => client.counter('g').compareAndSet(0, 1),
  'latch.countDown': (client) => client.latch('h', { count: 1 }).countDown(),
  'latch.wait': (client) => client.latch('h', { count: 1 }).wait(),
  'latch.count': (client) => client.latch('h', { count: 1 }).count(),
  'latch.reset': (client) => client.latch('h', { count: 1 }).reset(),
  'barrier.arrive': (client) => client.barrier('i', { parties: 1 }).arrive(),
  'barrier.reset': (client) => client.barrier('i', { parties: 1 }).reset(),
};

/** Calls that do not reject on a closed client: observers just end, and `resign` and `close` have nothing to do. */
const NON_REJECTING_CALLS: Record<string, Call> = {
  'election.observe': (client) => end(client.election('c').observe()),
  'election.resign': (client) => client.election('c').resign(),
  'group.observe': (client) => end(client.group('f').observe()),
  'leasehold.close': (client) => client.close(),
};

it.each([
  ...Object.entries(CALLS).map(([name, call]) => [name, call, 'CLOSED'] as const),
  ...Object.entries(NON_REJECTING_CALLS).map(([name, call]) => [name, call, undefined] as const),
])('%s sends no request after the client is closed', async (_, call, code) => {
  await using cluster = new TestCluster();
  const { leasehold } = cluster.process('first');
  await leasehold.lock('a').acquire();
  await cluster.settled(leasehold.close());
  const requests = vi.spyOn(cluster.handler, 'handle');
  const outcome = call(leasehold).then(
    () => undefined,
    (error: unknown) => (error as { code?: string }).code,
  );
  expect(await cluster.settled(outcome)).toBe(code);
  await cluster.advance('1m');
  expect(requests).not.toHaveBeenCalled();
});
