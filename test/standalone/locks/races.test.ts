import { expect, it } from 'vitest';
import { ReadWriteLock } from '../../../src/primitives/hold/read-write-lock.ts';
import { FORBIDDEN, on, outcomeOf } from '../support/world/helpers.ts';
import { locked } from '../support/world/locked.ts';

const SLOW_REQUEST = { kind: 'slow', there: 200, back: 1 } as const;

it('a release request counts no holder if the lock is released before its write', async () => {
  const { world, time, store, b, held } = await locked();
  world.injectOnce(on('b', 'replace', 'x'), SLOW_REQUEST, () => void held.release());
  expect(await time.settled(b.lock('x').requestRelease())).toBe(0);
  expect(store.peek('x')).toBeUndefined();
});

it.each([
  ['the lock is free', false],
  ['another process has taken a permit', true],
])(
  'a semaphore gets no error if the holder of a lock of its name has just left, and %s',
  async (_, isTaken) => {
    const { world, time, b, c, held } = await locked();
    const spec = { mode: 'permit', of: 3 } as const;
    world.injectOnce(
      (request) => on('b', 'get')(request) && request.name.startsWith('a-'),
      SLOW_REQUEST,
      () => void held.release().then(() => (isTaken ? c.acquire('x', {}, spec) : undefined)),
    );
    expect(await time.settled(outcomeOf(b.acquire('x', {}, spec)))).toBe('done');
  },
);

it('the status of a read-write lock can be aborted during its request', async () => {
  const { world, time, b } = await locked();
  const caller = new AbortController();
  world.injectOnce(on('b', 'get', 'x'), SLOW_REQUEST, () =>
    time.schedule(10, () => caller.abort()),
  );
  const lock = new ReadWriteLock('x', b.lock('x', { mode: 'shared' }), b.lock('x'));
  expect(await time.settled(outcomeOf(lock.status({ signal: caller.signal })))).toBe('ABORTED');
});

it.each([
  ['an outage', 'TIMEOUT', { kind: 'unsent' }],
  ['a denial', 'FORBIDDEN', FORBIDDEN],
] as const)('with timeout 0, %s ends an acquisition with %s', async (_, code, fault) => {
  const { world, time, a } = await locked();
  world.injectEach(on('a', undefined, 'y'), fault);
  expect(await time.settled(outcomeOf(a.acquire('y', { timeout: 0 })))).toBe(code);
});

it.each(['uid', 'resourceVersion'])('a Lease is never replaced without its %s', async (field) => {
  const { world, time, store, b } = await locked();
  const metadata = { name: 'x', ...store.peek('x')?.metadata, [field]: undefined };
  await expect(async () => time.settled(b.api.replace({ metadata }))).rejects.toThrow(
    'lacks uid or resourceVersion',
  );
  expect(world.requestsOn('x')).not.toContain('b replace');
});
