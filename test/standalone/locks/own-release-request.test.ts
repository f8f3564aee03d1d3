/** A process asks its own background work for a lock. Except in the `TestCluster`, requests take time. */
import { describe, expect, it } from 'vitest';
import { seeded } from '../../../harness/util/random.ts';
import { Leasehold, type Lock } from '../../../src/index.ts';
import type { KubeRequest } from '../../../src/kube/transport/requests.ts';
import { readRequest } from '../../../src/sidecar/request.ts';
import { Sidecar } from '../../../src/sidecar/sidecar.ts';
import { ApiHandler, TestCluster } from '../../../src/testing/index.ts';
import { DirectRequests } from '../../../src/testing/virtual/direct-requests.ts';
import { VirtualHost } from '../../../src/testing/virtual/host.ts';
import { VirtualTime } from '../../../src/testing/virtual/time.ts';
import { firstAbort } from '../../../src/util/abort.ts';
import { pause } from '../../../src/util/clock.ts';
import type { VirtualProcess } from '../sim/world/process.ts';
import { FORBIDDEN, on, outcomeOf, sleep } from '../support/world/helpers.ts';
import { World } from '../support/world/world.ts';
import { withLongId } from '../support/world/sidecars.ts';

type Lockable = Pick<Lock, 'run' | 'acquire' | 'tryAcquire' | 'requestRelease'>;

const KINDS = {
  lock: (process) => process.lock('x'),
  reader: (process) => process.lock('x', { mode: 'shared' }),
  semaphore: (process) => process.locks.semaphore('x', 1),
} satisfies Record<string, (process: VirtualProcess) => Lockable>;

function withLatency(latencyMs: number): World {
  const world = new World();
  world.injectEach(on('a'), { kind: 'slow', there: latencyMs / 2, back: latencyMs / 2 });
  return world;
}

/** Holds the lock until somebody asks for it, and then queues again. */
async function yieldOnRequest(lock: Lockable): Promise<never> {
  for (;;) await lock.run(({ releaseRequested }) => firstAbort(releaseRequested));
}

/** Resolves with whether the request has reached the caller's own hold. */
async function askAndRun(lock: Lockable): Promise<boolean> {
  await lock.requestRelease();
  return lock.run(({ releaseRequested }) => releaseRequested.aborted, { timeout: '30s' });
}

describe('a caller that asks for a release gets the lock before the work that yields', () => {
  it.each([
    ['lock', 'lock', 10],
    ['lock', 'lock', 1_500],
    ['semaphore', 'semaphore', 10],
    ['semaphore', 'semaphore', 1_500],
    ['lock', 'reader', 10],
    ['reader', 'lock', 10],
  ] as const)('as a %s behind a %s, if requests take %i ms', async (caller, work, latencyMs) => {
    const { time, a } = withLatency(latencyMs);
    void yieldOnRequest(KINDS[work](a));
    // Only the older hold watches its Lease.
    for (const ageMs of [10 * latencyMs, 30_000]) {
      await time.advance(ageMs);
      expect(await time.settled(askAndRun(KINDS[caller](a)))).toBe(false);
    }
  });

  it('in a TestCluster whose time stands still', async () => {
    await using cluster = new TestCluster();
    const lock = cluster.process('a').leasehold.lock('x');
    void yieldOnRequest(lock);
    await cluster.advance('5s');
    expect(await askAndRun(lock)).toBe(false);
  });

  it('through the sidecar, even if the caller is the slower program', async () => {
    const time = new VirtualTime();
    const clock = new VirtualHost(time);
    const handler = new ApiHandler({ clock, random: seeded(1), tokenKey: 'key' });
    class SlowRequests extends DirectRequests {
      override request<T>(request: KubeRequest) {
        return pause(clock, 10).then(() => super.request<T>(request));
      }
    }
    const client = new Leasehold(
      new SlowRequests(handler, clock, handler.tokens.ofUser('pod')),
      { clock, random: seeded(2), observe: () => undefined },
      { namespace: 'default', identity: { name: 'pod', owner: undefined }, ttl: 15 },
      () => undefined,
    );
    const sidecar = new Sidecar(client, () => undefined);
    const { signal: gone } = new AbortController();
    const send = async (method: string, url: string) =>
      sidecar.handle(readRequest(method, withLongId(url), ''), { arrivedAt: clock.now(), gone });
    await time.settled(send('POST', '/locks/x?id=work'));
    const again = send('GET', '/locks/x/work?wait=10s')
      .then(() => send('DELETE', '/locks/x/work'))
      .then(() => send('POST', '/locks/x?id=again'));
    await time.advance(2_000);
    const urgent = send('POST', '/release-requests/x')
      .then(() => pause(clock, 30))
      .then(() => send('POST', '/locks/x?id=urgent'));
    const { json } = await time.settled(Promise.race([again, urgent]));
    expect(json).toMatchObject({
      id: expect.stringMatching(/^urgent/) as string,
      releaseRequested: null,
    });
  });
});

it.each([
  ['lock', 'a'],
  ['lock', 'b'],
  ['semaphore', 'a'],
  ['semaphore', 'b'],
] as const)(
  'an earlier waiter for a %s in process %s goes first, and is not asked',
  async (kind, name) => {
    const world = withLatency(100);
    const { time, a } = world;
    void yieldOnRequest(KINDS[kind](a));
    await time.advance(2_000);
    const earlier = KINDS[kind](world[name]).acquire({ timeout: '5s' });
    await time.advance(2_000);
    const urgent = askAndRun(KINDS[kind](a));
    const held = await time.settled(earlier);
    const waiting = sleep(world, 3_000).then(() => 'waits');
    expect(await time.settled(Promise.race([urgent, waiting]))).toBe('waits');
    expect(held.releaseRequested.aborted).toBe(false);
    void held.release();
    expect(await time.settled(urgent)).toBe(false);
  },
);

it.each([
  ['lock', 'lock'],
  ['semaphore', 'semaphore'],
  ['lock', 'reader'],
] as const)('a try for a %s succeeds after a %s has yielded', async (caller, work) => {
  const { time, a } = withLatency(10);
  void KINDS[work](a).run(({ releaseRequested }) => firstAbort(releaseRequested));
  await time.advance(500);
  const lock = KINDS[caller](a);
  expect(await time.settled(lock.requestRelease().then(() => lock.tryAcquire()))).toBeDefined();
});

it.each([
  ['hangs', 5_100, { kind: 'slow', there: 9_000, back: 1 }],
  ['is rejected', 100, FORBIDDEN],
] as const)(
  'if the request %s, the holder is asked at once and has released after %i ms',
  async (_, limitMs, fault) => {
    const { world, time, a } = new World();
    const held = await time.settled(a.acquire('x'));
    world.injectEach(on('a', 'get', 'x'), fault);
    void outcomeOf(a.lock('x').requestRelease());
    expect(held.releaseRequested.aborted).toBe(true);
    void held.release();
    expect(held.valid).toBe(false);
    await time.advance(limitMs);
    expect(world.store.peek('x')).toBeUndefined();
  },
);
