import { AsyncLocalStorage } from 'node:async_hooks';
import { getEventListeners } from 'node:events';
import { expect, onTestFinished, test, vi } from 'vitest';
import { CallbackScope } from '../../../src/callbacks/callback-scope.ts';
import type { Leasehold } from '../../../src/index.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import { addSharedListener, removeSharedListener } from '../../../src/util/abort-listeners.ts';
import { linked } from '../../../src/util/abort.ts';
import { outcomeOf } from '../support/world/helpers.ts';

const listenerCount = (signal: AbortSignal): number => getEventListeners(signal, 'abort').length;

test.each<[string, (client: Leasehold, signal: AbortSignal) => Promise<unknown>]>([
  ['a lock', (client, signal) => client.lock('x').acquire({ signal })],
  ['several locks', (client, signal) => client.lockAll(['x', 'y']).acquire({ signal })],
  ['a latch', (client, signal) => client.latch('l', { count: 1 }).wait({ signal })],
])('waits for %s share one listener on their signal, which aborts them all', async (_, wait) => {
  await using cluster = new TestCluster();
  const { leasehold } = cluster.process('a');
  await cluster.settled(leasehold.lock('x').acquire());
  const stop = new AbortController();
  const outcomes = Array.from({ length: 20 }, () => outcomeOf(wait(leasehold, stop.signal)));
  await cluster.advance('1s');
  expect(listenerCount(stop.signal)).toBe(1);
  stop.abort();
  expect(await cluster.settled(Promise.all(outcomes))).toEqual(outcomes.map(() => 'ABORTED'));
  expect(listenerCount(stop.signal)).toBe(0);
});

test.each<[string, (client: Leasehold, name: string) => Promise<unknown>]>([
  ['holds of', (client, name) => client.lock(`free-${name}`).acquire()],
  ['waits for', (client, name) => client.lock(name).acquire()],
])('%s many different locks share one listener on the signal of their session', async (_, call) => {
  await using cluster = new TestCluster();
  const names = Array.from({ length: 50 }, (_, index) => `lock-${index}`);
  await cluster.settled(cluster.process('holder').leasehold.lockAll(names).acquire());
  const { leasehold } = cluster.process('a');
  const listen = vi.spyOn(AbortSignal.prototype, 'addEventListener');
  onTestFinished(() => listen.mockRestore());
  for (const name of names) void outcomeOf(call(leasehold, name));
  await cluster.advance('1s');
  const signals = listen.mock.contexts as AbortSignal[];
  expect(signals.length).toBeGreaterThan(0);
  expect(Math.max(...signals.map(listenerCount))).toBeLessThan(5);
});

test('the last wait removes the listener, and a later wait can still be aborted', async () => {
  await using cluster = new TestCluster();
  const lock = cluster.process('a').leasehold.lock('x');
  const stop = new AbortController();
  const { signal } = stop;
  const [first, second] = [lock.acquire({ signal }), lock.acquire({ signal })];
  const held = await cluster.settled(first);
  expect(listenerCount(signal)).toBe(1);
  await cluster.settled(Promise.all([held.release(), second]));
  expect(listenerCount(signal)).toBe(0);
  const third = outcomeOf(lock.acquire({ signal }));
  stop.abort();
  expect(await cluster.settled(third)).toBe('ABORTED');
});

test('listeners run in order, except those that an earlier one removes', () => {
  const stop = new AbortController();
  const calls: number[] = [];
  const second = (): void => void calls.push(2);
  addSharedListener(stop.signal, () => {
    calls.push(1);
    removeSharedListener(stop.signal, second);
  });
  addSharedListener(stop.signal, second);
  addSharedListener(stop.signal, () => calls.push(3));
  stop.abort();
  expect(calls).toEqual([1, 3]);
});

test('a listener runs in the context of the abort, and a linked signal in that of its own caller', () => {
  const storage = new AsyncLocalStorage<string>();
  const stop = new AbortController();
  const seen: unknown[] = [];
  const record = (): void => void seen.push(storage.getStore());
  for (const caller of ['first', 'second']) {
    storage.run(caller, () => linked([stop.signal]).signal.addEventListener('abort', record));
  }
  storage.run('third', () => addSharedListener(stop.signal, record));
  storage.run('abort', () => stop.abort());
  expect(seen).toEqual(['first', 'second', 'abort']);
});

test.each<[string, (client: Leasehold, signal: AbortSignal) => Promise<unknown>]>([
  ['a lock', (client, signal) => client.lock('x').run((held) => held.signal.aborted, { signal })],
  [
    'a lock of a lock server',
    (client, signal) =>
      client
        .server('s')
        .lock('x')
        .run((held) => held.signal.aborted, { signal }),
  ],
  [
    'several locks',
    (client, signal) => client.lockAll(['x', 'y']).run((held) => held.signal.aborted, { signal }),
  ],
])('run() of %s accepts a frozen signal, and adds no property to another one', async (_, run) => {
  await using cluster = new TestCluster();
  cluster.server('s');
  const { leasehold } = cluster.process('a');
  const [frozen, open] = [signalInUse(), signalInUse()];
  const keys = Reflect.ownKeys(open);
  expect(await cluster.settled(run(leasehold, Object.freeze(frozen)))).toBe(false);
  expect(await cluster.settled(run(leasehold, open))).toBe(false);
  expect(Reflect.ownKeys(open)).toEqual(keys);
});

test('run() accepts false as its signal, as from `isLimited && signal` in JavaScript', async () => {
  await using cluster = new TestCluster();
  const lock = cluster.process('a').leasehold.lock('x');
  const options = { signal: false as unknown as AbortSignal };
  expect(await cluster.settled(lock.run(() => 'ran', options))).toBe('ran');
});

test("a callback's signal equals any other in the comparisons and snapshots of tests", async () => {
  await using cluster = new TestCluster();
  const lock = cluster.process('a').leasehold.lock('x');
  const copy = await cluster.settled(lock.run(({ signal }) => Object.assign({}, signal)));
  const plain = Object.assign({}, new AbortController().signal);
  expect(Reflect.ownKeys(copy)).toEqual(Reflect.ownKeys(plain));
});

test('a scope accepts a frozen signal as its parent', () => {
  const signal = Object.freeze(AbortSignal.abort(new Error('stop')));
  expect(new CallbackScope({ valid: true }, [{ signal }]).signal.reason).toBe(signal.reason);
});

/** Node itself adds properties to a signal at its first listener. */
function signalInUse(): AbortSignal {
  const { signal } = new AbortController();
  signal.addEventListener('abort', () => undefined);
  return signal;
}
