import { describe, expect, it } from 'vitest';
import type { Held } from '../../../src/primitives/lock/held.ts';
import type { VirtualProcess } from '../sim/world/process.ts';
import { MINUTE } from './world/helpers.ts';
import { ServerWorld, acquire, occupied, served } from './world/lock-servers.ts';

/** Of the same partition. */
const [HELD, FREE] = ['order-17', 'order-5'];

/** A server, and a client that has asked it for nothing for a while since it did this. */
async function given<T>(begin: (quiet: VirtualProcess, other: VirtualProcess) => Promise<T>) {
  const { world, time } = new ServerWorld();
  const server = world.serve('server');
  const [quiet, other] = [world.client('quiet'), world.client('other')];
  const begun = await time.settled(begin(quiet, other));
  await time.advance(2 * MINUTE);
  return {
    world,
    time,
    quiet,
    other,
    begun,
    /** The next server owns the partition soon. */
    crash: async (client: (process: VirtualProcess) => void): Promise<void> => {
      await world.serveFor('next', 1_500);
      client(quiet);
      world.crash(server);
    },
  };
}

/** What the Lease says about the quiet client. */
function listed({ told }: ServerWorld): string | undefined {
  return /quiet-\w+:([^, ]*)/.exec(told)?.[1];
}

const die = (process: VirtualProcess): void => process.crash();

describe('a client that has asked for nothing for a while', () => {
  it('keeps back only its own locks if it dies together with the server', async () => {
    const { time, other, crash } = await given((quiet) => acquire(quiet, HELD));
    await crash(die);
    await time.settled(acquire(other, FREE), 500);
    let isHeld = false;
    const next = acquire(other, HELD).then(() => (isHeld = true));
    await time.advance(13_500);
    expect(isHeld).toBe(false);
    await time.settled(next, 3_000);
  });

  it('keeps back nothing if it has nothing', async () => {
    const { time, other, crash } = await given(async (quiet) =>
      (await acquire(quiet, HELD)).release(),
    );
    await crash(die);
    await time.settled(acquire(other, HELD), 500);
  });

  it('does not lose its locks when the server crashes', async () => {
    const { time, other, begun, crash } = await given((quiet) => acquire(quiet, HELD));
    await crash(() => undefined);
    await time.settled(acquire(other, FREE), 500);
    await time.advance(MINUTE);
    expect(begun.valid).toBe(true);
  });

  it('is known as the holder of a lock that it was granted meanwhile', async () => {
    const { world, time, other, begun, crash } = await given(async (quiet, other) => {
      const held = await acquire(other, HELD);
      return { held, next: acquire(quiet, HELD) };
    });
    await time.settled(begun.held.release());
    const held = await time.settled(begun.next);
    await crash((quiet) => world.cutOff(quiet));
    await world.untilNext(held, acquire(other, HELD));
  });

  it('is named with any lock before it gets another one', async () => {
    const { world, time, quiet, other, crash } = await given((quiet) => acquire(quiet, HELD));
    expect(listed(world)).toMatch(/^\w+:$/);
    const held: Held = await time.settled(acquire(quiet, FREE));
    expect(listed(world)).toBe('*:*');
    await crash((process) => world.cutOff(process));
    await world.untilNext(held, acquire(other, FREE));
  });
});

it('a client is not quiet that has still to tell the next server what it holds', async () => {
  // Its clients rely on its answers for longer than others need to be quiet.
  const { world, time, first, a, b, held } = await occupied({ ttl: 18 });
  const second = await world.serveFor('second', 1_500);
  world.cutOff(a);
  world.crash(first);
  const next = acquire(b);
  await time.advance(30_000);
  await world.serveFor('third', 2_500);
  world.crash(second);
  await world.untilNext(held, next);
});

it('servers soon write few lists, however seldom clients ask', async () => {
  const { world, time } = served();
  const clients = Array.from({ length: 10 }, (_, n) => world.client(`c${String(n)}`));
  /** Each client asks each partition about once a minute. */
  const work = async (minutes: number): Promise<void> => {
    for (let second = 0; second < 60 * minutes; second += 1) {
      for (const one of clients.filter(() => world.random() < 0.25)) {
        const lock = `order-${String(Math.floor(world.random() * 1_000))}`;
        void acquire(one, lock).then((held) => held.release());
      }
      await time.advance(1_000);
    }
  };
  await work(5);
  const from = world.requests.length;
  await work(5);
  const lists = world.requests.slice(from).filter(({ name }) => name.includes('partition'));
  expect(lists.length).toBeLessThan(100);
});
