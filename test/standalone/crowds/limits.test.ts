import { expect, it } from 'vitest';
import { QUEUE_PREFIX } from '../../../src/protocol/record.ts';
import { pause } from '../../../src/util/clock.ts';
import type { VirtualProcess } from '../sim/world/process.ts';
import { CrowdedWorld, movedMarks } from '../support/world/crowded.ts';
import { on, outcomeOf } from '../support/world/helpers.ts';

it('a waiter in a crowd takes a record that a finalizer keeps just before its deadline', async () => {
  const world = new CrowdedWorld();
  const arrivals = await world.endlessArrivals({ areAhead: true });
  world.store.editByHand('x', { finalizers: ['example.com/keep'] });
  const outcome = outcomeOf(world.b.acquire('x', { timeout: 3_000 }));
  await world.time.advance(2_900);
  await arrivals.end();
  expect(await world.time.settled(outcome)).toBe('done');
});

it('a waiter in a crowd that loses the race for a free lock backs off again', async () => {
  const world = new CrowdedWorld();
  const { time, b, c } = world;
  const arrivals = await world.endlessArrivals({ areAhead: true });
  void b.acquire('x');
  await time.advance(1_000);
  const slow = { kind: 'slow', there: 100, back: 10 } as const;
  world.injectOnce(on('b', 'create', 'x'), slow, () => void c.acquire('x'));
  await arrivals.end();
  await time.runUntil(() => c.eventsOf('acquired').length > 0, 3_000);
  expect((await world.sentWithin(400)).filter(on('b', undefined, 'x'))).toMatchObject([
    { verb: 'get' },
  ]);
  await time.advance(2_000);
  expect(b.eventsOf('waiting')).toMatchObject([{ position: 0 }]);
});

it('a waiter in a crowd watches again outside a full queue, and gets the lock as soon as it is free', async () => {
  const world = new CrowdedWorld();
  const { time, store, b } = world;
  const arrivals = await world.endlessArrivals({ areAhead: true });
  const waiting = b.acquire('x');
  await time.advance(500);
  const text = 'v=2 session=s uid=u ttl=15 mode=exclusive seen=1';
  const keys = Array.from({ length: 70 }, (_, index) => `${QUEUE_PREFIX}0a-${index}`);
  store.editByHand('x', { annotations: Object.fromEntries(keys.map((key) => [key, text])) });
  await arrivals.end();
  const sent = (await world.sentWithin(8_000)).filter(on('b', undefined, 'x'));
  expect(b.eventsOf('queue-full')).toHaveLength(1);
  expect(new Set(sent.map(({ verb }) => verb))).toEqual(new Set(['get', 'watch']));
  store.removeByHand('x');
  expect((await time.settled(waiting, 300)).valid).toBe(true);
});

it('a waiter in a crowd keeps the watch by which a holder in its process notices a loss', async () => {
  const world = new CrowdedWorld();
  const { time, store, b } = world;
  world.load = undefined;
  world.latency = () => 10;
  const spec = { mode: 'permit', of: 1 } as const;
  const held = await time.settled(b.acquire('x', {}, spec));
  await time.advance(1_500);
  void b.acquire('x', {}, spec);
  for (let index = 0; index < 40; index += 1) {
    const text = `v=2 session=s${index} uid=u ttl=15 mode=permit weight=1 of=1 seen=1`;
    store.editByHand('x', {
      annotations: { [`${QUEUE_PREFIX}0a-${index}`]: text, ...movedMarks(String(index)) },
    });
    await time.advance(2);
  }
  expect(b.eventsOf('waiting')).toEqual([]);
  store.removeByHand('x');
  await time.advance(15);
  expect(held.valid).toBe(false);
});

it(
  'detects a deadlock of a waiter in a crowd whose other callers keep timing out',
  { tags: 'long' },
  async () => {
    const world = new CrowdedWorld();
    const { time, a, b } = world;
    const [x, y] = await time.settled(Promise.all([a.acquire('x'), b.acquire('y')]));
    for (const process of world.spawn(5)) void process.acquire('x');
    await time.advance(1_000);
    const keepTrying = async (process: VirtualProcess): Promise<never> => {
      for (;;) {
        await outcomeOf(process.acquire('x', { timeout: 3_000 }));
        await pause(process.host, 10_000 * world.random());
      }
    };
    for (const process of world.spawn(40)) void keepTrying(process);
    await time.advance(40);
    const waits = [
      a.acquire('y', { detectDeadlock: { holding: [x] } }),
      b.acquire('x', { detectDeadlock: { holding: [y] } }),
    ];
    expect(await time.settled(outcomeOf(Promise.race(waits)), 30_000)).toBe('DEADLOCK');
  },
);
