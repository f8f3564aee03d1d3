import { describe, expect, it } from 'vitest';
import { LeaderServer, httpAddress, leaderName } from '../../../src/sidecar/leader-server.ts';
import { candidateOf, type Candidate } from '../support/world/candidates.ts';
import { World } from '../support/world/world.ts';

/**
 * How long an application may rely on a response of the `/leader` endpoint: the lease duration (15 s) minus the renew
 * deadline (10 s).
 */
const RESPONSE_VALIDITY_MS = 5_000;
const TIMES = { leaseDuration: 15_000, renewDeadline: 10_000, retryPeriod: 2_000 };
const STEP_MS = 50;

interface Sidecar extends Candidate {
  readonly server: LeaderServer;
  readonly stop: () => void;
  readonly ended: Promise<void>;
}

/** Starts a candidate that serves the leader endpoint. */
function sidecar(world: World, name: string, times = TIMES, rate = 1): Sidecar {
  const one = candidateOf(world.process(name, { rate }), times);
  const deps = { clock: one.process.host, log: () => undefined };
  const server = new LeaderServer(times, deps);
  void server.follow(one.election);
  const stopping = new AbortController();
  const ended = one.election.run(server.lead, { signal: stopping.signal });
  return { ...one, server, stop: () => stopping.abort(), ended };
}

function leads({ server }: Sidecar): boolean {
  return server.handle('GET', '/leader').status === 200;
}

function reportedName({ server }: Sidecar): unknown {
  return (JSON.parse(server.handle('GET', '/').body) as { name: unknown }).name;
}

async function pair(): Promise<{ world: World; a: Sidecar; b: Sidecar }> {
  const { world, time } = new World();
  const a = sidecar(world, 'a');
  await time.advance(1_000);
  const b = sidecar(world, 'b');
  await time.advance(20_000);
  return { world, a, b };
}

/**
 * Polls the `/leader` endpoints of both candidates until `b` leads. Returns the time from the last "I am the leader"
 * response of `a` until the takeover. Also asserts that `a` never claims leadership after its term.
 */
async function pollUntilTakeover(world: World, a: Sidecar, b: Sidecar): Promise<number> {
  let lastOfA = Number.NaN;
  while (!leads(b)) {
    const isA = leads(a);
    expect(reportedName(a) === a.election.identity).toBe(isA);
    if (isA) lastOfA = world.time.now;
    await world.time.advance(STEP_MS);
  }
  expect(leads(a)).toBe(false);
  return world.time.now - lastOfA;
}

describe('the leader endpoint', () => {
  it('reports no leader before the Lease has been read', () => {
    const server = new LeaderServer(TIMES);
    expect(server.handle('GET', '/')).toEqual({
      status: 200,
      type: 'application/json',
      body: '{"name":""}',
    });
    expect(server.handle('GET', '/leader').status).toBe(503);
    expect(server.handle('HEAD', '/healthz?verbose').status).toBe(200);
    expect(server.handle('GET', '/nothing').status).toBe(404);
    expect(server.handle('POST', '/').status).toBe(405);
  });

  it('reports the same leader on all candidates', async () => {
    const { a, b } = await pair();
    expect([reportedName(a), reportedName(b)]).toEqual([a.election.identity, a.election.identity]);
    expect([leads(a), leads(b)]).toEqual([true, false]);
  });

  it('stops reporting a partitioned leader well before the next one takes over', async () => {
    const { world, a, b } = await pair();
    a.process.host.cut = true;
    expect(await pollUntilTakeover(world, a, b)).toBeGreaterThanOrEqual(RESPONSE_VALIDITY_MS);
    expect([reportedName(a), reportedName(b)]).toEqual(['', b.election.identity]);
    a.process.host.cut = false;
    await world.time.advance(60_000);
    expect(reportedName(a)).toBe(b.election.identity);
  });

  it.each([
    { ...TIMES, rate: 1.2 },
    { leaseDuration: 60_000, renewDeadline: 40_000, retryPeriod: 5_000, rate: 1.2 },
    { leaseDuration: 15_000, renewDeadline: 14_000, retryPeriod: 2_000, rate: 1.2 },
    { leaseDuration: 5_000, renewDeadline: 3_000, retryPeriod: 2_000, rate: 1.1 },
  ])(
    'stops reporting itself as the leader well before a candidate with a faster clock takes over: %o',
    async ({ rate, ...times }) => {
      const { world, time } = new World();
      const a = sidecar(world, 'a', times);
      await time.advance(1_000);
      const b = sidecar(world, 'b', times, rate);
      // The endpoint stops confirming leadership some time before the term expires. A leader that renews on time must
      // never reach that point.
      for (let elapsed = 0; elapsed < 2.5 * times.retryPeriod; elapsed += STEP_MS) {
        expect(leads(a)).toBe(true);
        await time.advance(STEP_MS);
      }
      a.process.host.cut = true;
      const responseValidityMs = times.leaseDuration - times.renewDeadline;
      expect(await pollUntilTakeover(world, a, b)).toBeGreaterThanOrEqual(responseValidityMs);
    },
  );

  it('after the leader\'s command exits, keeps the Lease until the last "I am the leader" response has expired', async () => {
    const { world, time } = new World();
    const { process, election, lead } = candidateOf(world.process('a'));
    const server = new LeaderServer(TIMES, { clock: process.host, log: () => undefined });
    void server.follow(election);
    const term = await time.settled(lead());
    expect(server.handle('GET', '/leader').status).toBe(200);
    const draining = server.drain(term);
    expect(server.handle('GET', '/leader').status).toBe(503);
    expect((await world.timed(draining)).took).toBeCloseTo(RESPONSE_VALIDITY_MS, -1);
  });

  it('on shutdown or transfer, keeps the Lease until the last "I am the leader" response has expired', async () => {
    for (const end of [
      (a: Sidecar) => a.stop(),
      (a: Sidecar) => void a.election.transfer('b'),
    ] as const) {
      const { world, a, b } = await pair();
      expect(leads(a)).toBe(true);
      const askedAt = world.time.now;
      end(a);
      expect(leads(a)).toBe(false);
      await pollUntilTakeover(world, a, b);
      expect(world.time.now - askedAt).toBeGreaterThanOrEqual(RESPONSE_VALIDITY_MS);
      expect(world.time.now - askedAt).toBeLessThan(RESPONSE_VALIDITY_MS + 1_000);
    }
  });

  it('releases the Lease immediately on shutdown if no client has queried the endpoint recently', async () => {
    const { world, a, b } = await pair();
    a.stop();
    await world.time.advance(200);
    expect(leads(b)).toBe(true);
    await world.time.settled(a.ended);
  });
});

describe('the name of the leader', () => {
  const own = 'web-0_1a2b3c4d';

  it("is the leader's Pod name on every candidate", () => {
    expect(leaderName(own, true, undefined)).toBe('web-0');
    expect(leaderName('web-1_00000000', false, own)).toBe('web-0');
    expect(leaderName(own, false, 'a Go program')).toBe('a Go program');
    expect(leaderName(own, false, undefined)).toBe('');
  });

  it("differs from the local process's name whenever another process is the leader", () => {
    expect(leaderName(own, false, own)).toBe('');
    expect(leaderName(own, false, 'web-0')).toBe('');
    // The leader has the same Pod name but a different suffix. So the leader is either this container before a restart,
    // or another container in this Pod. `leaderName()` returns the full identity, because the Pod name alone would
    // equal this process's name.
    expect(leaderName(own, false, 'web-0_deadbeef')).toBe('web-0_deadbeef');
    expect(leaderName('web-0', false, 'web-0')).toBe('');
  });
});

describe('the --http address parser', () => {
  it.each([
    [':4040', undefined, 4040],
    ['4040', undefined, 4040],
    ['0', undefined, 0],
    ['127.0.0.1:4040', '127.0.0.1', 4040],
    ['localhost:4040', '127.0.0.1', 4040],
    ['[::1]:4040', '::1', 4040],
    ['pod.example:80', 'pod.example', 80],
  ])('accepts %s', (text, host, port) => {
    expect(httpAddress(text)).toEqual({ host, port });
  });

  it.each(['', ':', ':x', '127.0.0.1', ':65536', '::1:4040', 'http://x:4040', ':40 40'])(
    'rejects %j',
    (text) => {
      expect(() => httpAddress(text)).toThrow('--http must be an address');
    },
  );
});
