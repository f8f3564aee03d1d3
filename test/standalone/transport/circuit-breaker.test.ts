import { describe, expect, it, vi } from 'vitest';
import { noResponse } from '../../../src/kube/outcome.ts';
import { CircuitBreaker } from '../../../src/kube/transport/circuit-breaker.ts';
import { pause } from '../../../src/util/clock.ts';
import { DONE, ManualRequests } from '../support/manual-requests.ts';

const WRITE = { method: 'PUT', path: '/x' } as const;
const RESET = noResponse(new Error('reset'));

function breakerOn(respond: ManualRequests['respond']) {
  const requests = new ManualRequests(respond);
  const { time, clock } = requests;
  const breaker = new CircuitBreaker(
    requests,
    { clock, random: () => 0.5, observe: () => undefined },
    'default',
  );
  return { requests, time, breaker };
}

it('sends at most two probes a second while writes fail on a server that responds', async () => {
  const { requests, time, breaker } = breakerOn(({ method }) => (method === 'GET' ? DONE : RESET));
  while (requests.elapsedMs < 1_900) {
    await breaker.request(WRITE);
    await time.advance(50);
  }
  const probes = requests.sent.filter(({ method }) => method === 'GET');
  expect(probes.map(({ at }) => at)).toEqual([0, 500, 1_000, 1_500]);
});

it.each([
  { latencyMs: 5, opensAfterMs: 2_000 },
  { latencyMs: 1_000, opensAfterMs: 6_000 },
  { latencyMs: 7_000, opensAfterMs: 17_500 },
])(
  'opens after $opensAfterMs ms of silence if the last renewal took $latencyMs ms',
  async ({ latencyMs, opensAfterMs }) => {
    const { requests, time, breaker } = breakerOn(() => undefined);
    let isSilent = false;
    vi.spyOn(requests, 'request').mockImplementation(async ({ method, onSent, deadline = 0 }) => {
      onSent?.();
      if (isSilent) {
        await pause(requests.clock, deadline);
        return noResponse(new Error('timeout'));
      }
      if (method === 'PUT') await pause(requests.clock, latencyMs);
      return DONE;
    });
    await time.settled(breaker.request({ ...WRITE, lane: 'heartbeats' }));

    isSilent = true;
    void breaker.request({ ...WRITE, deadline: 7_500 });
    await time.advance(opensAfterMs - 1);
    expect(breaker.outage()).toBeUndefined();
    await time.advance(1);
    expect(breaker.outage()).toBeDefined();
  },
);

it('does not count a pause of the process as latency of the server', async () => {
  const { requests, time, breaker } = breakerOn(() => undefined);
  vi.spyOn(requests, 'request').mockImplementationOnce(async ({ onSent }) => {
    onSent?.();
    requests.clock.stall(7_000);
    await pause(requests.clock, 5);
    return DONE;
  });
  await time.settled(breaker.request({ ...WRITE, lane: 'heartbeats' }));
  expect(requests.elapsedMs).toBeGreaterThanOrEqual(7_000);

  void breaker.request(WRITE);
  await time.advance(2_000);
  expect(breaker.outage()).toBeDefined();
});

describe('an open circuit', () => {
  async function opened() {
    const setup = breakerOn(() => RESET);
    await setup.breaker.request(WRITE);
    await setup.time.advance(0);
    return setup;
  }

  it.each([
    { deadline: 1_000, waitMs: 500 },
    { deadline: 10_000, waitMs: 3_000 },
  ])(
    'fails a request with a timeout of $deadline ms unsent after $waitMs ms',
    async ({ deadline, waitMs }) => {
      const { requests, time, breaker } = await opened();
      const outcome = await time.settled(breaker.request({ ...WRITE, deadline }));
      expect(outcome).toEqual({ ...RESET, sent: false });
      expect(requests.elapsedMs).toBe(waitMs);
    },
  );

  it('sends a waiting request with the rest of its timeout when a renewal succeeds', async () => {
    const { requests, time, breaker } = await opened();
    const waiting = breaker.request({ ...WRITE, deadline: 1_000 });
    await time.advance(400);
    requests.respond = () => DONE;
    await breaker.request({ method: 'PUT', path: '/session', lane: 'heartbeats' });
    expect(await time.settled(waiting)).toBe(DONE);
    expect(requests.sent.at(-1)).toMatchObject({ ...WRITE, at: 400, deadline: 600 });
  });
});
