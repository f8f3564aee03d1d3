import { describe, expect, it } from 'vitest';
import type { Held } from '../../../src/primitives/lock/held.ts';
import type { ToldLock } from '../../../src/lock-server/server/questions.ts';
import type { VirtualProcess } from '../sim/world/process.ts';
import { deleteSessions, must, on, sleep } from './world/helpers.ts';
import {
  LOCK,
  PARTITION,
  SERVICE,
  ServerWorld,
  TURN_MS,
  acquire,
  awaited,
  occupied,
  served,
} from './world/lock-servers.ts';
import type { Pipe } from '../sim/world/connections.ts';

describe('a lock server', () => {
  it('counts a client for a ttl after its last message', async () => {
    const { world, time, a, b } = served();
    // What an earlier owner may have promised is over.
    await time.advance(20_000);
    const held = await time.settled(acquire(a));
    world.cutOff(a);
    await world.untilNext(held, acquire(b));
  });

  it('counts a client for as long as any server before has promised', async () => {
    const { world, time, first, a, b, held } = await occupied({ ttl: 16 });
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
  });

  it('takes a client whose session is missing for alive', async () => {
    const { world, a, held, next } = await awaited(1_000);
    world.cutOff(a);
    // Otherwise it learns at once that its session is gone.
    a.host.cut = true;
    world.breakAll(a);
    deleteSessions(world, a);
    await world.untilNext(held, next);
  });

  it('grants nothing after a crash while clients of the last owner may hold locks', async () => {
    const { world, time, first, a, b } = served();
    // The partition was handed over before, without any client.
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
  });

  it.each([
    ['passes on whom it still awaits after a crash', false],
    ['lists nobody if it does not know whom it awaits after a crash', true],
  ])('%s', async (_, isListLost) => {
    const { world, time, first, a, b, held } = await occupied();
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

  it('waits after a handover for those who hold locks', async () => {
    const { world, first, a, held, next } = await awaited(500);
    world.cutOff(a);
    await world.serveFor('second', 500);
    first.handOver();
    await world.untilNext(held, next);
  });

  it('frees what a client leaves out when it says hello', async () => {
    const { world, time, connections, a, held, next } = await awaited(500);
    world.cutOff(a);
    world.breakAll(a);
    await time.advance(100);
    void held.release();
    connections.cutOff.clear();
    await time.settled(next, 5_000);
  });

  it('repeats a grant that its client has not heard of', async () => {
    const { world, time, connections, b, held, next } = await awaited(500);
    world.cutOff(b);
    await time.settled(held.release());
    world.breakAll(b);
    connections.cutOff.clear();
    await time.settled(next, 5_000);
  });

  it('grants nothing while it writes down for the next one who has which lock', async () => {
    const { world, time, first, a, b } = served();
    await world.passOn(acquire(a));
    await world.serveFor('second', 1_500);
    world.injectEach(on('first', 'replace', PARTITION), { kind: 'slow', there: 1, back: 1_000 });
    first.handOver();
    await time.advance(TURN_MS + 100);
    let held: Held | undefined;
    void acquire(a).then((it) => (held = it));
    await time.advance(100);
    world.cutOff(a);
    await time.settled(acquire(b), 30_000);
    expect(held?.valid ?? false).toBe(false);
  });

  it.each([
    ['is released before its waiter has found the next owner', 100],
    ['is released after that', 2_000],
  ])('lets no newcomer overtake after a handover when the lock %s', async (_, heldFor) => {
    const { world, time, connections, first, b, held } = await occupied();
    const order: string[] = [];
    const take = async (process: VirtualProcess): Promise<void> => {
      const its = await acquire(process);
      order.push(process.name);
      await its.release();
    };
    const waiting = take(b);
    const late = world.client('late');
    await world.passOn(acquire(late, 'other'));
    await world.serveFor('second', 1_500);
    first.handOver();
    for (const connection of connections.openOf(b.host)) connection.hold(TURN_MS + 400);
    await time.advance(TURN_MS + 50);
    const coming = take(late);
    await time.advance(heldFor);
    await time.settled(held.release());
    await time.settled(Promise.all([waiting, coming]));
    expect(order).toEqual(['b', 'late']);
  });

  it('reads nothing from a connection that its client has replaced', async () => {
    const { time, connections, a, b } = served();
    await time.advance(3_000);
    const other = acquire(a, 'other');
    const hello = (): Pipe | undefined =>
      connections.openOf(a.host).find(({ near }) => {
        return near.way.some((it) => it.kind === 'text' && it.text.includes('hello'));
      });
    await time.runUntil(() => hello() !== undefined, 5_000);
    // Its first hello, which names only one lock, arrives when it has connected again and holds another.
    hello()?.hold(8_000);
    await time.settled(other, 7_000);
    const held = await time.settled(acquire(a));
    let isNext = false;
    void acquire(b).then(() => (isNext = true));
    await time.advance(9_000);
    expect(held.valid).toBe(true);
    expect(isNext).toBe(false);
  });

  it('grants later fences than the last one, whose clock was ahead', async () => {
    const { world, time, first, b, held } = await occupied({ skew: 3_600_000 });
    await time.settled(held.release());
    await world.serveFor('second', 3_000);
    first.handOver();
    await time.advance(3_000);
    expect((await time.settled(acquire(b))).fence).toBeGreaterThan(held.fence);
  });

  it('gives a writer that only reads from now on a later fence', async () => {
    const { time, a } = served();
    const both = a.server(SERVICE).readWriteLock('table');
    const writing = await time.settled(both.write.acquire());
    const reading = await time.settled(both.downgrade(writing));
    expect(reading.fence).toBeGreaterThan(writing.fence);
  });
});

describe('a client of lock servers', () => {
  it('relies on an answer from when it asked', async () => {
    const { world, connections, time } = new ServerWorld();
    // Clocks that are off use up the rest of the ttl.
    world.serve('server', { rate: 1.1 });
    const [a, b] = [world.client('a', { rate: 0.9 }), world.client('b')];
    const held = await time.settled(acquire(a));
    const next = acquire(b);
    await time.advance(20_000);
    const answer = (): Pipe | undefined =>
      connections.openOf(a.host).find(({ far }) => far.way.length > 0);
    await time.runUntil(() => answer() !== undefined, 5_000);
    answer()?.hold(2_000);
    await time.advance(2_300);
    world.cutOff(a);
    await world.untilNext(held, next);
  });

  it('relies on answers of no other server than the one that has the lock', async () => {
    const { world, time, connections, first, a } = served();
    const second = await world.serveFor('second', 20_000);
    const held = await time.settled(acquire(a));
    const shard = PARTITION.replace('partition', 'shard');
    const session = must(world.store.peek(shard)).spec?.holderIdentity ?? '';
    const { process } = session.startsWith('first') ? first : second;
    connections.apart.push([a.host, process.host]);
    // 80 % of what its own server has promised.
    await time.advance(12_000);
    expect(held.valid).toBe(false);
  });

  it('has lost for good what no server has confirmed in time', async () => {
    const { world, time, connections, a, held } = await occupied();
    await time.advance(1_000);
    world.cutOff(a);
    // The server still counts it.
    await time.runUntil(() => !held.valid, 12_000);
    connections.cutOff.clear();
    await time.advance(5_000);
    expect(held.valid).toBe(false);
  });

  it('relies on nothing without its session', async () => {
    // It counts clients for longer than their sessions live without a renewal.
    const { world, time, a, held, next } = await awaited(500, { ttl: 600 });
    a.host.pause();
    await time.advance(900_000);
    // As another process does that has seen no renewal for a ttl.
    world.blank(a);
    world.breakAll(a);
    await world.untilNext(held, next);
  });

  it('keeps a lock until the work under it has ended when it closes', async () => {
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

  it('notices at once that somebody has revoked its session', async () => {
    const { world, time, a, held } = await occupied();
    await time.advance(60_000);
    world.blank(a);
    await time.advance(1_000);
    expect(held.signal.reason).toMatchObject({ code: 'LOST' });
    expect((await time.settled(acquire(a))).valid).toBe(true);
  });

  it('knows without a timer that nobody has confirmed its locks in time', async () => {
    const { world, a, b, held } = await occupied();
    a.host.pause();
    await world.untilNext(held, acquire(b));
  });

  it('is told that a lock was taken from it while it was away', async () => {
    const { world, time, connections, first, a, b, held } = await occupied();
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

  it('is given no lock that was taken away before it had learnt of it', async () => {
    const { world, time, a, b, c, held: first, next: waiting } = await awaited(5_000);
    const next = acquire(c);
    await time.advance(1_000);
    // What was answered before counts no more when it goes on, and the server has not forgotten it yet.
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

  it('is given no lock by a server that has handed over since', async () => {
    const { world, time, connections, first, a, b, held, next: waiting } = await awaited(100);
    const next = acquire(world.client('c'));
    await world.serveFor('second', 1_500);
    const late = connections.openOf(b.host).find((it) => it.isOf(first.process.host));
    late?.hold(2_000);
    await time.settled(held.release());
    // From the client that has not heard of its grant.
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

/** Somebody takes the lock by force, as `leasehold release` does. */
async function take({ time }: ServerWorld, by: VirtualProcess): Promise<void> {
  const name = LOCK;
  const locks = by.server(SERVICE);
  const told = (await time.settled(locks.query({ what: 'lock', name }, name))) as {
    lock: ToldLock;
  };
  const { session, id } = told.lock.holders[0] ?? {};
  await time.settled(locks.query({ what: 'take', name, session, id }, name));
}
