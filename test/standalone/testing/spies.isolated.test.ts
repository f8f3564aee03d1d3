import { mock } from 'node:test';
import { expect, it, vi } from 'vitest';
import type { Held, Leasehold, Lock } from '../../../src/index.ts';
import { TestCluster } from '../../../src/testing/index.ts';

it.each<[string, (lock: Lock) => { calls: () => number; restore: () => void }]>([
  [
    'vitest',
    (lock) => {
      const spy = vi.spyOn(lock, 'run');
      return { calls: () => spy.mock.calls.length, restore: () => spy.mockRestore() };
    },
  ],
  [
    'node:test',
    (lock) => {
      const spy = mock.method(lock, 'run').mock;
      return { calls: () => spy.callCount(), restore: () => spy.restore() };
    },
  ],
])('a %s spy on lock.run() records the call and still runs the real method', async (_, spyOn) => {
  await using cluster = new TestCluster();
  const lock = cluster.process('first').leasehold.lock('a');
  const { calls, restore } = spyOn(lock);
  expect(await lock.run(() => 'ran')).toBe('ran');
  expect(calls()).toBe(1);
  restore();
  expect(await lock.run(() => 'ran')).toBe('ran');
});

it('a mocked method of a lock replaces the real one and records its calls', async () => {
  await using cluster = new TestCluster();
  const lock = cluster.process('first').leasehold.lock('a');
  vi.spyOn(lock, 'acquire').mockRejectedValue(new Error('taken'));
  await expect(lock.run(() => 'ran')).rejects.toThrow('taken');
  expect(Reflect.get(lock, 'acquire')).toHaveBeenCalledTimes(1);
});

it.each<[string, (leasehold: Leasehold) => object]>([
  ['a lock', (leasehold) => leasehold.lock('a')],
  ['a semaphore', (leasehold) => leasehold.semaphore('a', { permits: 1 })],
  ['several locks', (leasehold) => leasehold.lockAll(['a', 'b'])],
])('run() of %s works with the result of a mocked acquire(), and releases it', async (_, make) => {
  await using cluster = new TestCluster();
  const lock = make(cluster.process('first').leasehold) as Lock;
  const release = vi.fn(() => Promise.resolve());
  const double = { fence: 7n, release } as Partial<Held> as Held;
  vi.spyOn(lock, 'acquire').mockResolvedValue(double);
  expect(await lock.run((held) => held)).toBe(double);
  expect(release).toHaveBeenCalledTimes(1);
});
