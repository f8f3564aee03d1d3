import { describe, expect, it } from 'vitest';
import { findHolder, releaseHolder } from '../../../src/admin/repair/release-by-force.ts';
import { revoke, settleLocks } from '../../../src/session/revoke.ts';
import type { VirtualProcess } from '../sim/world/process.ts';
import { TTL, must, on, rejection, sessionOf, sessionsIn } from '../support/world/helpers.ts';
import { contended, locked } from '../support/world/locked.ts';
import { SupervisedWorld } from '../support/world/supervised.ts';
import { present, adminTools } from '../support/world/tools.ts';
import { World } from '../support/world/world.ts';

const DELAY = 30_000;
const delayedSpec = { mode: 'exclusive', lockDelay: 30 } as const;
const delayedReadSpec = { ...delayedSpec, mode: 'shared' } as const;

/** Returns the time at which `process` first revoked the session of a dead process. */
function revocationTime(process: VirtualProcess): number {
  const [revoked] = process.eventsOf('session-revoked');
  if (!revoked) throw new Error(`${process.name} has revoked nobody`);
  return revoked.at;
}

describe('a lock with a lock-delay', () => {
  it('stays taken for exactly that delay after a waiter has detected the death of the holder', async () => {
    const { world, time, a, b, waiting } = await contended(5_000, { ask: delayedSpec });
    a.crash();
    const next = await time.settled(waiting, 2 * TTL + DELAY);
    expect(time.now - revocationTime(b)).toBeGreaterThanOrEqual(DELAY);
    expect(time.now - revocationTime(b)).toBeLessThan(DELAY + 1_000);
    await time.settled(next.release());
    expect(world.store.peek('x')).toBeUndefined();
  });

  it('is granted after the delay even if floating-point rounding leaves a tiny remaining delay', async () => {
    // During the lock delay, virtual time passes 2^20 ms, where floating-point precision halves. A tiny remaining delay
    // may then be too small to advance the clock. Try several seeds to hit that case.
    for (let seed = 1; seed <= 12; seed += 1) {
      const { time, a, b } = await locked({
        ask: { ...delayedSpec, lockDelay: 60 },
        world: new World({ seed }),
      });
      a.crash();
      await time.advance(seed / 7);
      expect((await time.settled(b.acquire('x'))).valid).toBe(true);
    }
  });

  it('is handed over immediately after a normal release(), without extra requests', async () => {
    const { world, time, b, held } = await locked({ ask: delayedSpec });
    const waiting = b.acquire('x', {}, delayedSpec);
    await time.advance(2_000);
    const releasedAt = time.now;
    await time.settled(held.release());
    const next = await time.settled(waiting);
    expect(time.now - releasedAt).toBeLessThan(100);
    await time.settled(next.release());
    expect(
      world.requestsOn('x').filter((one) => / (create|remove|replace|patch)$/.test(one)),
    ).toEqual(['a create', 'b create', 'b patch', 'a replace', 'b remove']);
  });

  it('detects a nested acquisition that specifies a different lock-delay', async () => {
    const { time, a } = new World();
    const working = a.lock('x', delayedSpec).run(async () => {
      expect(await rejection(a.lock('x').acquire())).toMatchObject({ code: 'REENTRANT' });
      expect((await a.lock('x').acquire({ reentrant: true })).valid).toBe(true);
      const reading = a.lock('x', { mode: 'shared' }).acquire();
      expect(await rejection(reading)).toMatchObject({ code: 'DEADLOCK' });
    });
    await time.settled(working);
  });

  it('is granted to tryAcquire only after the delay', async () => {
    const { time, a, b } = await locked({ ask: delayedSpec });
    a.crash();
    await time.advance(3 * TTL);
    const held = await time.settled(b.lock('x').tryAcquire(), 2 * TTL + DELAY);
    expect(held?.valid).toBe(true);
    expect(time.now - revocationTime(b)).toBeGreaterThanOrEqual(DELAY);
    await time.settled(held?.release() ?? Promise.resolve());
  });

  it('lets acquire() join the queue while a tryAcquire() in the same process waits for the delay to end', async () => {
    const { world, time, a, b, c } = await locked({ ask: delayedSpec });
    a.crash();
    await time.advance(3 * TTL);
    const trying = b.lock('x').tryAcquire();
    await time.advance(1_000);
    const first = b.acquire('x');
    expect(await time.settled(trying)).toBeUndefined();
    await time.advance(1_000);
    const second = c.acquire('x');
    await world.acquireAndRelease(first, 2 * TTL + DELAY);
    await world.acquireAndRelease(second);
  });

  it("is not freed early by a live reader's release() while another reader is dead", async () => {
    const { time, a, b, c } = await locked({ ask: delayedReadSpec });
    const reading = await time.settled(b.acquire('x', {}, delayedReadSpec));
    const writing = c.acquire('x');
    await time.advance(2_000);
    a.crash();
    await time.runUntil(() => c.eventsOf('session-revoked').length > 0, 2 * TTL);
    await time.advance(2_000);
    await time.settled(reading.release());
    const held = await time.settled(writing, 2 * TTL + DELAY);
    expect(time.now - revocationTime(c)).toBeGreaterThanOrEqual(DELAY);
    await time.settled(held.release());
  });

  it('restarts the full delay for the second waiter if the first waiter crashes during the delay', async () => {
    const { world, time, a, b, c } = await locked({ ask: delayedSpec });
    void b.acquire('x').catch(() => undefined);
    a.crash();
    await time.runUntil(() => b.eventsOf('session-revoked').length > 0, 2 * TTL);
    await time.advance(DELAY - 1_000);
    b.crash();
    const { value: held, took } = await world.timed(c.acquire('x'), 3 * TTL + DELAY);
    expect(took).toBeGreaterThanOrEqual(DELAY);
    expect(took).toBeLessThan(TTL + DELAY + 5_000);
    await time.settled(held.release());
  });

  it('does not apply the delay to an entry that a timed-out acquire() of a live process left behind', async () => {
    const { world, time, a, b } = new World();
    // The CREATE takes effect long after the attempt has timed out.
    world.injectEach(on('a', 'create', 'x'), { kind: 'late', after: 500, lands: 4_000 });
    const trying = a.acquire('x', { timeout: '2s' }, delayedSpec).catch(() => undefined);
    await time.settled(trying, 30_000);
    await time.runUntil(() => world.store.peek('x') !== undefined, 30_000);
    const { value: held, took } = await world.timed(b.acquire('x'), TTL);
    expect(took).toBeLessThan(TTL);
    await time.settled(held.release());
  });
});

describe('cleaning up after a dead holder with a lock-delay', () => {
  it('the supervisor keeps the holder entry and the revoked session, so the delay still applies to waiters', async () => {
    const { world, time, a, b } = await locked({ world: new SupervisedWorld(), ask: delayedSpec });
    const other = await time.settled(a.acquire('y'));
    expect(other.valid).toBe(true);
    const waiting = b.acquire('x');
    await time.advance(2_000);
    const diedAt = time.now;
    expect(await time.settled(world.die())).toEqual([{ locks: 2, passedOn: 0 }]);
    expect(world.store.peek('y')).toBeUndefined();
    expect(sessionsIn(world)).toContain(sessionOf(world, 'a').metadata.name);
    const next = await time.settled(waiting, 2 * DELAY);
    expect(time.now - diedAt).toBeGreaterThanOrEqual(DELAY);
    expect(time.now - diedAt).toBeLessThan(DELAY + 1_000);
    await time.settled(next.release());
  });

  it('a manual revocation keeps the delay, but a forced release frees the lock immediately', async () => {
    const { world, time, a, b } = new World();
    const { casContext, list } = adminTools(world);
    await time.settled(a.acquire('x', {}, delayedSpec));
    const waiting = b.acquire('x');
    await time.advance(2_000);
    a.crash();
    const session = await present(world, casContext, 'a');
    await time.settled(revoke(casContext, session, true));
    const { name, uid = '' } = session.lease.metadata;
    const settled = await time.settled(settleLocks(casContext, list, { name, uid }));
    expect(settled.map(({ held, holders }) => [held, holders.map((one) => one.session)])).toEqual([
      [true, [name]],
    ]);
    await time.advance(DELAY / 2);
    expect(b.eventsOf('acquired')).toEqual([]);
    const { holder } = await time.settled(findHolder(casContext, 'x'));
    await time.settled(releaseHolder(casContext, must(holder)));
    await world.acquireAndRelease(waiting, 1_000);
  });
});
