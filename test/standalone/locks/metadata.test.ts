import { describe, expect, it } from 'vitest';
import { parseEntry } from '../../../src/protocol/entry.ts';
import { metadataOf, type Metadata } from '../../../src/protocol/metadata.ts';
import { HOLDER_PREFIX, QUEUE_PREFIX } from '../../../src/protocol/record.ts';
import { on, rejection, sleep } from '../support/world/helpers.ts';
import { locked } from '../support/world/locked.ts';
import { World } from '../support/world/world.ts';

/**
 * Returns the metadata of each holder of lock `x`, as stored in the Lease. Pass `QUEUE_PREFIX` to get the metadata of
 * the waiters.
 */
function storedMetadata(world: World, prefix = HOLDER_PREFIX): (Metadata | undefined)[] {
  const annotations = Object.entries(world.store.peek('x')?.metadata.annotations ?? {});
  return annotations.flatMap(([key, text]) => {
    const entry = key.startsWith(prefix) && parseEntry(key.slice(prefix.length), text);
    return entry ? [metadataOf(entry)] : [];
  });
}

const migration = { why: 'migration of "orders", 2 = 3', change: 4711, urgent: true };
const backup = { why: 'backup' };

describe('lock metadata', () => {
  it('is stored in the queue entry, and carried over to the holder entry', async () => {
    const { world, time, a, b, held } = await locked({ metadata: migration });
    expect(storedMetadata(world)).toEqual([migration]);
    const next = b.acquire('x', { metadata: backup });
    await time.runUntil(() => world.queue('x').length === 1, 1_000);
    expect(storedMetadata(world, QUEUE_PREFIX)).toEqual([backup]);
    await time.settled(held.release());
    const second = await time.settled(next);
    expect(storedMetadata(world)).toEqual([backup]);
    await time.settled(second.release());
    await time.settled(a.lock('x').tryAcquire({ metadata: backup }));
    expect(storedMetadata(world)).toEqual([backup]);
  });

  it('is not rewritten for local callers that each hold the lock for less than a second', async () => {
    const { world, time, a } = new World();
    const works = [migration, backup, migration].map(async (metadata) => {
      const held = await a.acquire('x', { metadata });
      await sleep(world, 900);
      await held.release();
    });
    await time.settled(Promise.all(works), 5_000);
    const writes = world.requestsOn('x').filter((request) => request !== 'a watch');
    // At the first release, no watch shows yet that nobody else waits.
    expect(writes).toEqual(['a create', 'a remove', 'a create', 'a remove']);
  });

  it('is rewritten when the next caller in the same process has held the lock for a second', async () => {
    const { world, time, a, b, held: first } = await locked({ metadata: migration });
    const second = a.acquire('x', { metadata: backup });
    const third = a.acquire('x');
    await time.settled(first.release());
    const turn = await time.settled(second);
    expect(storedMetadata(world)).toEqual([migration]);
    await time.advance(1_500);
    expect(storedMetadata(world)).toEqual([backup]);
    await time.settled(turn.release());
    const last = await time.settled(third);
    const waiting = b.acquire('x');
    world.injectOnce(on('a', 'replace', 'x'), { kind: 'refuse', status: 409, reason: 'Conflict' });
    await time.advance(1_500);
    expect(storedMetadata(world)).toEqual([undefined]);
    await time.settled(last.release());
    await world.acquireAndRelease(waiting);
    await world.closeAll(a, b);
  });

  it('is rewritten for the next caller even if the response to the previous metadata update was lost', async () => {
    const { world, time, a, held: first } = await locked({ metadata: migration });
    const second = a.acquire('x', { metadata: backup });
    const third = a.acquire('x', { metadata: migration });
    await time.settled(first.release());
    world.injectOnce(on('a', 'replace', 'x'), { kind: 'lose-answer' });
    await time.advance(1_500);
    expect(storedMetadata(world)).toEqual([backup]);
    await time.settled((await second).release());
    const last = await time.settled(third);
    await time.advance(1_500);
    expect(storedMetadata(world)).toEqual([migration]);
    await time.settled(last.release());
  });

  it("is not written after the lock's Lease was deleted, because the write must not recreate the Lease", async () => {
    const { world, time, a, held: first } = await locked({ metadata: migration });
    const second = a.acquire('x', { metadata: backup });
    await time.settled(first.release());
    const turn = await time.settled(second);
    world.injectEach(on('a', 'watch', 'x'), { kind: 'lose-request' });
    world.store.removeByHand('x');
    await time.advance(1_500);
    expect(world.store.peek('x')).toBeUndefined();
    expect(turn.valid).toBe(false);
  });

  it('does not block close() if writing it keeps failing', async () => {
    const { world, time, a, held: first } = await locked({ metadata: migration });
    const second = a.acquire('x', { metadata: backup });
    await time.settled(first.release());
    const turn = await time.settled(second);
    world.injectEach(on('a', 'replace', 'x'), { kind: 'fail', status: 503, done: false });
    await time.advance(3_000);
    await time.settled(turn.release());
    await time.settled(a.close());
    expect(a.host.timers).toBe(0);
  });

  it('comes from the oldest remaining reader if several readers of one process share a holder entry', async () => {
    const { world, time, a } = new World();
    const read = { mode: 'shared' } as const;
    const first = await time.settled(a.acquire('x', { metadata: migration }, read));
    const second = await time.settled(a.acquire('x', { metadata: backup }, read));
    await time.advance(2_000);
    expect(storedMetadata(world)).toEqual([migration]);
    await time.settled(first.release());
    await time.advance(1_500);
    expect(storedMetadata(world)).toEqual([backup]);
    await time.settled(second.release());
  });

  it('is rejected without a request if it is too long or not flat', async () => {
    const { world, a } = new World();
    const bad = [{ text: 'x'.repeat(300) }, { deep: {} }, { none: Number.NaN }, ['one']];
    for (const metadata of bad as unknown as Metadata[]) {
      for (const take of [
        a.lock('x').acquire({ metadata }),
        a.lock('x').tryAcquire({ metadata }),
      ]) {
        expect(await rejection(take)).toMatchObject({ code: 'INVALID_ARGUMENT' });
      }
    }
    expect(world.requestsOn('x')).toEqual([]);
  });
});
