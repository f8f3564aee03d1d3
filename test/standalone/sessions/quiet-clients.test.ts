import { describe, expect, it } from 'vitest';
import type { Held } from '../../../src/primitives/hold/held.ts';
import type { VirtualProcess } from '../sim/world/process.ts';
import { MINUTE } from '../support/world/helpers.ts';
import { ServerWorld, acquire, withHolder, served } from '../support/world/lock-servers.ts';

/** Two lock names that a lock server assigns to the same partition. */
const [HELD, FREE] = ['order-17', 'order-5'];

/**
 * Starts a lock server and two clients, and calls `begin`. Then waits two minutes without lock requests. After that
 * time, the server has marked the client named `quiet` as idle.
 */
async function withIdleClient<T>(
  begin: (quiet: VirtualProcess, other: VirtualProcess) => Promise<T>,
) {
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
    /**
     * Starts a second lock server and then crashes the first server. Before the crash, passes the idle client to the
     * callback `client`, which injects a fault.
     */
    crash: async (client: (process: VirtualProcess) => void): Promise<void> => {
      await world.serveFor('next', 1_500);
      client(quiet);
      world.crash(server);
    },
  };
}

/**
 * Returns the locks of the client named `quiet` from the partition's Lease. The format is
 * `<held locks>:<awaited locks>`. A `*` means any lock.
 */
function listed({ partitionState }: ServerWorld): string | undefined {
  return /quiet-\w+:([^, ]*)/.exec(partitionState)?.[1];
}

const die = (process: VirtualProcess): void => process.crash();

describe('an idle client (no lock request for a while)', () => {
  it('blocks only the locks that it held if both the client and the server crash', async () => {
    const { time, other, crash } = await withIdleClient((quiet) => acquire(quiet, HELD));
    await crash(die);
    await time.settled(acquire(other, FREE), 500);
    let isHeld = false;
    const next = acquire(other, HELD).then(() => (isHeld = true));
    await time.advance(13_500);
    expect(isHeld).toBe(false);
    await time.settled(next, 3_000);
  });

  it('blocks no lock after crashing together with the server, if the client held no lock', async () => {
    const { time, other, crash } = await withIdleClient(async (quiet) =>
      (await acquire(quiet, HELD)).release(),
    );
    await crash(die);
    await time.settled(acquire(other, HELD), 500);
  });

  it('does not lose its locks when the server crashes', async () => {
    const { time, other, begun, crash } = await withIdleClient((quiet) => acquire(quiet, HELD));
    await crash(() => undefined);
    await time.settled(acquire(other, FREE), 500);
    await time.advance(MINUTE);
    expect(begun.valid).toBe(true);
  });

  it('stays the only holder after a server crash, even of a lock that was granted while the client was idle', async () => {
    const { world, time, other, begun, crash } = await withIdleClient(async (quiet, other) => {
      const held = await acquire(other, HELD);
      return { held, next: acquire(quiet, HELD) };
    });
    await time.settled(begun.held.release());
    const held = await time.settled(begun.next);
    await crash((quiet) => world.cutOff(quiet));
    await world.untilNext(held, acquire(other, HELD));
  });

  it("is recorded with a wildcard in the partition's client list when it acquires a new lock", async () => {
    const { world, time, quiet, other, crash } = await withIdleClient((quiet) =>
      acquire(quiet, HELD),
    );
    expect(listed(world)).toMatch(/^\w+:$/);
    const held: Held = await time.settled(acquire(quiet, FREE));
    expect(listed(world)).toBe('*:*');
    await crash((process) => world.cutOff(process));
    await world.untilNext(held, acquire(other, FREE));
  });
});

it("a partition's new owner does not mark a client as idle before that client has reconnected", async () => {
  // Give the first server a long TTL, so the client's lock stays valid for a long time. The lock then outlasts the
  // delay after which later servers mark a client as idle.
  const { world, time, first, a, b, held } = await withHolder({ ttl: 18 });
  const second = await world.serveFor('second', 1_500);
  world.cutOff(a);
  world.crash(first);
  const next = acquire(b);
  await time.advance(30_000);
  await world.serveFor('third', 2_500);
  world.crash(second);
  await world.untilNext(held, next);
});

it(
  'lock servers rarely rewrite their client lists after a warm-up, even if clients alternate between idle and active',
  { tags: 'long' },
  async () => {
    const { world, time } = served();
    const clients = Array.from({ length: 10 }, (_, n) => world.client(`c${n}`));
    /**
     * Generates load for `minutes`. Each client requests a random lock about every 4 s. So each of the 16 partitions gets
     * about one request per client per minute.
     */
    const work = async (minutes: number): Promise<void> => {
      for (let second = 0; second < 60 * minutes; second += 1) {
        for (const one of clients.filter(() => world.random() < 0.25)) {
          const lock = `order-${Math.floor(world.random() * 1_000)}`;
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
  },
);
