import { beforeEach, describe, expect, it } from 'vitest';
import { WorkQueue } from '../../../src/operator/work-queue.ts';
import { RevocationQueue } from '../../../src/operator/controllers/sessions/revocation-queue.ts';
import { Host } from '../../../src/testing/virtual/host.ts';
import { VirtualTime } from '../../../src/testing/virtual/time.ts';
import { refused } from '../sim/world/answers.ts';
import { OperatorWorld, revocations, intercept } from './operator-world.ts';

const SOON_MS = 1_000;
const AT_ONCE = 100;
const A_SECOND = 100;
const MANY = 220;

describe('of many sessions that end at once, those go first behind which somebody has waited longest', () => {
  // None is among the first that are told of.
  const wanted = ['p-150', 'p-107', 'p-219', 'p-133', 'p-210', 'p-108'];

  /** The waits are those for the wanted, in that order. */
  async function given() {
    const world = new OperatorWorld();
    const pods = await Promise.all(
      Array.from({ length: MANY }, (_, at) => world.pod(`p-${String(at).padStart(3, '0')}`)),
    );
    for (const { name, leasehold } of pods) {
      await world.time.settled(leasehold.lock(`own-${name}`).acquire());
    }
    const waiter = await world.pod('waiter');
    const waiting: Promise<unknown>[] = [];
    for (const name of wanted) {
      waiting.push(waiter.leasehold.lock(`own-${name}`).acquire());
      await world.time.advance(1_100);
    }
    await world.time.advance(5_000);
    const end = async (): Promise<void> => {
      for (const pod of pods) world.crash(pod);
      for (const pod of pods) await world.reportEnd(pod);
    };
    return { world, waits: Promise.all(waiting), end };
  }

  it('for an operator that begins to lead', async () => {
    const { world, waits, end } = await given();
    const { reports, lead } = world.operator();
    await end();
    lead();
    await world.time.settled(waits, SOON_MS);
    await world.time.advance(10_000);
    const order = revocations(reports).map(({ proof }) => proof?.pod);
    expect(order).toHaveLength(MANY);
    expect(order.slice(0, wanted.length)).toEqual(wanted);
    expect(world.leases('lock')).toHaveLength(wanted.length);
  });

  it('for one that leads, past those that it revokes at once, and so many a second', async () => {
    const { world, waits, end } = await given();
    const { reports } = world.leader();
    await world.time.advance(SOON_MS);
    await end();
    await world.time.advance(0);
    expect(revocations(reports)).toHaveLength(AT_ONCE);
    await world.time.advance(1_000);
    expect(revocations(reports)).toHaveLength(AT_ONCE + A_SECOND);
    await world.time.advance(1_000);
    await world.time.settled(waits, 0);
    const order = revocations(reports).map(({ proof }) => proof?.pod);
    expect(order.slice(AT_ONCE, AT_ONCE + wanted.length)).toEqual(wanted);
    expect(world.leases('lock')).toHaveLength(wanted.length);
  });
});

describe('the queue of those to reclaim', () => {
  const time = new VirtualTime();
  const clock = new Host(time);
  let queue: RevocationQueue;
  let stopping: AbortController;
  let began: string[];

  beforeEach(() => {
    queue = new RevocationQueue(clock);
    stopping = new AbortController();
    began = [];
  });

  /** One whose name begins with `hangs` lasts for ever. */
  function add(
    name: string,
    awaitedSince = Infinity,
    namespace = 'default',
  ): Promise<boolean | undefined> {
    const run = (): Promise<boolean> => {
      began.push(name);
      return name.startsWith('hangs') ? new Promise(() => undefined) : Promise.resolve(true);
    };
    return queue.add({ namespace, awaitedSince, run });
  }

  it('has no namespace wait for the writes of another', async () => {
    void queue.run(stopping.signal);
    for (let at = 0; at < 50; at += 1) void add(`hangs-${String(at)}`, at, 'slow');
    await time.advance(0);
    expect(began).toHaveLength(8);
    await time.settled(add('quick', undefined, 'other'), 0);
  });

  it.each([
    ['last', 59_000, 20],
    ['in the tenth turn if it has been there for a minute', 61_000, 9],
  ])('lets one behind which nobody waits go %s', async (_, delay, turn) => {
    void add('unawaited');
    await time.advance(delay);
    // Their clocks may be years ahead.
    for (let at = 0; at < 20; at += 1) void add(String(at), clock.wall() + 1e12 - at);
    void queue.run(stopping.signal);
    await time.advance(0);
    expect(began.indexOf('unawaited')).toBe(turn);
    const others = began.filter((name) => name !== 'unawaited').map(Number);
    expect(others).toEqual(others.toSorted((a, b) => b - a));
    expect(others).toHaveLength(20);
  });

  it('gives up those whose turn has not come when the lead ends', async () => {
    const lasts = queue.run(stopping.signal);
    const results = Array.from({ length: AT_ONCE + 1 }, (_, at) => add(String(at)));
    await time.advance(0);
    stopping.abort();
    await time.settled(lasts, 0);
    expect(await results[0]).toBe(true);
    expect(await results[AT_ONCE]).toBeUndefined();
  });
});

it('no lane waits for another, and what comes meanwhile is worked off together', async () => {
  const time = new VirtualTime();
  const backlog = new WorkQueue<string>(new Host(time), { laneOf: (value) => value.slice(0, 1) });
  const stopping = new AbortController();
  const worked: string[] = [];
  const blocked = Promise.withResolvers<undefined>();
  const lasts = backlog.run(stopping.signal, async (values) => {
    worked.push(values.join(' '));
    if (values.includes('a1')) await blocked.promise;
  });
  for (const value of ['a1', 'b1']) backlog.add(value);
  await time.advance(1);
  for (const value of ['a2', 'a3', 'b2']) backlog.add(value);
  await time.advance(1);
  expect(worked).toEqual(['a1', 'b1', 'b2']);
  blocked.resolve(undefined);
  await time.advance(1);
  expect(worked).toEqual(['a1', 'b1', 'b2', 'a2 a3']);
  stopping.abort();
  await time.settled(lasts);
});

it('a namespace whose guard refuses holds up nothing, and is come back to', async () => {
  const world = new OperatorWorld();
  const { requests, reports } = world.leader();
  const pods = [await world.pod('guarded'), await world.pod('free')];
  for (const { leasehold, name } of pods) {
    await world.time.settled(leasehold.lock(`of-${name}`).acquire());
  }
  const waiter = await world.pod('waiter');
  const waits = pods.map(({ name }) => waiter.leasehold.lock(`of-${name}`).acquire());
  await world.time.advance(5_000);
  let refusals = 0;
  let isGuarded = true;
  intercept(requests, (request, send) => {
    const isWrite = request.method === 'PUT' && request.path.includes('/guarded-');
    if (!isWrite || !isGuarded) return send();
    refusals += 1;
    const message = 'denied request: leasehold-guard/settle: the verb settle is missing';
    return Promise.resolve(refused(403, 'Forbidden', message));
  });
  for (const pod of pods) world.crash(pod);
  for (const pod of pods) await world.reportEnd(pod);
  const [guarded, free] = waits;
  await world.time.settled(free ?? Promise.reject(new Error('there are two')), 100);
  // Once for each try, of which there are as many as the backlog makes.
  await world.time.advance(2_000);
  expect(refusals).toBeLessThan(6);
  expect(revocations(reports).map(({ proof }) => proof?.pod)).toEqual(['free']);
  isGuarded = false;
  await world.time.settled(guarded ?? Promise.reject(new Error('there are two')), 4_000);
});
