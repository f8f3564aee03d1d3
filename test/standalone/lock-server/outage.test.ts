// @module-tag long
import { expect, it } from 'vitest';
import { ServerWorld, acquire } from '../support/world/lock-servers.ts';

const locks = Array.from({ length: 64 }, (_, number) => `order-${number}`);

// Clients send a heartbeat every 2.5 s. These delays place the crash at different points between two heartbeats.
it.each([0, 500, 1_000, 1_500, 2_000])(
  'clients keep their locks if all lock servers crash %i ms after a heartbeat and new servers start 4 s later',
  async (later) => {
    const { world, time } = new ServerWorld();
    const old = ['a', 'b', 'c'].map((name) => world.serve(name));
    const holder = world.client('holder');
    await time.advance(5_000);
    const held = await time.settled(Promise.all(locks.map((lock) => acquire(holder, lock))), 5_000);
    await time.advance(10_000 + later);
    for (const { process } of old) process.crash();
    await time.advance(4_000);
    for (const name of ['d', 'e', 'f']) world.serve(name);
    await time.advance(15_000);
    expect(held.filter(({ valid }) => valid)).toHaveLength(locks.length);
  },
);
