import { describe, expect, it, vi } from 'vitest';
import { checkElections } from '../../../src/admin/commands/doctor/check-elections.ts';
import { listSnapshot } from '../../../src/inspect/list.ts';
import { electionTimes, type ElectionOptions } from '../../../src/primitives/election/options.ts';
import { READS, type SentRequest } from '../sim/world/network.ts';
import { OperatorWorld } from '../operator/operator-world.ts';
import { FAILS, MINUTE, TTL, on } from '../support/world/helpers.ts';
import { ServerWorld, acquire } from '../support/world/lock-servers.ts';
import { World } from '../support/world/world.ts';

const DEFAULTS = { ttl: 15 };
const isWrite = ({ verb }: SentRequest): boolean => !READS.has(verb);

function slowWrites(world: World, latency: number, isDropped = true): () => void {
  return world.injectEach(isWrite, { kind: 'slow', there: latency, back: 1, isDropped });
}

it('a hedged renewal that conflicts reads the Lease on the connection that has responded', async () => {
  const { world, time, a } = new World();
  const term = await time.settled(a.lead(a.election('x')));
  const before = world.requests.length;
  const heal = world.injectEach((request) => isWrite(request) && !request.needsNewConnection, {
    kind: 'slow',
    there: 1,
    back: MINUTE,
  });
  await time.advance(3_500);
  heal();
  const renewal = world.requests.slice(before).filter(({ name }) => name === 'x');
  expect(renewal).toMatchObject([
    { verb: 'replace', needsNewConnection: false },
    { verb: 'replace', needsNewConnection: true },
    { verb: 'get', needsNewConnection: false },
  ]);
  expect(term.valid).toBe(true);
});

it('no read of a candidate times out if the API server is slow after an outage', async () => {
  const { world, time, a } = new World();
  world.injectEach(({ verb }) => verb === 'watch', { kind: 'lose-request' });
  const heal = world.inject(() => ({ kind: 'lose-request' }));
  const leading = a.lead(a.election('x'));
  await time.advance(30_000);
  heal();
  world.injectEach(on('a', 'get', 'x'), { kind: 'slow', there: 1, back: 2_000 });
  const { mock } = vi.spyOn(a.requests, 'request');
  await time.settled(leading);
  await time.advance(5_000);
  // The end of the campaign aborts a poll that is still in flight.
  const reads = mock.calls.flatMap(([{ method, path, signal }], index) =>
    method === 'GET' && path.endsWith('/x') && !signal?.aborted ? [mock.settledResults[index]] : [],
  );
  expect(reads.length).toBeGreaterThan(0);
  for (const read of reads) expect(read).toMatchObject({ value: { status: 404 } });
});

describe.each([
  ['dropped', true],
  ['stored', false],
])('with slow writes that are %s if the client gives up', (_, isDropped) => {
  it('a leader keeps its term at 4.9 s per write, and a holder its lock at 5.9 s', async () => {
    const { world, time, a, b } = new World();
    const term = await time.settled(a.lead(a.election('x')));
    const held = await time.settled(b.acquire('y'));
    world.inject((request) => {
      const there = request.process === 'a' ? 4_900 : 5_900;
      return isWrite(request) ? { kind: 'slow', there, back: 1, isDropped } : undefined;
    });
    await time.advance(5 * MINUTE);
    expect([term.valid, held.valid]).toEqual([true, true]);
  });

  it('a term is not trusted for longer than renewDeadline: 5.1 s per write end it', async () => {
    const { world, time, a } = new World();
    const term = await time.settled(a.lead(a.election('x')));
    slowWrites(world, 5_100, isDropped);
    await time.advance(20_000);
    expect(term.valid).toBe(false);
    expect(a.eventsOf('leadership-lost')[0]?.detail).toContain(
      'the API server is slow: one renewal took 5.1 s',
    );
  });

  it('a free lock is won in two writes of 5.5 s', async () => {
    const { world } = new World();
    slowWrites(world, 5_500, isDropped);
    const { took } = await world.timed(world.process('a', DEFAULTS).acquire('x'));
    expect(took).toBeLessThan(11_100);
  });

  it.each([1_500, 2_500, 4_500])(
    'a leader that resigns during a renewal of %i ms releases its term',
    async (latency) => {
      const { world, time, a, b } = new World();
      const term = await time.settled(a.lead(a.election('x')));
      const next = b.lead(b.election('x'));
      slowWrites(world, latency, isDropped);
      await time.advance(2_200);
      void term.resign();
      const { took } = await world.timed(next);
      expect(took).toBeLessThan(3 * latency + 3_000);
      expect(a.eventsOf('leadership-released')).toHaveLength(1);
    },
  );

  it('a holder keeps its lock beside a waiter, whose challenge would cost it a renewal', async () => {
    const { world, time, a, b } = new World();
    const held = await time.settled(a.acquire('x'));
    b.acquire('x').catch(() => undefined);
    await time.advance(1_000);
    const stop = slowWrites(world, 4_500, isDropped);
    await time.advance(10 * MINUTE);
    expect(held.valid).toBe(true);
    stop();
    await time.advance(MINUTE);
    expect(b.eventsOf('challenge').length).toBeGreaterThan(0);
  });

  it.each([
    [5, 1_900],
    [15, 4_500],
  ])(
    'lock servers with a TTL of %i s keep and grant locks at %i ms per write',
    { tags: 'long' },
    async (ttl, latency) => {
      const world = new ServerWorld();
      const options = { ttl };
      const servers = ['s1', 's2'].map((name) => world.serve(name, options).process);
      await world.time.advance(10_000);
      const held = await world.time.settled(acquire(world.client('holder')));
      slowWrites(world, latency, isDropped);
      await world.time.advance(5 * MINUTE);
      expect(held.valid).toBe(true);
      expect(servers.flatMap((server) => server.eventsOf('session-lost'))).toEqual([]);
      await world.time.settled(acquire(world.client('late'), 'another'), 5 * latency);
    },
  );
});

it('a server that stays slow gets no hedged requests', async () => {
  const { world, time, a } = new World();
  await time.settled(a.lead(a.election('x')));
  slowWrites(world, 4_000);
  await time.advance(20_000);
  expect((await world.sentWithin(MINUTE)).filter(isWrite)).toHaveLength(15);
});

it('a release on a dead connection is repeated on a new one', async () => {
  const { world, time, a, b } = new World();
  const term = await time.settled(a.lead(a.election('x')));
  const next = b.lead(b.election('x'));
  world.injectOnce(on('a', 'replace'), { kind: 'lose-request' });
  void term.resign();
  expect((await world.timed(next)).took).toBeLessThan(2_100);
});

it('a holder keeps its lock if the read after a conflicting renewal fails', async () => {
  const { world, time, a } = new World();
  const held = await time.settled(a.acquire('x'));
  world.injectOnce(on('a', 'replace'), { kind: 'refuse', status: 409, reason: 'Conflict' });
  world.injectOnce(on('a', 'get'), FAILS);
  await time.advance(MINUTE);
  expect(held.valid).toBe(true);
});

describe('the loss of a lock names its cause', () => {
  it.each<[string, (world: World) => Promise<unknown>, string]>([
    [
      'a pause',
      (world) => world.pauseFor(world.a, 13_000),
      'this process did not run for at least 8.0 s',
    ],
    [
      'no response',
      (world) => world.outage(world.a, 13_000),
      'the API server sent no response for 7.0 s',
    ],
    [
      'an error',
      (world) => Promise.resolve(world.injectEach(isWrite, FAILS)),
      'server error (HTTP 500',
    ],
  ])('%s', async (_, fault, cause) => {
    const { world, time, a } = new World();
    await time.settled(a.acquire('x'));
    await fault(world);
    await time.advance(TTL);
    expect(a.eventsOf('session-lost')[0]?.detail).toContain(cause);
  });
});

describe('a long TTL', () => {
  it(
    'lets 200 clients return from an outage of 70 % of it, without a stampede or a takeover',
    { tags: 'long' },
    async () => {
      const { world, time } = new World();
      const clients = Array.from({ length: 200 }, (_, n) => world.process(`p${n}`, { ttl: 300 }));
      const holds = await time.settled(
        Promise.all(clients.map((one) => one.acquire(`of-${one.name}`))),
      );
      world
        .process('waiter', { ttl: 300 })
        .acquire('of-p0')
        .catch(() => undefined);
      await time.advance(19_900);
      const stop = world.injectEach(() => true, { kind: 'unsent' });
      await time.advance(210_000);
      stop();
      const renewals = (await world.sentWithin(10_000)).filter(isWrite);
      const perSecond = Map.groupBy(renewals, ({ at }) => Math.floor(at / 1_000));
      await time.advance(10 * MINUTE);
      expect(holds.filter(({ valid }) => !valid)).toEqual([]);
      expect(Math.max(...[...perSecond.values()].map(({ length }) => length))).toBeLessThan(80);
    },
  );

  it('lets the clients of lock servers keep their locks in such an outage', async () => {
    const world = new ServerWorld();
    world.serve('server', { ttl: 900 });
    await world.time.advance(10_000);
    const held = await world.time.settled(acquire(world.client('holder', { ttl: 900 })));
    await world.time.advance(299_000);
    const stop = world.injectEach(() => true, { kind: 'unsent' });
    await world.time.advance(630_000);
    stop();
    await world.time.advance(10 * MINUTE);
    expect(held.valid).toBe(true);
  });
});

describe('the ttl of an election', () => {
  it.each([
    ['3s', [3_000, 2_000, 400]],
    ['15s', [15_000, 10_000, 2_000]],
    ['20s', [20_000, 15_000, 2_000]],
    ['5m', [300_000, 240_000, 2_000]],
  ] as const)('%s gives the times %j', (ttl, expected) => {
    const { leaseDuration, renewDeadline, retryPeriod } = electionTimes({ ttl });
    expect([leaseDuration, renewDeadline, retryPeriod]).toEqual(expected);
  });

  it('cannot be combined with a time that it sets', () => {
    expect(() => electionTimes({ ttl: '1m', renewDeadline: '5s' })).toThrow(
      'remove ttl, or remove renewDeadline',
    );
  });

  it('is what doctor advises for a long leaseDuration alone, which keeps its renewDeadline', async () => {
    const findings = async (options: ElectionOptions) => {
      const world = new OperatorWorld();
      const { leasehold, requests, host } = world.process('a', '');
      const term = await world.time.settled(leasehold.election('x', options).acquire());
      const { namespace } = leasehold;
      const { snapshot } = await world.time.settled(listSnapshot(requests, host, { namespace }));
      return { validFor: term.validFor, found: checkElections(snapshot) };
    };
    const before = await findings({ leaseDuration: '2m' });
    expect(before.validFor).toBe(10_000);
    expect(before.found[0]?.remedy).toContain("ttl: '120s'");
    expect(await findings({ ttl: '120s' })).toEqual({ validFor: 96_000, found: [] });
  });
});
