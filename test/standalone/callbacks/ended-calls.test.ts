import { expect, it } from 'vitest';
import { World } from '../support/world/world.ts';

const NAMES = Array.from({ length: 50 }, (_, index) => `order-${index}`);

async function start() {
  const world = new World();
  const a = world.process('a');
  await world.time.settled(a.acquire('long'));
  await world.time.advance(2_000);
  const usage = () => ({ timers: a.host.timers, watches: a.requests.watches.size });
  return { world, time: world.time, a, usage, before: usage() };
}

it('released locks that nobody else wanted keep no timer', async () => {
  const { time, a, usage, before } = await start();
  await time.settled(Promise.all(NAMES.map(async (name) => (await a.acquire(name)).release())));
  await time.advance(10);
  expect(usage()).toEqual(before);
});

it('calls that time out because their CREATE is rejected keep no timer and no watch', async () => {
  const { world, time, a, usage, before } = await start();
  world.inject(({ verb }) => (verb === 'create' ? { kind: 'refuse', status: 429 } : undefined));
  await time.settled(Promise.allSettled(NAMES.map((name) => a.acquire(name, { timeout: 500 }))));
  await time.advance(10);
  expect(usage()).toEqual(before);
});

it('an abandoned attempt does not keep the watch of its lock open', async () => {
  const { world, time, a, usage, before } = await start();
  world.injectOnce(({ verb }) => verb === 'create', { kind: 'fail', status: 500, done: false });
  await time.settled(a.acquire('x').then((held) => held.release()));
  expect(a.eventsOf('void')).toHaveLength(1);
  expect(usage().watches).toBe(before.watches + 1);
  await time.advance(6_000);
  expect(usage().watches).toBe(before.watches);
});
