import { describe, expect, it } from 'vitest';
import type { Held } from '../../../src/primitives/hold/held.ts';
import { MAX_WAITERS } from '../../../src/primitives/lock/join/full-queue.ts';
import { parseRecord, QUEUE_PREFIX } from '../../../src/protocol/record.ts';
import {
  FAULTS,
  deleteSessions,
  guardDenial,
  must,
  on,
  outcomeOf,
} from '../support/world/helpers.ts';
import { locked } from '../support/world/locked.ts';
import type { World } from '../support/world/world.ts';

const SLOW = { kind: 'slow', there: 500, back: 1 } as const;

/** Passes the lock between callers of process `b`, until it must let other processes go first. */
async function useUpTurns({ time, b }: World, granted: Promise<Held>): Promise<Held> {
  let held = await time.settled(granted);
  for (let turn = 0; turn < 16; turn += 1) {
    [held] = await time.settled(Promise.all([b.acquire('x'), held.release()]));
  }
  return held;
}

/** Process `b` has used up its turns on lock `x`. Process `c` waits, and so does another caller of `b`. */
async function lastTurn() {
  const { world, time, b, c, held: first } = await locked();
  const granted = b.acquire('x');
  await time.advance(100);
  const other = c.acquire('x');
  await time.advance(100);
  await time.settled(first.release());
  const held = await useUpTurns(world, granted);
  const cancellation = new AbortController();
  const again = b.acquire('x', { signal: cancellation.signal, metadata: { order: 7 } });
  const before = world.requestsOn('x').length;
  const requests = () =>
    world
      .requestsOn('x')
      .slice(before)
      .filter((request) => request.startsWith('b '));
  const queue = () => parseRecord(must(world.store.peek('x'))).queue;
  const waiters = () => queue().map(({ session }) => session.split('-')[0]);
  return { world, time, b, held, other, again, cancellation, requests, queue, waiters };
}

describe('a release while another caller of the process waits', () => {
  it('grants the lock and rejoins the queue with one request', async () => {
    const { world, time, b, held, other, again, requests, queue } = await lastTurn();
    await time.settled(held.release());
    expect(queue().map(({ text }) => text)).toEqual([expect.stringContaining('"order":7')]);
    expect(b.events.findLast(({ type }) => type === 'waiting')).toMatchObject({
      attempt: queue()[0]?.id,
      position: 0,
    });
    await world.acquireAndRelease(other);
    expect((await time.settled(again)).fence).toBeGreaterThan((await other).fence);
    expect(requests()).toEqual(['b replace']);
    await world.closeAll(...world.processes);
  });

  it('queues behind the processes that already wait', async () => {
    const { world, time, held, requests, waiters } = await lastTurn();
    void world.d.acquire('x');
    await time.advance(100);
    await time.settled(held.release());
    expect(requests()).toEqual(['b replace']);
    expect(waiters()).toEqual(['d', 'b']);
  });

  it('queues behind the processes that join while the write is in flight', async () => {
    const { world, time, held, waiters } = await lastTurn();
    world.injectOnce(on('b', undefined, 'x'), SLOW);
    const released = held.release();
    for (const name of ['d', 'e']) {
      void world.process(name).acquire('x');
      await time.advance(100);
    }
    await time.settled(released);
    await time.advance(100);
    expect(waiters()).toEqual(['d', 'e', 'b']);
  });

  it('uses the handover patch after a conflict, also for the next release', async () => {
    const { world, time, b, held, other, again, requests } = await lastTurn();
    world.injectOnce(on('b', 'replace', 'x'), SLOW);
    const last = world.d.acquire('x');
    await time.settled(held.release());
    await world.acquireAndRelease(other);
    void world.c.acquire('x');
    await world.acquireAndRelease(last);
    const second = await useUpTurns(world, again);
    void b.acquire('x');
    await time.settled(second.release());
    await time.advance(100);
    expect(requests()).toEqual(['b replace', ...Array<string>(4).fill('b patch')]);
  });

  it.each(FAULTS)('serves both waiters and leaves no entry after the fault %j', async (fault) => {
    const { world, time, held, other, again } = await lastTurn();
    world.injectOnce(on('b', 'replace', 'x'), fault);
    await time.settled(held.release());
    await world.acquireAndRelease(other, 1_000);
    await world.acquireAndRelease(again, 1_000);
    await time.advance(5_000);
    expect(world.store.peek('x')).toBeUndefined();
  });

  it('removes the new entry before a caller that cancels meanwhile is rejected', async () => {
    const { world, time, held, again, cancellation, waiters } = await lastTurn();
    world.injectOnce(on('b', 'replace', 'x'), { ...SLOW, there: 1, back: 100 });
    void held.release();
    await time.advance(50);
    expect(waiters()).toEqual(['b']);
    cancellation.abort();
    expect(await time.settled(outcomeOf(again))).toBe('ABORTED');
    expect(waiters()).toEqual([]);
  });

  it('releases the new entry if it is granted while the client closes', async () => {
    const { world, time, b, held, other, again } = await lastTurn();
    world.injectOnce(on('b', 'replace', 'x'), { ...SLOW, there: 1, back: 500 });
    const outcomes = Promise.all([held.release(), again, b.close()].map(outcomeOf));
    await world.acquireAndRelease(other);
    expect(await time.settled(outcomes)).toEqual(['done', 'CLOSED', 'done']);
    await world.closeAll(...world.processes);
  });

  it('serves the caller with a new session if the old one is deleted', async () => {
    const { world, time, b, held, other, again, queue } = await lastTurn();
    await time.settled(held.release());
    const [lost] = queue();
    deleteSessions(world, b);
    await time.advance(6_000);
    expect(queue()).toHaveLength(1);
    expect(queue()[0]?.session).not.toBe(lost?.session);
    await world.acquireAndRelease(other);
    expect((await time.settled(again, 100)).valid).toBe(true);
  });

  it('joins separately if the combined write is rejected', async () => {
    const { world, time, held, requests, waiters } = await lastTurn();
    world.injectOnce(on('b', 'replace', 'x'), guardDenial('full'));
    await time.settled(held.release());
    await time.advance(100);
    expect(requests()).toEqual(['b replace', 'b get', 'b patch', 'b patch']);
    expect(waiters()).toEqual(['b']);
  });

  it("joins separately at the guard's limit for the waiters of its principal", async () => {
    const { world, time, held, requests, queue } = await lastTurn();
    // The simulated processes have no principal, which matches an empty field.
    const entry = `${must(queue()[0]).text.replace('v=1', 'v=2')} principal=`;
    const keys = Array.from({ length: 8 }, (_, index) => `${QUEUE_PREFIX}z-${index}`);
    world.store.editByHand('x', {
      annotations: Object.fromEntries(keys.map((key) => [key, entry])),
    });
    await time.advance(100);
    await time.settled(held.release());
    await time.advance(100);
    expect(requests()).toHaveLength(2);
  });

  it('does not keep a slot in a full queue', { tags: 'long' }, async () => {
    const { world, time, held, waiters } = await lastTurn();
    for (let count = 1; count < MAX_WAITERS; count += 1) {
      void world.process(`p${count}`).acquire('x');
    }
    await time.advance(500);
    world.injectOnce(on('b', undefined, 'x'), { ...SLOW, there: 1, back: 500 });
    void held.release();
    await time.advance(100);
    expect(waiters()).toHaveLength(MAX_WAITERS - 1);
  });
});
