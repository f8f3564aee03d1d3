/** Entries of the redlock adapter whose caller never gets the lock. */
import { describe, expect, it, vi } from 'vitest';
import { Redlock } from '../../../src/adapters/redlock/index.ts';
import { noResponse } from '../../../src/kube/outcome.ts';
import type { KubeRequest } from '../../../src/kube/transport/requests.ts';
import { parseRecord } from '../../../src/protocol/record.ts';
import { must } from '../support/world/helpers.ts';
import { OperatorWorld, type TestPod } from '../operator/operator-world.ts';

const TTL = 15_000;
const LONG = 600_000;
/** A TTL, and the margin after a stated end with the resolution of the server's clock. */
const FREE_WITHIN = TTL + 6_000;

function start() {
  const world = new OperatorWorld();
  const { time } = world;
  const [a, b] = [world.process('a', ''), world.process('b', '')];
  /** Returns the milliseconds until a new process gets `x`. */
  const takeover = async (): Promise<number> => {
    const since = time.now;
    await time.settled(world.process('next', '').leasehold.lock('x').acquire(), 2 * LONG);
    return time.now - since;
  };
  return { world, time, a, b, takeover };
}

const acquire = ({ leasehold }: TestPod, duration: number, retryCount = -1, names = ['x']) =>
  new Redlock(leasehold, { retryCount }).acquire(names, duration);

const writes = (method: string, name: string) => (request: KubeRequest) =>
  request.method === method && JSON.stringify(request.body).includes(`"name":"${name}"`);

/** Stores the first matching request, but loses its response and all requests of the next `ms`. */
function loseResponse(
  world: OperatorWorld,
  { requests }: TestPod,
  matches: (request: KubeRequest) => boolean,
  ms: number,
): Promise<void> {
  const lost: PromiseWithResolvers<void> = Promise.withResolvers();
  const send = requests.request.bind(requests);
  let until: number | undefined;
  vi.spyOn(requests, 'request').mockImplementation(async (request) => {
    if (world.time.now < (until ?? 0)) return noResponse(new Error('refused'), false);
    const outcome = await send(request);
    if (until !== undefined || !matches(request)) return outcome;
    until = world.time.now + ms;
    lost.resolve();
    return noResponse(new Error('reset'));
  });
  return lost.promise;
}

describe('an entry for ten minutes ends with its session', () => {
  it.each(['crash', 'pause'])('if it is granted to a waiter after its %s', async (fault) => {
    const { world, time, a, b, takeover } = start();
    const first = await time.settled(acquire(a, LONG));
    let hasLock = false;
    void acquire(b, LONG).then(() => (hasLock = true));
    await time.advance(500);
    if (fault === 'crash') world.crash(b);
    else b.host.pause();
    await time.settled(first.release());
    expect(await takeover()).toBeLessThanOrEqual(FREE_WITHIN);
    if (fault === 'pause') b.host.resume();
    await time.advance(2 * TTL);
    expect(hasLock).toBe(false);
  });

  it.each([0, 10])('if the response to its CREATE is lost, with %i retries', async (retries) => {
    const { world, time, a, takeover } = start();
    const lost = loseResponse(world, a, writes('POST', 'x'), Infinity);
    acquire(a, LONG, retries).catch(() => undefined);
    await time.settled(lost);
    expect(await takeover()).toSatisfy((ms: number) => ms >= TTL && ms <= FREE_WITHIN);
  });

  it('also for the operator, which counts only the lock-delay', async () => {
    const { world, time, a, b } = start();
    const first = await time.settled(acquire(a, LONG));
    void acquire(b, LONG);
    await time.advance(500);
    world.crash(b);
    await time.settled(first.release());
    expect(parseRecord(must(world.lease('x'))).holders).toMatchObject([{ lockDelay: 15 }]);
  });
});

describe('if the response to the write of the real end is lost', () => {
  it.each([
    [0, ['x']],
    [10, ['x']],
    [0, ['x', 'y']],
  ])(
    'a call with %i retries gets %j after an outage that ends its session',
    async (retries, names) => {
      const { world, time, a, takeover } = start();
      const lost = loseResponse(world, a, writes('PUT', must(names.at(-1))), 20_000);
      const acquiring = acquire(a, LONG, retries, names);
      await time.settled(lost);
      const since = time.now;
      await time.settled(acquiring);
      expect(time.now - since).toSatisfy((ms: number) => ms >= 20_000 && ms <= 20_000 + TTL);
      world.crash(a);
      expect(await takeover()).toBeGreaterThanOrEqual(LONG);
    },
  );

  it('a call that has failed still removes its entry after the outage', async () => {
    const { world, time, a, takeover } = start();
    void loseResponse(world, a, writes('PUT', 'x'), 90_000);
    await expect(time.settled(acquire(a, LONG, 0))).rejects.toThrow('Cannot acquire the lock');
    await time.advance(30_000);
    expect(await takeover()).toBeLessThanOrEqual(FREE_WITHIN);
  });

  it('the caller gets the whole duration after a short outage', async () => {
    const { world, time, a, takeover } = start();
    void loseResponse(world, a, writes('PUT', 'x'), 5_000);
    await time.settled(acquire(a, LONG));
    world.crash(a);
    expect(await takeover()).toBeGreaterThanOrEqual(LONG);
  });
});

it.each([
  [TTL, ['POST']],
  [TTL + 300, ['POST', 'PUT']],
  [LONG, ['POST', 'PUT']],
])(
  'a free lock for %i ms takes %j, and lasts that long after quit()',
  async (duration, methods) => {
    const { time, a, takeover } = start();
    await time.settled(a.leasehold.lock('warm').run(() => undefined));
    const spy = vi.spyOn(a.requests, 'request');
    const lock = await time.settled(acquire(a, duration));
    expect(spy.mock.calls.map(([{ method }]) => method)).toEqual(methods);
    await time.settled(lock.redlock.quit());
    expect(await takeover()).toBeGreaterThanOrEqual(duration);
  },
);

it('a local caller that takes over an entry stores its own, longer duration', async () => {
  const { world, time, a, takeover } = start();
  const first = await time.settled(acquire(a, 60_000));
  const second = acquire(a, LONG);
  await time.settled(first.release());
  await time.settled(second);
  world.crash(a);
  expect(await takeover()).toBeGreaterThanOrEqual(LONG);
});

it('a failed call leaves an entry alone that the next local caller relies on', async () => {
  const { time, a, takeover } = start();
  const send = a.requests.request.bind(a.requests);
  const invalid = { status: 422, reason: 'Invalid', message: 'no', causes: [], retryAfter: 0 };
  let outageUntil = 0;
  // The first call fails to store its end for y. Its release of y then lasts until the session is lost.
  vi.spyOn(a.requests, 'request').mockImplementation(async (request) => {
    if (writes('PUT', 'y')(request)) return { kind: 'refused', ...invalid };
    const isLost =
      time.now < outageUntil || (request.method === 'DELETE' && request.path.endsWith('/y'));
    return isLost ? noResponse(new Error('refused'), false) : send(request);
  });
  const failing = acquire(a, LONG, -1, ['x', 'y']).catch(String);
  await time.settled(acquire(a, LONG));
  outageUntil = time.now + 20_000;
  expect(await time.settled(failing)).toContain('422');
  expect(await takeover()).toBeGreaterThanOrEqual(LONG - 20_000);
});
