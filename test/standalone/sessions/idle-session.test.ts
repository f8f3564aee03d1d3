import { expect, it } from 'vitest';
import { MINUTE, sessionsIn } from '../support/world/helpers.ts';
import { ServerWorld, acquire } from '../support/world/lock-servers.ts';
import { locked } from '../support/world/locked.ts';
import { World } from '../support/world/world.ts';

it('an idle session is deleted, and the next lock creates a new one', async () => {
  const { world, time, a, held } = await locked();
  await time.advance(10 * MINUTE);
  expect(sessionsIn(world)).toHaveLength(1);
  await time.settled(held.release());
  await time.advance(2 * MINUTE + 1_000);
  expect(world.store.names()).toEqual([]);
  const from = world.requests.length;
  await time.advance(60 * MINUTE);
  expect(world.requests).toHaveLength(from);
  // The client keeps one timer even without a session. That timer keeps Node's event loop alive. Otherwise a program
  // that only waits for a signal would exit.
  expect(a.host.timers).toBe(1);
  const again = await time.settled(a.acquire('x'));
  expect(again.fence).toBeGreaterThan(held.fence);
  expect(world.requests.slice(from).map(({ verb }) => verb)).toEqual(['create', 'create']);
  await time.settled(a.close());
  expect(a.host.timers).toBe(0);
});

const ACTIVITIES: Record<string, (world: World) => void> = {
  'holds a lock, or waits for it': (world) => {
    for (const name of ['a', 'b']) void world.process(name).acquire('x');
  },
  'is a member of a group': (world) => {
    void world.process('a').groups.group('x').join();
  },
  'runs a job periodically': (world) => {
    const job = world.process('a').schedules.job('x', { every: '1h', atMost: '1m' });
    void job.run(() => undefined);
  },
};

it.each(Object.entries(ACTIVITIES))(
  'a process that %s keeps its session',
  { tags: 'long' },
  async (_, begin) => {
    const world = new World();
    begin(world);
    await world.time.advance(61 * MINUTE);
    const before = sessionsIn(world);
    await world.time.advance(10 * MINUTE);
    expect(before.length).toBeGreaterThan(0);
    expect(sessionsIn(world)).toEqual(before);
  },
);

it(
  'a lock-server client sends so few API requests that 10,000 clients would stay below 100 per second',
  { tags: 'long' },
  async () => {
    const { world, time } = new ServerWorld();
    for (const server of ['one', 'two', 'three']) world.serve(server);
    const held = await time.settled(acquire(world.process('client')));
    await time.advance(10 * MINUTE);
    const from = world.requests.length;
    await time.advance(60 * MINUTE);
    const sent = world.requests.slice(from).filter(({ process }) => process === 'client');
    expect(sent.length).toBeLessThan((100 * 3_600) / 10_000);
    expect(held.valid).toBe(true);
  },
);
