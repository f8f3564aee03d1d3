import { describe, expect, it } from 'vitest';
import type { Held } from '../../../src/primitives/hold/held.ts';
import type { LockSnapshot } from '../../../src/lock-server/server/queries.ts';
import type { VirtualProcess } from '../sim/world/process.ts';
import { deleteSessions, must, on, sleep } from '../support/world/helpers.ts';
import {
  LOCK,
  PARTITION,
  SERVICE,
  ServerWorld,
  HANDOVER_DELAY_MS,
  acquire,
  withWaiter,
  withHolder,
  served,
} from '../support/world/lock-servers.ts';
import type { Pipe } from '../sim/world/connections.ts';

describe('a lock server', () => {
  it("keeps a client's locks for a TTL after the client's last message", async () => {
    const { world, time, a, b } = served();
    // After startup, a server delays grants because clients of a previous server may still hold locks. Wait until that
    // period is over, so that only this client's own TTL protects the lock.
    await time.advance(20_000);
    const held = await time.settled(acquire(a));
    world.cutOff(a);
    await world.untilNext(held, acquire(b));
  });

  it(
    "keeps a client's locks for the longest TTL among the partition's previous owners",
    { tags: 'long' },
    async () => {
      const { world, time, first, a, b, held } = await withHolder({ ttl: 16 });
      const next = acquire(b);
      const second = world.serve('second', { ttl: 2 });
      await time.advance(3_000);
      first.handOver();
      await time.advance(2_000);
      world.cutOff(a);
      world.serve('third', { ttl: 2 });
      await time.advance(2_000);
      second.handOver();
      await world.untilNext(held, next);
    },
  );

  it("does not free a client's lock early just because the client's session Lease was deleted", async () => {
    const { world, a, held, next } = await withWaiter(1_000);
    world.cutOff(a);
    // Disconnect the client from the API server too. Otherwise it would immediately notice that its session Lease was
    // deleted.
    a.host.cut = true;
    world.breakAll(a);
    deleteSessions(world, a);
    await world.untilNext(held, next);
  });

  it(
    'after a crash takeover, does not grant a lock that a client of the crashed server may still hold',
    { tags: 'long' },
    async () => {
      const { world, time, first, a, b } = served();
      // First, move the partition to a second server before any client connects. The partition's Lease then stores an
      // empty client list.
      await time.advance(3_000);
      const second = await world.serveFor('second', 3_000);
      first.handOver();
      await time.advance(3_000);
      const held = await time.settled(acquire(a));
      const next = acquire(b);
      await world.serveFor('third', 500);
      world.cutOff(a);
      world.crash(second);
      await world.untilNext(held, next);
    },
  );

  it.each([
    ['keeps unreported clients on the list if it hands over during a recovery', false],
    ['writes no client list if it hands over during a recovery without a list', true],
  ])('%s', { tags: 'long' }, async (_, isListLost) => {
    const { world, time, first, a, b, held } = await withHolder();
    const next = acquire(b);
    world.cutOff(a);
    await time.advance(100);
    if (isListLost) world.removeList();
    world.crash(first);
    const second = await world.serveFor('second', 3_000);
    await world.serveFor('third', 500);
    second.handOver();
    await world.untilNext(held, next);
  });

  it('after a partition takeover, does not grant a lock until the holder has reconnected or expired', async () => {
    const { world, first, a, held, next } = await withWaiter(500);
    world.cutOff(a);
    await world.serveFor('second', 500);
    first.handOver();
    await world.untilNext(held, next);
  });

  it('frees a lock if the holder reconnects without claiming that lock', async () => {
    const { world, time, connections, a, held, next } = await withWaiter(500);
    world.cutOff(a);
    world.breakAll(a);
    await time.advance(100);
    void held.release();
    connections.cutOff.clear();
    await time.settled(next, 5_000);
  });

  it('resends a grant that the client has not received', async () => {
    const { world, time, connections, b, held, next } = await withWaiter(500);
    world.cutOff(b);
    await time.settled(held.release());
    world.breakAll(b);
    connections.cutOff.clear();
    await time.settled(next, 5_000);
  });

  it('grants no lock while writing the client list for a partition handover', async () => {
    const { world, time, first, a, b } = served();
    await world.acquireAndRelease(acquire(a));
    await world.serveFor('second', 1_500);
    world.injectEach(on('first', 'replace', PARTITION), { kind: 'slow', there: 1, back: 1_000 });
    first.handOver();
    await time.advance(HANDOVER_DELAY_MS + 100);
    let held: Held | undefined;
    void acquire(a).then((it) => (held = it));
    await time.advance(100);
    world.cutOff(a);
    await time.settled(acquire(b), 30_000);
    expect(held?.valid ?? false).toBe(false);
  });

  it.each([
    ['is released before its waiter has reconnected', 100],
    ['is released after its waiter has reconnected', 2_000],
  ])('keeps the queue order across a handover if the lock %s', async (_, heldFor) => {
    const { world, time, connections, first, b, held } = await withHolder();
    const order: string[] = [];
    const take = async (process: VirtualProcess): Promise<void> => {
      const its = await acquire(process);
      order.push(process.name);
      await its.release();
    };
    const waiting = take(b);
    const late = world.client('late');
    await world.acquireAndRelease(acquire(late, 'other'));
    await world.serveFor('second', 1_500);
    first.handOver();
    for (const connection of connections.openOf(b.host)) connection.hold(HANDOVER_DELAY_MS + 400);
    await time.advance(HANDOVER_DELAY_MS + 50);
    const coming = take(late);
    await time.advance(heldFor);
    await time.settled(held.release());
    await time.settled(Promise.all([waiting, coming]));
    expect(order).toEqual(['b', 'late']);
  });

  it('ignores messages on a connection that the client has replaced', async () => {
    const { time, connections, a, b } = served();
    await time.advance(3_000);
    const other = acquire(a, 'other');
    const hello = (): Pipe | undefined =>
      connections.openOf(a.host).find(({ near }) => {
        return near.inFlight.some((it) => it.kind === 'text' && it.text.includes('hello'));
      });
    await time.runUntil(() => hello() !== undefined, 5_000);
    // A `hello` message lists the locks that the client holds or waits for. Delay the first `hello` until the client
    // has reconnected and acquired a second lock. The delayed message does not list the second lock.
    hello()?.hold(8_000);
    await time.settled(other, 7_000);
    const held = await time.settled(acquire(a));
    let isNext = false;
    void acquire(b).then(() => (isNext = true));
    await time.advance(9_000);
    expect(held.valid).toBe(true);
    expect(isNext).toBe(false);
  });

  it('grants higher fencing tokens than a previous owner whose clock was ahead', async () => {
    const { world, time, first, b, held } = await withHolder({ skew: 3_600_000 });
    await time.settled(held.release());
    await world.serveFor('second', 3_000);
    first.handOver();
    await time.advance(3_000);
    expect((await time.settled(acquire(b))).fence).toBeGreaterThan(held.fence);
  });

  it('grants a higher fencing token on a downgrade', async () => {
    const { time, a } = served();
    const both = a.server(SERVICE).readWriteLock('table');
    const writing = await time.settled(both.write.acquire());
    const reading = await time.settled(both.downgrade(writing));
    expect(reading.fence).toBeGreaterThan(writing.fence);
  });
});

describe('a client of lock servers', () => {
  it("counts a lock's validity from the send time of the request, not from the arrival of the response", async () => {
    const { world, connections, time } = new ServerWorld();
    // Run the server's clock 10 % fast and the holder's clock 10 % slow. This drift uses up the 20 % of the TTL that a
    // client keeps as a safety margin.
    world.serve('server', { rate: 1.1 });
    const [a, b] = [world.client('a', { rate: 0.9 }), world.client('b')];
    const held = await time.settled(acquire(a));
    const next = acquire(b);
    await time.advance(20_000);
    const answer = (): Pipe | undefined =>
      connections.openOf(a.host).find(({ far }) => far.inFlight.length > 0);
    await time.runUntil(() => answer() !== undefined, 5_000);
    answer()?.hold(2_000);
    await time.advance(2_300);
    world.cutOff(a);
    await world.untilNext(held, next);
  });

  it("extends a lock's validity only on responses from the server that owns the lock's partition", async () => {
    const { world, time, connections, first, a } = served();
    const second = await world.serveFor('second', 20_000);
    const held = await time.settled(acquire(a));
    const shard = PARTITION.replace('partition', 'shard');
    const session = must(world.store.peek(shard)).spec?.holderIdentity ?? '';
    const { process } = session.startsWith('first') ? first : second;
    connections.apart.push([a.host, process.host]);
    // A lock stays valid for 80 % of the server's TTL, counted from the last acknowledged heartbeat. Wait longer than
    // that.
    await time.advance(12_000);
    expect(held.valid).toBe(false);
  });

  it('does not regain an expired lock after reconnecting', { tags: 'long' }, async () => {
    const { world, time, connections, a, held } = await withHolder();
    await time.advance(1_000);
    world.cutOff(a);
    // Wait until the client considers the lock expired. The server's timeout is longer, so the server still lists the
    // client as the holder.
    await time.runUntil(() => !held.valid, 12_000);
    connections.cutOff.clear();
    await time.advance(5_000);
    expect(held.valid).toBe(false);
  });

  it("loses its locks when its session expires, even if the server's TTL is longer", async () => {
    // The server's TTL is longer than the TTL of the client's session.
    const { world, time, a, held, next } = await withWaiter(500, { ttl: 600 });
    a.host.pause();
    await time.advance(900_000);
    // Revoke the session, as another process would after a TTL without a renewal.
    world.revokeSessions(a);
    world.breakAll(a);
    await world.untilNext(held, next);
  });

  it("keeps a lock during close() until the lock's callback has ended", async () => {
    const { world, time, a, b } = served();
    let hasEnded = false;
    const working = a
      .server(SERVICE)
      .lock(LOCK)
      .run(() => sleep(world, 5_000).then(() => (hasEnded = true)));
    await time.advance(3_000);
    const next = acquire(b).then(() => hasEnded);
    await time.advance(100);
    const closing = a.close();
    expect(await time.settled(next)).toBe(true);
    await time.settled(Promise.all([working, closing]));
  });

  it('notices immediately that its session was revoked', async () => {
    const { world, time, a, held } = await withHolder();
    await time.advance(60_000);
    world.revokeSessions(a);
    await time.advance(1_000);
    expect(held.signal.reason).toMatchObject({ code: 'LOST' });
    expect((await time.settled(acquire(a))).valid).toBe(true);
  });

  it('treats a lock as expired even if the expiry timer has not fired', async () => {
    const { world, a, b, held } = await withHolder();
    a.host.pause();
    await world.untilNext(held, acquire(b));
  });

  it('learns on reconnect that its lock was taken by force', async () => {
    const { world, time, connections, first, a, b, held } = await withHolder();
    await world.serveFor('second', 1_000);
    first.handOver();
    await time.advance(1_000);
    world.cutOff(a);
    world.breakAll(a);
    await take(world, b);
    await time.settled(acquire(b).then((it) => it.release()));
    connections.cutOff.clear();
    await time.advance(2_000);
    expect(held.valid).toBe(false);
  });

  it('after a pause, does not use a lock that was granted and force-released during the pause', async () => {
    const { world, time, a, b, c, held: first, next: waiting } = await withWaiter(5_000);
    const next = acquire(c);
    await time.advance(1_000);
    // Pause client `b` until its grant has expired locally. The pause is too short for the server to drop the client.
    b.host.pause();
    await time.settled(first.release());
    await take(world, a);
    const held = await time.settled(next);
    await time.advance(12_000);
    b.host.resume();
    let isBoth = false;
    void waiting.then(() => (isBoth = held.valid));
    await time.advance(5_000);
    expect(isBoth).toBe(false);
    await time.settled(held.release());
    await time.settled(waiting);
  });

  it('ignores a delayed grant from a server that has handed the partition over', async () => {
    const { world, time, connections, first, a, b, held, next: waiting } = await withWaiter(100);
    const next = acquire(world.client('c'));
    await world.serveFor('second', 1_500);
    const late = connections.openOf(b.host).find((it) => it.isOf(first.process.host));
    late?.hold(2_000);
    await time.settled(held.release());
    // Force-release the lock, which the server has granted to `b`. The message with that grant is still delayed.
    await take(world, a);
    const its = await time.settled(next);
    first.handOver();
    let isBoth = false;
    void waiting.then(() => (isBoth = its.valid));
    await time.advance(5_000);
    expect(isBoth).toBe(false);
    await time.settled(its.release());
    await time.settled(waiting);
  });
});

/** Takes the lock by force, as `leasehold release` does. */
async function take({ time }: ServerWorld, by: VirtualProcess): Promise<void> {
  const name = LOCK;
  const locks = by.server(SERVICE);
  const told = (await time.settled(locks.query({ what: 'lock', name }, name))) as {
    lock: LockSnapshot;
  };
  const { session, id } = told.lock.holders[0] ?? {};
  await time.settled(locks.query({ what: 'take', name, session, id }, name));
}

it.each([
  ['connected', []],
  [
    'between two connections',
    [{ why: 'a lock server may still list this process as a lock holder' }],
  ],
])(
  'a client that closes while %s counts only a sent goodbye as acknowledged',
  async (state, abandoned) => {
    const { world, time, a, held } = await withHolder();
    await time.settled(held.release());
    if (state !== 'connected') {
      for (const pipe of world.connections.openOf(a.host)) pipe.close(pipe.near, 'reset');
    }
    await time.advance(5);
    await time.settled(a.close());
    expect(a.eventsOf('void')).toMatchObject(abandoned);
  },
);
