import { expect, it, vi } from 'vitest';
import { Redlock } from '../../../src/adapters/redlock/index.ts';
import { OperatorWorld, type TestPod } from '../operator/operator-world.ts';
import { rejection } from '../support/world/helpers.ts';

const HOUR = 3_600_000;

function start() {
  const world = new OperatorWorld();
  return { world, time: world.time, a: world.process('a', ''), b: world.process('b', '') };
}

/** Makes the API server refuse all requests of the process, until the result is disposed. */
function refuse({ requests }: TestPod, status: number): Disposable {
  const refused = {
    kind: 'refused',
    status,
    reason: '',
    message: 'no',
    causes: [],
    retryAfter: 0,
  } as const;
  return vi.spyOn(requests, 'request').mockResolvedValue(refused);
}

it.each([
  [0, HOUR],
  [0, -HOUR],
  [HOUR, 0],
  [-HOUR, 0],
])(
  "a dead holder's lock lasts for its duration if its wall clock is off by %i ms, and the waiter's by %i ms",
  async (holderSkew, waiterSkew) => {
    const { world, time, a, b } = start();
    a.host.skew = holderSkew;
    b.host.skew = waiterSkew;
    await time.settled(new Redlock(a.leasehold).acquire(['x'], 120_000));
    const since = time.now;
    world.crash(a);
    await time.advance(60_000);
    await time.settled(new Redlock(b.leasehold, { retryCount: -1 }).acquire(['x'], 1_000));
    expect(time.now - since).toBeGreaterThanOrEqual(120_000);
    expect(time.now - since).toBeLessThan(130_000);
  },
);

it('the operator keeps the lock of a dead holder for a longer extension', async () => {
  const { world, time, b } = start();
  world.operator().lead();
  const pod = await world.pod('holder');
  const lock = await time.settled(new Redlock(pod.leasehold).acquire(['x'], 1_000));
  await time.settled(lock.extend(60_000));
  const since = time.now;
  await world.die(pod);
  await time.settled(b.leasehold.lock('x').acquire());
  expect(time.now - since).toBeGreaterThanOrEqual(60_000);
});

it('a rejected extension names its cause, and the lock ends with its first duration', async () => {
  const { time, a, b } = start();
  const lock = await time.settled(new Redlock(a.leasehold).acquire(['x'], 5_000));
  const since = time.now;
  {
    using _ = refuse(a, 422);
    const error = await time.settled(rejection(lock.extend(60_000)));
    expect(String(error)).toMatch(/^ExecutionError: Cannot extend the lock: .*422/);
  }
  await time.settled(b.leasehold.lock('x').acquire());
  expect(time.now - since).toBeCloseTo(5_000, -3);
});

it('a single try waits while the API server throttles it', async () => {
  const { time, a } = start();
  const redlock = new Redlock(a.leasehold, { retryCount: 0 });
  const throttling = refuse(a, 429);
  const trying = redlock.acquire(['x'], 60_000);
  await time.advance(10_000);
  throttling[Symbol.dispose]();
  expect((await time.settled(trying)).expiration).toBeGreaterThan(0);
});
