import { describe, expect, it } from 'vitest';
import type { VirtualProcess } from '../sim/world/process.ts';
import { FAILS, FORBIDDEN, MINUTE, must, on } from '../support/world/helpers.ts';
import { World } from '../support/world/world.ts';

const LONG_TTL = { ttl: 300 };
const TERM = { ttl: 5 * MINUTE };

interface Wait {
  readonly ended: Promise<unknown>;
  readonly change: () => Promise<unknown>;
}

/** Starts a wait in process `b`, for a change that process `a` makes. */
type StartWait = (a: VirtualProcess, b: VirtualProcess, name: string) => Promise<Wait>;

async function until<T>(values: AsyncIterable<T>, isWanted: (value: T) => boolean) {
  for await (const value of values) if (isWanted(value)) return;
}

const WAITS: Record<string, StartWait> = {
  async lock(a, b, name) {
    const held = await a.acquire(name);
    return { ended: b.acquire(name), change: () => held.release() };
  },
  async candidate(a, b, name) {
    const term = await a.lead(a.election(name, TERM));
    return { ended: b.lead(b.election(name, TERM)), change: () => term.resign() };
  },
  async 'observer of an election'(a, b, name) {
    const term = await a.lead(a.election(name, TERM));
    const ended = until(b.election(name, TERM).observe(), (leader) => !leader);
    return { ended, change: () => term.resign() };
  },
  async latch(a, b, name) {
    const change = () => a.shared.latch(name, { count: 2 }).countDown();
    await change();
    return { ended: b.shared.latch(name, { count: 2 }).wait(), change };
  },
  async 'observer of a group'(a, b, name) {
    const membership = await a.groups.group(name).join();
    const ended = until(b.groups.group(name).observe(), ({ members }) => members.length === 0);
    return { ended, change: () => membership.leave() };
  },
};

function start() {
  const world = new World();
  const [a, b] = [world.process('a', LONG_TTL), world.process('b', LONG_TTL)];
  const startWaits = (startWait: StartWait, length: number): Promise<Wait[]> =>
    world.time.settled(
      Promise.all(Array.from({ length }, (_, index) => startWait(a, b, `x-${index}`))),
    );
  const silenceWatches = (): void => {
    for (const watch of b.requests.watches) watch.silence();
  };
  const timeToEnd = async (waits: readonly Wait[]): Promise<number> =>
    (await world.timed(Promise.all(waits.flatMap(({ ended, change }) => [ended, change()])))).took;
  return { world, time: world.time, a, b, startWaits, silenceWatches, timeToEnd };
}

describe.each(Object.entries(WAITS))('a waiting %s', (kind, startWait) => {
  it.each([1, 20])(
    'continues within 15 s of a failover, with %i waits',
    { tags: 'long' },
    async (count) => {
      const { world, time, b, startWaits, silenceWatches, timeToEnd } = start();
      const waits = await startWaits(startWait, count);
      await time.advance(49_000);
      silenceWatches();
      const heal = world.injectEach(
        (request) => request.process === 'b' && !request.needsNewConnection,
        {
          kind: 'lose-request',
        },
      );
      Object.assign(b.requests, { dropConnections: heal });
      expect(await timeToEnd(waits)).toBeLessThan(15_000);
    },
  );

  it('continues within 15 s if only the watches of its four waits die', async () => {
    const { time, startWaits, silenceWatches, timeToEnd } = start();
    const waits = await startWaits(startWait, 4);
    await time.advance(49_000);
    silenceWatches();
    expect(await timeToEnd(waits)).toBeLessThan(15_000);
  });

  it.each([
    [1, 5],
    [30, kind === 'lock' ? 150 : 20],
  ])('with %i waits polls %i times a minute', { tags: 'long' }, async (count, polls) => {
    const { world, time, startWaits } = start();
    await startWaits(startWait, count);
    await time.advance(14_000);
    const reads = (await world.sentWithin(MINUTE)).filter(on('b', 'get'));
    expect(reads.filter(({ name }) => name.startsWith('x-'))).toHaveLength(polls);
  });
});

it(
  'a process that waits for 100 locks notices each grant within 12 s if only the watches die',
  { tags: 'long' },
  async () => {
    const { time, startWaits, silenceWatches, timeToEnd } = start();
    const waits = await startWaits(must(WAITS.lock), 100);
    await time.advance(49_000);
    silenceWatches();
    expect(await timeToEnd(waits)).toBeLessThan(12_000);
  },
);

it(
  'the polls of 100 locks neither delay the poll of a candidate, nor fill its lane',
  { tags: 'long' },
  async () => {
    const { world, a, b, time, startWaits, silenceWatches, timeToEnd } = start();
    await startWaits(must(WAITS.lock), 100);
    const campaign = await time.settled(must(WAITS.candidate)(a, b, 'leader'));
    await time.advance(1_000);
    const sent = (await world.sentWithin(MINUTE)).filter(on('b', 'get'));
    expect(sent.filter(({ lane }) => lane === 'urgent')).toHaveLength(10);
    silenceWatches();
    expect(await timeToEnd([campaign])).toBeLessThan(15_000);
  },
);

it('a candidate with a dead watch reports the leader only once that has stopped renewing', async () => {
  const { time, a, b, silenceWatches } = start();
  await time.settled(a.lead(a.election('leader')));
  void b.lead(b.election('leader'));
  await time.advance(1_000);
  silenceWatches();
  await time.advance(30_000);
  expect(b.eventsOf('leader-silent')).toEqual([]);
  a.crash();
  await time.advance(12_000);
  expect(b.eventsOf('leader-silent')).toHaveLength(1);
});

it('a holder sends only its renewals during an outage, and then watches its lock again', async () => {
  const { world, time, a } = start();
  const held = await time.settled(a.acquire('x'));
  await time.advance(2_000);
  const heal = world.injectEach(on('a'), { kind: 'unsent' });
  for (const watch of a.requests.watches) watch.cut();
  await time.advance(30_000);
  const sent = await world.sentWithin(2 * MINUTE);
  expect(new Set(sent.map(({ verb }) => verb))).toEqual(new Set(['replace']));
  heal();
  expect((await world.sentWithin(12_000)).filter(on('a', 'watch'))).toHaveLength(1);
  expect(held.valid).toBe(true);
});

describe('members() of a process that is no member', () => {
  it('omits dead members after their TTL, although nobody is left to remove them', async () => {
    const { world, time, b } = start();
    const members = ['c', 'd'].map((name) => world.process(name));
    for (const { groups } of members) await time.settled(groups.group('workers').join());
    const listed = () => time.settled(b.groups.group('workers').members());
    await time.advance(MINUTE);
    expect(await listed()).toHaveLength(2);
    for (const member of members) member.crash();
    await time.advance(17_000);
    expect(await listed()).toEqual([]);
  });

  it('lists a member whose session it may not read, until that member is removed', async () => {
    const { world, time, b } = start();
    const dying = world.process('c');
    await time.settled(dying.groups.group('workers').join());
    world.injectEach((request) => on('b')(request) && request.name !== 'workers', FORBIDDEN);
    const listed = () => time.settled(b.groups.group('workers').members());
    dying.crash();
    await time.advance(MINUTE);
    expect(await listed()).toHaveLength(1);
    const { id } = await time.settled(world.process('d').groups.group('workers').join());
    await time.advance(MINUTE);
    expect(await listed()).toMatchObject([{ id }]);
  });

  it.each([
    ["a 403 on the group's Lease", /^workers$/, FORBIDDEN],
    ['a 500 on a session', /^c-/, FAILS],
  ])('fails after %s', async (_, name, fault) => {
    const { world, time, b } = start();
    await time.settled(world.process('c').groups.group('workers').join());
    world.injectEach((request) => on('b')(request) && name.test(request.name), fault);
    await expect(time.settled(b.groups.group('workers').members())).rejects.toMatchObject({
      code: fault === FORBIDDEN ? 'FORBIDDEN' : 'API_UNREACHABLE',
    });
  });
});
