import { describe, expect, it } from 'vitest';
import { firstAbort } from '../../../src/util/abort.ts';
import { HOLDER_PREFIX } from '../../../src/protocol/record.ts';
import type { Held } from '../../../src/primitives/lock/held.ts';
import type { VirtualProcess } from '../sim/world/process.ts';
import { FAILS, TTL, must, rejection, on, sessionOf } from './world/helpers.ts';
import { contended, locked } from './world/locked.ts';
import { World } from './world/world.ts';

const HOUR = 3_600_000;
/** Options for a process whose session is never closed for being idle. */
const NEVER_IDLE = { restAfter: Infinity };

/** Process `a` releases lock `x`, and a restore from backup brings its entry back. Returns the released hold. */
async function restoreReleasedEntry({ time, store, a }: World): Promise<Held> {
  const held = await time.settled(a.acquire('x'));
  const copy = must(store.peek('x'));
  await time.settled(held.release());
  store.create({ ...copy, metadata: { ...copy.metadata } }, { manager: 'velero' });
  return held;
}

describe('after manual edits and restores', () => {
  it('a process that gets a late response to its CREATE of a since-deleted lock does not hold it', async () => {
    const { world, time, b, c, held: first } = await locked();
    const [ofB, ofC] = [b.acquire('x'), c.acquire('x')];
    await time.advance(5_000);
    world.injectOnce(on('b', 'create', 'x'), { kind: 'slow', there: 1, back: 3_000 });
    world.injectOnce(on('c', 'create', 'x'), { kind: 'slow', there: 500, back: 1 });
    world.store.removeByHand('x');
    await time.advance(100);
    expect(first.valid).toBe(false);
    expect(world.holders('x')).toHaveLength(1);
    // `b` has recreated the lock, but has not received the response yet.
    world.store.removeByHand('x');
    const held = await time.settled(ofC, 2_000);
    const robbed = await time.settled(ofB, 5_000);
    await time.advance(1);
    expect(held.valid).toBe(true);
    expect(robbed.valid).toBe(false);
    expect(robbed.signal.reason).toMatchObject({ code: 'LOST' });
  });

  it('a hold ends with LOST if its lock is deleted', async () => {
    const { world, time, b, held } = await locked();
    await time.advance(2_000);
    world.store.removeByHand('x');
    await time.advance(10);
    expect(held.valid).toBe(false);
    expect(held.signal.reason).toMatchObject({ code: 'LOST' });
    const next = await time.settled(b.acquire('x'));
    await time.settled(held.release());
    expect(next.valid).toBe(true);
  });

  it('the waiters of a deleted lock still acquire it, one after the other', async () => {
    const { world, time, b, c } = await locked();
    const waiting = [b.acquire('x'), c.acquire('x')];
    await time.advance(2_000);
    world.store.removeByHand('x');
    await world.acquireAndRelease(Promise.race(waiting), 1_000);
    await time.settled(Promise.all(waiting), 2_000);
  });

  it('deleting a session ends its holds', async () => {
    const { world, time, a, held } = await locked();
    world.store.removeByHand(sessionOf(world, 'a').metadata.name);
    await time.advance(TTL / 3 + 100);
    expect(held.valid).toBe(false);
    expect(a.eventsOf('session-lost')[0]?.reason).toBe('deleted');
  });

  it('a recreated session counts as a different session, also for its owner', async () => {
    const { world, time, held, waiting } = await contended(1_000);
    const { metadata, spec } = sessionOf(world, 'a');
    const { name, labels } = metadata;
    world.store.removeByHand(name);
    world.store.create({
      metadata: { name, ...(labels ? { labels } : {}) },
      ...(spec && { spec }),
    });
    await time.advance(TTL / 3 + 100);
    expect(held.valid).toBe(false);
    await time.settled(waiting, 2 * TTL);
  });

  it("shortening a session's duration has no effect, because the TTL in its entries applies", async () => {
    const { world, time, a, held, waiting } = await contended(1_000);
    const { name } = sessionOf(world, 'a').metadata;
    world.store.editByHand(name, {}, { leaseDurationSeconds: 1 });
    // Pause the owner before it can restore the correct duration.
    await world.pauseFor(a, TTL / 2);
    expect(held.valid).toBe(true);
    expect(world.queue('x')).toHaveLength(1);
    await time.settled(held.release());
    await time.settled(waiting);
  });

  it('a restored entry is challenged, abandoned by its owner and removed', async () => {
    const { world, time, a, b } = new World();
    const kept = await time.settled(a.acquire('kept'));
    await restoreReleasedEntry(world);
    const next = await time.settled(b.acquire('x'), 3 * TTL);
    expect(b.eventsOf('challenge').length).toBeGreaterThan(0);
    expect(a.eventsOf('void').map(({ why }) => why)).toEqual(['challenged']);
    expect(next.valid).toBe(true);
    expect(kept.valid).toBe(true);
    expect(sessionOf(world, 'a').metadata.annotations).not.toHaveProperty(
      'leasehold.dev/challenge',
    );
  });

  it.each(['acquire', 'tryAcquire'] as const)(
    'a lock from %s can be released after an etcd restore reuses old resourceVersions',
    async (how) => {
      const { world, time, a } = new World();
      const { revision } = world.store;
      const first = await time.settled(a.acquire('x'));
      for (let edit = 0; edit < 50; edit += 1) {
        world.store.editByHand('x', { labels: { edited: String(edit) } });
      }
      await time.settled(first.release());
      // Roll back everything except the session, which was created first.
      world.restore(revision + 1);
      const held = await time.settled(a[how]('x'));
      await time.settled(held?.release() ?? Promise.resolve());
      expect(world.store.peek('x')).toBeUndefined();
    },
  );

  /** Simulates an etcd restore: `b` saw the session of `a` revoked an hour ago, but the session is alive again. */
  async function revived(): Promise<World> {
    const { world, time, store } = new World();
    const [a, b] = [world.process('a', NEVER_IDLE), world.process('b', NEVER_IDLE)];
    const first = await time.settled(a.acquire('x'));
    const waiting = b.acquire('x');
    await time.advance(5_000);
    const { metadata, spec } = sessionOf(world, 'a');
    store.editByHand(metadata.name, {}, { holderIdentity: '' });
    await time.advance(100);
    store.editByHand(metadata.name, {}, { holderIdentity: spec?.holderIdentity ?? '' });
    const taken = await time.settled(waiting, 1_000);
    expect(first.valid).toBe(false);
    await time.settled(taken.release());
    await time.advance(HOUR);
    return world;
  }

  it('a revoked session that is revived can hold locks again after an hour', async () => {
    const { world, time, a, b } = await revived();
    const again = await time.settled(a.acquire('x'));
    const next = b.acquire('x');
    await time.advance(3 * TTL);
    expect(again.valid).toBe(true);
    await time.settled(again.release());
    // If it then dies, its death is detected as usual.
    await world.acquireAndRelease(next);
    await time.settled(a.acquire('x'));
    a.crash();
    await time.settled(b.acquire('x'), TTL + 3_000);
  });

  it('a revived session runs its job exclusively and can pass barriers', async () => {
    const { time, a, b } = await revived();
    const runs: string[] = [];
    const job = (process: VirtualProcess): void => {
      const { name, schedules } = process;
      const every = schedules.job('report', { every: '1m', atMost: '10m' });
      void every.run(({ signal }) => {
        runs.push(name);
        return firstAbort(signal);
      });
    };
    job(a);
    await time.advance(61_000);
    job(b);
    await time.advance(3 * 60_000);
    expect(runs).toEqual(['a']);
    const parties = [a, b].map((one) => one.shared.barrier('phase', { parties: 2 }).arrive());
    await time.settled(Promise.all(parties), 5_000);
    await time.settled(Promise.all([a.close(), b.close()]));
  });

  it('failed checks of whether a dead session was revived are retried with backoff', async () => {
    const { world, time, a, b } = await revived();
    await time.settled(a.acquire('x'));
    const session = sessionOf(world, 'a').metadata.name;
    const heal = world.injectEach(
      (request) => (['get', 'replace'] as const).some((verb) => on('b', verb, session)(request)),
      FAILS,
    );
    const waiting = b.acquire('x');
    a.crash();
    await time.advance(TTL);
    const tries = (await world.sentWithin(10_000)).filter(on('b', 'replace', session));
    expect(tries.length).toBeLessThan(10);
    heal();
    await time.settled(waiting, TTL);
  });

  it("a release removes the holder's entry even if it has become unreadable", async () => {
    const { time, store, b, held } = await locked();
    const [holder = ''] = Object.keys(must(store.peek('x')).metadata.annotations ?? {});
    store.editByHand('x', { annotations: { [holder]: 'v=1  edited' } });
    await time.advance(100);
    await time.settled(held.release());
    expect(store.peek('x')).toBeUndefined();
    await time.settled(b.acquire('x'));
  });

  it('restored entries of a holder and several waiters are all challenged and removed', async () => {
    const { world, time } = new World();
    const processes = ['a', 'b', 'c', 'd'].map((name) => world.process(name, NEVER_IDLE));
    const held = await time.settled(world.a.acquire('x'));
    const waits = processes.slice(1).map(async (process) => (await process.acquire('x')).release());
    await time.advance(1_000);
    const record = structuredClone(must(world.store.peek('x')));
    await time.settled(held.release());
    await time.settled(Promise.all(waits));
    const { name, labels, annotations } = record.metadata;
    world.store.create({
      metadata: { name, ...(labels ? { labels } : {}), ...(annotations ? { annotations } : {}) },
      ...(record.spec ? { spec: record.spec } : {}),
    });
    // The restored entries ahead of `e` belong to live processes that no longer want the lock.
    await time.settled(world.process('e').acquire('x'), 24 * TTL);
  });

  it('a waiter challenges a restored entry soon after it reaches the head of the queue', async () => {
    const { world, time, a } = new World();
    await time.settled(a.acquire('kept'));
    await restoreReleasedEntry(world);
    for (let before = 0; before < 9; before += 1) {
      void rejection(world.process(`w${String(before)}`).acquire('x', { timeout: 5_000 }));
    }
    await time.advance(1_000);
    await time.settled(world.process('last').acquire('x'), 3 * TTL);
  });

  it('a challenge of a current entry changes nothing', async () => {
    const { time, a, b, held, waiting } = await contended(20 * TTL);
    expect(b.eventsOf('challenge').length).toBeGreaterThan(0);
    expect(a.eventsOf('void')).toEqual([]);
    expect(held.valid).toBe(true);
    await time.settled(held.release());
    await time.settled(waiting, 1_000);
  });

  it('a challenge of a future attempt ID does not invalidate that attempt', async () => {
    const { world, time, a, b } = new World();
    await world.acquireAndRelease(a.acquire('x'));
    const { name } = sessionOf(world, 'a').metadata;
    const next = `${name.slice('a-'.length)}-2`;
    world.store.editByHand(name, { annotations: { 'leasehold.dev/challenge': next } });
    await time.advance(TTL / 3 + 100);
    await time.settled(a.acquire('x'));
    expect(world.holders('x')).toEqual([next]);
    expect(await time.settled(b.tryAcquire('x'))).toBeUndefined();
  });

  it('a process detects its own restored entry at once when it acquires the same lock', async () => {
    const { world, time, a } = new World();
    const held = await restoreReleasedEntry(world);
    await time.advance(10);
    const { value: next, took } = await world.timed(a.acquire('x'), 3 * TTL);
    expect(took).toBeLessThan(3_000);
    expect(next.fence).toBeGreaterThan(held.fence);
  });

  it('an entry counts as dead if its session lists the attempt as abandoned', async () => {
    const { world, time, b, held } = await locked();
    const copy = must(world.store.peek('x')).metadata.annotations ?? {};
    await time.settled(held.release());
    const [key = ''] = Object.keys(copy);
    world.store.editByHand(sessionOf(world, 'a').metadata.name, {
      annotations: { 'leasehold.dev/void': key.slice(HOLDER_PREFIX.length) },
    });
    const metadata = { name: 'x', annotations: copy, labels: { 'leasehold.dev/role': 'lock' } };
    world.store.create({ metadata }, { manager: 'velero' });
    await time.settled(b.acquire('x'), 5_000);
  });

  it('continuous label edits block neither a release nor the handover', async () => {
    const { world, time, held, waiting } = await contended(2_000);
    const edit = () => world.store.editByHand('x', { labels: { edited: String(time.now) } });
    // Edit the lock just before each request of the releasing process arrives, so that it conflicts.
    world.inject((request) => {
      if (request.process !== 'a' || request.name !== 'x') return undefined;
      time.schedule(0.9, edit);
      return { kind: 'slow', there: 1, back: 1 };
    });
    await time.settled(held.release(), 1_000);
    expect(world.requests.filter(on('a', 'replace', 'x')).length).toBeGreaterThanOrEqual(5);
    const next = await time.settled(waiting, 10_000);
    expect(next.valid).toBe(true);
  });
});
