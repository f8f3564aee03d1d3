import { describe, expect, it } from 'vitest';
import type { Held } from '../../../src/primitives/hold/held.ts';
import type { VirtualProcess } from '../sim/world/process.ts';
import { FAILS, TTL, guardDenial, on, rejection } from '../support/world/helpers.ts';
import { World } from '../support/world/world.ts';

type Try = (process: VirtualProcess, signal?: AbortSignal) => Promise<Held | undefined>;

const withSignal = (signal?: AbortSignal) => (signal ? { signal } : {});
const kinds: [string, Try][] = [
  ['a mutex', (process, signal) => process.lock('x').tryAcquire(withSignal(signal))],
  [
    'a read lock',
    (process, signal) => process.lock('x', { mode: 'shared' }).tryAcquire(withSignal(signal)),
  ],
  ['a permit', (process, signal) => process.locks.semaphore('x', 3).tryAcquire(withSignal(signal))],
];

const UNREACHABLE = { code: 'API_UNREACHABLE' };

describe.each(kinds)('tryAcquire of %s', (_, tryAcquire) => {
  it('rejects immediately on abort, and releases the lock if it is granted later', async () => {
    const { world, time, a, b } = new World();
    world.injectOnce(on('a', 'create', 'x'), { kind: 'slow', there: 100, back: 3_000 });
    const stop = new AbortController();
    const trying = rejection(tryAcquire(a, stop.signal));
    await time.advance(500);
    stop.abort(new Error('enough'));
    expect(await time.settled(trying, 1)).toMatchObject({ code: 'ABORTED' });
    await time.advance(3_000);
    expect(world.store.peek('x')).toBeUndefined();
    await time.settled(b.acquire('x'), 100);
  });

  it('fails with API_UNREACHABLE if the session cannot be created', async () => {
    const { world, time, a } = new World();
    world.inject(() => ({ kind: 'unsent' }));
    const trying = rejection(tryAcquire(a));
    expect(await time.settled(trying, TTL)).toMatchObject(UNREACHABLE);
    await time.settled(a.close(), TTL);
    expect(a.host.timers).toBe(0);
  });

  it('fails with API_UNREACHABLE if the lock is free but the CREATE fails', async () => {
    const { world, time, a, b } = new World();
    const stop = world.injectEach(on('a', 'create', 'x'), FAILS);
    expect(await time.settled(rejection(tryAcquire(a)), TTL)).toMatchObject(UNREACHABLE);
    stop();
    await time.settled(b.acquire('x'), TTL);
  });

  it('returns undefined and does not block the lock if the session expires during the request', async () => {
    const { world, time, a, b } = new World();
    // Create the session first.
    await world.acquireAndRelease(a.acquire('y'));
    world.injectOnce(on('a', 'create', 'x'), { kind: 'slow', there: 10, back: 10 });
    const trying = tryAcquire(a);
    await time.advance(15);
    await world.pauseFor(a, 2 * TTL);
    expect(await time.settled(trying, TTL)).toBeUndefined();
    // This call starts a new session, which revokes the lost session. Other processes trust a revocation immediately.
    // If the session were deleted instead, they would have to wait for one more TTL.
    await time.settled(a.acquire('y'), TTL);
    await time.advance(TTL / 2);
    await time.settled(b.acquire('x'), 3_000);
  });
});

describe.each(kinds.slice(1))('tryAcquire of %s with existing holders', (_, tryAcquire) => {
  it('fails with API_UNREACHABLE if there is room for another holder but the write fails', async () => {
    const { world, time, a, b } = new World();
    const other = await time.settled(tryAcquire(b));
    const stop = world.injectEach(on('a', 'replace', 'x'), FAILS);
    expect(await time.settled(rejection(tryAcquire(a)), TTL)).toMatchObject(UNREACHABLE);
    stop();
    await time.settled(other?.release() ?? Promise.resolve());
    await time.settled(b.acquire('x'), TTL);
  });

  it('returns undefined if the guard temporarily denies the write', async () => {
    const { world, time, a, b } = new World();
    await time.settled(tryAcquire(b));
    world.injectEach(on('a', 'replace', 'x'), guardDenial('settle'));
    expect(await time.settled(tryAcquire(a), TTL)).toBeUndefined();
    expect(world.requests.filter(on('a', 'replace', 'x'))).toHaveLength(1);
  });
});
