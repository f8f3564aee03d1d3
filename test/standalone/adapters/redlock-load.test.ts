import { describe, expect, it, vi } from 'vitest';
import { Redlock } from '../../../src/adapters/redlock/index.ts';
import { noResponse, type Failure } from '../../../src/kube/outcome.ts';
import type { KubeRequest } from '../../../src/kube/transport/requests.ts';
import { OperatorWorld, type TestPod } from '../operator/operator-world.ts';

const OUTAGE_MS = 50_000;
const CALLERS = 10;

const throttled = (retryAfter: number): Failure => ({
  kind: 'refused',
  status: 429,
  reason: 'TooManyRequests',
  message: 'too many requests',
  causes: [],
  retryAfter,
});
const isLockRequest = ({ path, body }: KubeRequest): boolean =>
  /lock-\d/.test(path + JSON.stringify(body));

const FAULTS = {
  'refused connections': () => noResponse(new Error('refused'), false),
  'throttling for 1 s': () => throttled(1_000),
  'throttling of locks for 7 s': (request) =>
    isLockRequest(request) ? throttled(7_000) : undefined,
  'server errors for locks': (request) =>
    isLockRequest(request) ? { ...noResponse(new Error('failed')), status: 500 } : undefined,
} satisfies Record<string, (request: KubeRequest) => Failure | undefined>;
type Fault = keyof typeof FAULTS;

async function startOutage(fault: Fault) {
  const world = new OperatorWorld();
  const { time } = world;
  const process = world.process('a', '');
  await time.settled(process.leasehold.lock('warm').run(() => undefined));
  const send = process.requests.request.bind(process.requests);
  const spy = vi.spyOn(process.requests, 'request').mockImplementation((request) => {
    const failure = FAULTS[fault](request);
    return failure ? Promise.resolve(failure) : send(request);
  });
  return { time, process, spy };
}

/** Returns the number of requests in the outage, and the milliseconds from its end until all calls have succeeded. */
async function measure(fault: Fault, call: (process: TestPod, index: number) => Promise<unknown>) {
  const { time, process, spy } = await startOutage(fault);
  const calls = Promise.all(Array.from({ length: CALLERS }, (_, index) => call(process, index)));
  await time.advance(OUTAGE_MS);
  const requests = spy.mock.calls.length;
  spy.mockRestore();
  const since = time.now;
  await time.settled(calls);
  return { requests, recoveryMs: time.now - since };
}

describe.each(Object.keys(FAULTS) as Fault[])('given %s', (fault) => {
  it.each([
    [0, CALLERS],
    [10, CALLERS],
    [0, 1],
    [10, 1],
  ])(
    'calls with %i retries for %i locks send no more than native calls',
    async (retryCount, locks) => {
      const nameOf = (index: number): string => `lock-${index % locks}`;
      const native = await measure(fault, ({ leasehold }, index) =>
        leasehold.lock(nameOf(index)).run(() => undefined, { timeout: '2m' }),
      );
      const adapter = await measure(fault, ({ leasehold }, index) =>
        new Redlock(leasehold, { retryCount })
          .using([nameOf(index)], 5_000, () => Promise.resolve())
          .catch((error: unknown) => expect(String(error)).toContain('quorum')),
      );
      // Native callers of one lock share even their first request.
      expect(adapter.requests).toBeLessThanOrEqual(native.requests + CALLERS);
      expect(adapter.recoveryMs).toBeLessThanOrEqual(8_000);
    },
  );
});

it('quit() ends the backoff of a call', async () => {
  const { time, process } = await startOutage('throttling of locks for 7 s');
  const redlock = new Redlock(process.leasehold, { retryCount: 0 });
  const failing = redlock.acquire(['lock-1'], 5_000).catch(String);
  await time.advance(1_000);
  const since = time.now;
  void redlock.quit();
  expect(await time.settled(failing)).toContain('this client was closed');
  expect(time.now - since).toBeLessThan(1_000);
});
