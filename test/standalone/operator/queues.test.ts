import { beforeEach, describe, expect, it } from 'vitest';
import { RevocationQueue } from '../../../src/operator/controllers/sessions/revocation-queue.ts';
import { VirtualHost } from '../../../src/testing/virtual/host.ts';
import { VirtualTime } from '../../../src/testing/virtual/time.ts';
import { refused } from '../sim/world/responses.ts';
import { CRASH_DELAY_MS, OperatorWorld, revocations, intercept } from './operator-world.ts';

const SOON_MS = 1_000;
const BURST = 100;
const PER_SECOND = 100;
const MANY = 220;

describe(
  'when many sessions die at once, the operator first revokes the sessions that block the oldest waiters',
  { tags: 'long' },
  () => {
    // The Pods whose locks have a waiter. The operator revokes the sessions of the first 100 terminated Pods immediately,
    // and queues the rest. These Pods are among the rest, so the order of the queue applies to them.
    const wanted = ['p-150', 'p-107', 'p-219', 'p-133', 'p-210', 'p-108'];

    /** Creates many Pods that hold locks. A waiter queues for the locks of `wanted`, in that order. */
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
        for (const pod of pods) await world.reportTermination(pod);
      };
      return { world, waits: Promise.all(waiting), end };
    }

    it('if the operator starts after the containers have terminated', async () => {
      const { world, waits, end } = await given();
      await end();
      // An operator that has not seen the termination itself also needs a missed renewal.
      await world.time.advance(8_000);
      const { reports } = world.leader();
      await world.time.settled(waits, CRASH_DELAY_MS + SOON_MS);
      await world.time.advance(10_000);
      const order = revocations(reports).map(({ proof }) => proof?.pod);
      expect(order).toHaveLength(MANY);
      expect(order.slice(0, wanted.length)).toEqual(wanted);
      expect(world.leases('lock')).toHaveLength(wanted.length);
    });

    it('if the operator is already leader and has exhausted the burst of its rate limiter', async () => {
      const { world, waits, end } = await given();
      const { reports } = world.leader();
      await world.time.advance(SOON_MS);
      await end();
      await world.time.advance(CRASH_DELAY_MS);
      expect(revocations(reports)).toHaveLength(BURST);
      await world.time.advance(1_000);
      expect(revocations(reports)).toHaveLength(BURST + PER_SECOND);
      await world.time.advance(1_000);
      await world.time.settled(waits, 0);
      const order = revocations(reports).map(({ proof }) => proof?.pod);
      expect(order.slice(BURST, BURST + wanted.length)).toEqual(wanted);
      expect(world.leases('lock')).toHaveLength(wanted.length);
    });
  },
);

describe('RevocationQueue', () => {
  const time = new VirtualTime();
  const clock = new VirtualHost(time);
  let queue: RevocationQueue;
  let stopping: AbortController;
  let began: string[];

  beforeEach(() => {
    queue = new RevocationQueue(clock);
    stopping = new AbortController();
    began = [];
  });

  /** Queues a fake session revocation. If `name` starts with `hangs`, the revocation never completes. */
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

  it('does not let hanging writes in one namespace block another namespace', async () => {
    void queue.run(stopping.signal);
    for (let at = 0; at < 50; at += 1) void add(`hangs-${at}`, at, 'slow');
    await time.advance(0);
    expect(began).toHaveLength(8);
    await time.settled(add('quick', undefined, 'other'), 0);
  });

  it.each([
    ['last', 59_000, 20],
    ['in the tenth slot if it has been queued for a minute', 61_000, 9],
  ])(
    'given a session that blocks no waiter, schedules its revocation %s',
    async (_, delay, turn) => {
      void add('unawaited');
      await time.advance(delay);
      // Queue 20 revocations. Their waiters have a start time decades in the future, which simulates a wrong clock.
      for (let at = 0; at < 20; at += 1) void add(String(at), clock.wall() + 1e12 - at);
      void queue.run(stopping.signal);
      await time.advance(0);
      expect(began.indexOf('unawaited')).toBe(turn);
      const others = began.filter((name) => name !== 'unawaited').map(Number);
      expect(others).toEqual(others.toSorted((a, b) => b - a));
      expect(others).toHaveLength(20);
    },
  );

  it('drops queued revocations when leadership ends', async () => {
    const lasts = queue.run(stopping.signal);
    const results = Array.from({ length: BURST + 1 }, (_, at) => add(String(at)));
    await time.advance(0);
    stopping.abort();
    await time.settled(lasts, 0);
    expect(await results[0]).toBe(true);
    expect(await results[BURST]).toBeUndefined();
  });
});

it('a revocation that the guard policy denies is retried later, and does not block other revocations', async () => {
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
  for (const pod of pods) await world.reportTermination(pod);
  const [guarded, free] = waits;
  await world.time.settled(
    free ?? Promise.reject(new Error('there are two')),
    CRASH_DELAY_MS + 100,
  );
  // Each retry is denied again. The work queue backs off, so only a few retries happen in two seconds.
  await world.time.advance(2_000);
  expect(refusals).toBeLessThan(6);
  expect(revocations(reports).map(({ proof }) => proof?.pod)).toEqual(['free']);
  isGuarded = false;
  await world.time.settled(guarded ?? Promise.reject(new Error('there are two')), 4_000);
});
