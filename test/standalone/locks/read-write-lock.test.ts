import { describe, expect, it } from 'vitest';
import type { Held } from '../../../src/primitives/hold/held.ts';
import type { Lock } from '../../../src/primitives/hold/lock.ts';
import type { VirtualProcess } from '../sim/world/process.ts';
import { TTL, on, rejection, outcomeOf } from '../support/world/helpers.ts';
import { locked } from '../support/world/locked.ts';
import { World } from '../support/world/world.ts';

const READ = { mode: 'shared' } as const;
const reader = (process: VirtualProcess): Lock => process.lock('x', READ);

function writes(world: World, from = 0): string[] {
  const isWrite = (sent: string): boolean => !/ (get|watch|list)$/.test(sent);
  return world.requestsOn('x', from).filter(isWrite);
}

describe('a read-write lock', () => {
  it('is held by several readers at the same time', async () => {
    const { world, time, b, held: first } = await locked({ ask: READ });
    const second = await time.settled(reader(b).acquire());
    expect([first.valid, second.valid]).toEqual([true, true]);
    expect(second.fence).toBeGreaterThan(first.fence);
    await time.settled(first.release());
    expect(second.valid).toBe(true);
    await time.settled(second.release());
    expect(world.store.peek('x')).toBeUndefined();
    expect(writes(world).filter((sent) => sent.startsWith('b'))).toEqual([
      'b create',
      'b replace',
      'b remove',
    ]);
  });

  it('is held by only one writer, and later readers wait behind it', async () => {
    const { time, a, b, c, d } = new World();
    const order: string[] = [];
    const noted = async (name: string, acquiring: Promise<Held>): Promise<Held> => {
      const held = await acquiring;
      order.push(name);
      return held;
    };
    const first = await time.settled(noted('a', reader(a).acquire()));
    const writing = noted('b', b.lock('x').acquire());
    await time.advance(50);
    const reading = [noted('c', reader(c).acquire()), noted('d', reader(d).acquire())];
    await time.advance(1_000);
    expect(order).toEqual(['a']);
    await time.settled(first.release());
    const writer = await time.settled(writing, 50);
    await time.advance(1_000);
    expect(order).toEqual(['a', 'b']);
    await time.settled(writer.release());
    const readers = await time.settled(Promise.all(reading), 50);
    expect(readers.every(({ valid, fence }) => valid && fence > writer.fence)).toBe(true);
  });

  it(
    'is granted in a single write to 50 readers that were queued behind a writer',
    { tags: 'long' },
    async () => {
      const { world, time } = new World();
      const writer = await time.settled(world.process('w').lock('x').acquire());
      const reading = Array.from({ length: 50 }, (_, index) =>
        reader(world.process(`r${index}`)).acquire(),
      );
      await time.advance(2_000);
      const before = world.requests.length;
      await time.settled(writer.release());
      await time.settled(Promise.all(reading), 500);
      expect(writes(world, before)).toEqual(['w replace']);
    },
  );

  it('is released by 10 readers concurrently without conflicting writes', async () => {
    const { world, time } = new World();
    const reads: Held[] = [];
    for (let index = 0; index < 10; index += 1) {
      reads.push(await time.settled(reader(world.process(`r${index}`)).acquire()));
    }
    const before = world.requests.length;
    await time.settled(Promise.all(reads.map((read) => read.release())), 500);
    expect(writes(world, before).filter((write) => write.endsWith(' replace'))).toEqual([]);
    expect(world.store.peek('x')).toBeUndefined();
  });

  it("makes a writer's tryAcquire() return undefined after reading only one reader's session", async () => {
    const { world, time } = new World();
    const readers = ['r1', 'r2', 'r3'].map((name) => reader(world.process(name)).acquire());
    await time.settled(Promise.all(readers));
    const before = world.requests.length;
    const trying = world.process('w').lock('x').tryAcquire();
    expect(await time.settled(trying)).toBeUndefined();
    const asked = world.requests.slice(before).filter(({ name }) => name.startsWith('r'));
    expect(asked.map(({ verb }) => verb)).toEqual(['get']);
  });

  it('lets the readers of one process share one entry', async () => {
    const { world, time, a, held: first } = await locked({ ask: READ });
    const before = world.requests.length;
    const others = await time.settled(Promise.all([1, 2, 3].map(() => reader(a).acquire())));
    const tried = await time.settled(reader(a).tryAcquire());
    expect(world.requests.length).toBe(before);
    await time.settled(first.release());
    for (const held of others) await time.settled(held.release());
    expect(tried?.valid).toBe(true);
    expect(world.holders('x')).toHaveLength(1);
    await time.settled(tried?.release() ?? Promise.resolve());
    expect(world.store.peek('x')).toBeUndefined();
  });

  it('admits all waiting readers of a process together', async () => {
    const { world, time, b, c, held: writer } = await locked();
    const first = reader(b).acquire();
    await time.advance(50);
    const next = c.lock('x').acquire();
    await time.advance(50);
    const others = [1, 2, 3].map(() => reader(b).acquire());
    await time.advance(1_000);
    const before = world.requests.length;
    await time.settled(writer.release());
    const reading = await time.settled(Promise.all([first, ...others]), 50);
    expect(writes(world, before)).toEqual(['a replace']);
    expect(world.holders('x')).toHaveLength(1);
    // A reader that arrives now must queue behind the writer `c`. The readers of process `b` may overtake a writer only
    // once. This limit keeps the writer from starving.
    const late = reader(b).acquire();
    for (const one of reading) await time.settled(one.release());
    await world.acquireAndRelease(next, 50);
    await world.acquireAndRelease(late, 50);
  });

  it('does not let the readers of one process starve a writer', async () => {
    const { time, a, b, held: first } = await locked({ ask: READ });
    // Wait until the readers' process watches the lock's Lease. The process will then see the writer join the queue.
    await time.advance(2_000);
    const writing = b.lock('x').acquire();
    await time.advance(100);
    const behind = reader(a).acquire();
    await time.advance(100);
    await time.settled(first.release());
    const writer = await time.settled(writing, 50);
    await time.advance(1_000);
    expect(writer.valid).toBe(true);
    await time.settled(writer.release());
    const last = await time.settled(behind, 50);
    expect(last.fence).toBeGreaterThan(writer.fence);
  });

  it("is not blocked by a reader's late write that arrives after acquire() has timed out", async () => {
    const { world, time, b, c, held } = await locked({ ask: READ });
    world.injectOnce(on('b', 'replace', 'x'), { kind: 'late', after: 20, lands: 5_000 });
    const stop = world.injectEach(
      (sent) => sent.process === 'b' && sent.name === 'x' && sent.verb !== 'watch',
      { kind: 'unsent' },
    );
    expect(
      await rejection(time.settled(reader(b).acquire({ timeout: '1s' }), 20_000)),
    ).toMatchObject({ code: 'TIMEOUT' });
    await time.advance(6_000);
    stop();
    expect(world.holders('x')).toHaveLength(2);
    expect(b.eventsOf('void')).toHaveLength(1);
    await time.settled(held.release());
    await time.settled(c.lock('x').acquire(), 5_000);
  });

  it('admits readers immediately when the writer ahead of them gives up', async () => {
    const { time, b, c } = await locked({ ask: READ });
    const stop = new AbortController();
    const writing = rejection(b.lock('x').acquire({ signal: stop.signal }));
    await time.advance(100);
    const behind = reader(c).acquire();
    await time.advance(1_000);
    stop.abort();
    expect(await time.settled(writing)).toMatchObject({ code: 'ABORTED' });
    await time.settled(behind, 50);
  });

  it('is downgraded atomically, admitting the next readers but no writer', async () => {
    const { world, time, a, b, c, d, held: writing } = await locked();
    const second = reader(b).acquire();
    await time.advance(50);
    const writer = c.lock('x').acquire();
    await time.advance(50);
    const third = reader(d).acquire();
    await time.advance(1_000);
    const before = world.requests.length;
    const downgrading = a.downgrade('x', writing);
    expect(writing.valid).toBe(false);
    const reading = await time.settled(downgrading, 50);
    const joined = await time.settled(second, 50);
    expect(writes(world, before)).toEqual(['a replace']);
    expect([reading.valid, joined.valid]).toEqual([true, true]);
    expect(reading.fence).toBeGreaterThan(writing.fence);
    // The Lease has two holders: the former writer, which is now a reader, and the reader that was first in the queue.
    expect(world.holders('x')).toHaveLength(2);
    await time.settled(writing.release());
    await time.advance(5_000);
    expect(reading.valid).toBe(true);
    await time.settled(reading.release());
    await time.settled(joined.release());
    await world.acquireAndRelease(writer, 50);
    await world.acquireAndRelease(third, 50);
    expect(world.store.peek('x')).toBeUndefined();
  });

  it('is downgraded by one write and its hedge even if their responses are lost', async () => {
    const { world, time, a, held: writing } = await locked();
    const isWrite = on('a', 'replace', 'x');
    world.injectEach(isWrite, { kind: 'lose-answer' });
    const downgrading = a.downgrade('x', writing).catch(() => undefined);
    expect((await time.settled(downgrading, TTL))?.valid).toBe(true);
    const [write, ...hedges] = world.requests.filter(isWrite).map(({ body }) => body);
    expect(hedges).toEqual([write]);
  });

  it('fails a downgrade with LOST if the Lease was deleted', async () => {
    const { world, time, a, held: writing } = await locked();
    world.store.removeByHand('x');
    expect(await outcomeOf(time.settled(a.downgrade('x', writing), TTL))).toBe('LOST');
    // The lock can be acquired again.
    await time.settled(a.acquire('x'), 1_000);
  });

  it('fails a downgrade with LOST if the session expired during a process pause', async () => {
    const { time, a, b, held: writing } = await locked();
    const downgrading = rejection(a.downgrade('x', writing));
    a.host.pause();
    const next = await time.settled(b.acquire('x'), 3 * TTL);
    a.host.resume();
    expect(await time.settled(downgrading, TTL)).toMatchObject({ code: 'LOST' });
    expect(a.eventsOf('acquired')).toHaveLength(1);
    await time.settled(next.release());
  });

  it('leaves no entry if a reader aborts while its write is in flight', async () => {
    const { world, time, b, c, held } = await locked({ ask: READ });
    const stop = new AbortController();
    world.injectOnce(on('b', 'replace', 'x'), { kind: 'slow', there: 100, back: 500 });
    const reading = rejection(reader(b).acquire({ signal: stop.signal }));
    await time.advance(400);
    expect(world.holders('x')).toHaveLength(2);
    stop.abort();
    expect(await time.settled(reading)).toMatchObject({ code: 'ABORTED' });
    await time.advance(1_000);
    expect(world.holders('x')).toHaveLength(1);
    await time.settled(held.release());
    await time.settled(c.lock('x').acquire(), 50);
  });

  it('is released if the API server rejects a downgrade, but not if downgrade() is called on a read lock', async () => {
    const { world, time, a, held: writing } = await locked();
    world.injectOnce(on('a', 'replace', 'x'), { kind: 'refuse', status: 422, reason: 'Invalid' });
    const refused = rejection(time.settled(a.downgrade('x', writing), TTL));
    expect(await refused).toMatchObject({ code: 'API_ERROR' });
    const reading = await time.settled(reader(a).acquire(), 1_000);
    expect(await rejection(a.downgrade('x', reading))).toMatchObject({ code: 'INVALID_ARGUMENT' });
    expect(reading.valid).toBe(true);
    await time.settled(reading.release());
    expect(world.store.peek('x')).toBeUndefined();
  });

  it('rejects a second downgrade, and a downgrade with the handle of another lock', async () => {
    const { world, time, a, held: writing } = await locked();
    const other = await time.settled(a.lock('y').acquire());
    expect(await rejection(a.downgrade('x', other))).toMatchObject({ code: 'INVALID_ARGUMENT' });
    const reading = await time.settled(a.downgrade('x', writing));
    expect(await rejection(a.downgrade('x', writing))).toMatchObject({ code: 'LOST' });
    expect(await rejection(a.downgrade('x', reading))).toMatchObject({ code: 'INVALID_ARGUMENT' });
    expect(reading.valid).toBe(true);
    await world.closeAll(a);
  });

  it('fails with DEADLOCK inside run() if a reader requests the write lock or a writer requests the read lock', async () => {
    const { world, time, a } = new World();
    const [read, write] = [reader(a), a.lock('x')];
    const codes = await time.settled(
      read.run(async () => [
        (await rejection(write.acquire())) as { code: string },
        (await rejection(write.tryAcquire())) as { code: string },
      ]),
    );
    expect(codes.map(({ code }) => code)).toEqual(['DEADLOCK', 'DEADLOCK']);
    expect(await time.settled(write.run(() => outcomeOf(read.acquire())))).toBe('DEADLOCK');
    expect(world.store.peek('x')).toBeUndefined();
  });
});
