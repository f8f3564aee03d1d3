import { describe, expect, it } from 'vitest';
import { untilAborted } from '../../../src/util/abort.ts';
import { HOLDER_PREFIX } from '../../../src/protocol/record.ts';
import type { Held } from '../../../src/primitives/hold/held.ts';
import type { VirtualProcess } from '../sim/world/process.ts';
import { FAILS, TTL, must, rejection, on, sessionOf } from '../support/world/helpers.ts';
import { contended, locked } from '../support/world/locked.ts';
import { World } from '../support/world/world.ts';

const HOUR = 3_600_000;
/** Options for a process whose session is never closed for being idle. */
const NEVER_IDLE = { restAfter: Infinity };

/**
 * Lets process `a` acquire and release lock `x`. Then simulates a restore from backup: recreates the Lease with `a` as
 * the holder. Returns the released `Held` object.
 */
async function restoreReleasedEntry({ time, store, a }: World): Promise<Held> {
  const held = await time.settled(a.acquire('x'));
  const copy = must(store.peek('x'));
  await time.settled(held.release());
  store.create({ ...copy, metadata: { ...copy.metadata } }, { manager: 'velero' });
  return held;
}

describe('after manual edits and restores', () => {
  it('a process does not get a lock if the Lease is deleted before the CREATE response arrives', async () => {
    const { world, time, b, c, held: first } = await locked();
    const [ofB, ofC] = [b.acquire('x'), c.acquire('x')];
    await time.advance(5_000);
    // The response arrives before the CREATE counts as lost.
    world.injectOnce(on('b', 'create', 'x'), { kind: 'slow', there: 1, back: 900 });
    world.injectOnce(on('c', 'create', 'x'), { kind: 'slow', there: 500, back: 1 });
    world.store.removeByHand('x');
    await time.advance(100);
    expect(first.valid).toBe(false);
    expect(world.holders('x')).toHaveLength(1);
    // `b` has recreated the Lease, but has not received the response yet. Delete the Lease again, so that `c` can
    // create it.
    world.store.removeByHand('x');
    const held = await time.settled(ofC, 2_000);
    const robbed = await time.settled(ofB, 5_000);
    await time.advance(1);
    expect(held.valid).toBe(true);
    expect(robbed.valid).toBe(false);
    expect(robbed.signal.reason).toMatchObject({ code: 'LOST' });
  });

  it("a holder gets LOST if the lock's Lease is deleted", async () => {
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

  it('the waiters of a deleted lock still acquire the lock, one at a time', async () => {
    const { world, time, b, c } = await locked();
    const waiting = [b.acquire('x'), c.acquire('x')];
    await time.advance(2_000);
    world.store.removeByHand('x');
    await world.acquireAndRelease(Promise.race(waiting), 1_000);
    await time.settled(Promise.all(waiting), 2_000);
  });

  it('a process loses its locks if its session Lease is deleted', async () => {
    const { world, time, a, held } = await locked();
    world.store.removeByHand(sessionOf(world, 'a').metadata.name);
    await time.advance(TTL / 3 + 100);
    expect(held.valid).toBe(false);
    expect(a.eventsOf('session-lost')[0]?.reason).toBe('deleted');
  });

  it('a process loses its locks if its session Lease is recreated with the same name', async () => {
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

  it('lowering leaseDurationSeconds does not expire a session early, because waiters use the TTL in the lock entry', async () => {
    const { world, time, a, held, waiting } = await contended(1_000);
    const { name } = sessionOf(world, 'a').metadata;
    world.store.editByHand(name, {}, { leaseDurationSeconds: 1 });
    // Pause the holder, so that its next renewal cannot restore the original `leaseDurationSeconds`.
    await world.pauseFor(a, TTL / 2);
    expect(held.valid).toBe(true);
    expect(world.queue('x')).toHaveLength(1);
    await time.settled(held.release());
    await time.settled(waiting);
  });

  it('a waiter gets the lock after a live process confirms that its restored holder entry is stale', async () => {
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

  /**
   * Simulates an etcd restore that undoes a revocation. First, process `b` sees that the session of `a` is revoked.
   * Then the session becomes valid again, and an hour passes.
   */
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

  it(
    'a revoked session that an etcd restore brings back can hold locks again after one hour',
    { tags: 'long' },
    async () => {
      const { world, time, a, b } = await revived();
      const again = await time.settled(a.acquire('x'));
      const next = b.acquire('x');
      await time.advance(3 * TTL);
      expect(again.valid).toBe(true);
      await time.settled(again.release());
      // Next, check that `b` still detects a real crash of the process whose session was restored.
      await world.acquireAndRelease(next);
      await time.settled(a.acquire('x'));
      a.crash();
      await time.settled(b.acquire('x'), TTL + 3_000);
    },
  );

  it(
    'a revoked session that an etcd restore brings back can run a job exclusively and pass a barrier',
    { tags: 'long' },
    async () => {
      const { time, a, b } = await revived();
      const runs: string[] = [];
      const job = (process: VirtualProcess): void => {
        const { name, schedules } = process;
        const every = schedules.job('report', { every: '1m', atMost: '10m' });
        void every.run(({ signal }) => {
          runs.push(name);
          return untilAborted(signal);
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
    },
  );

  it(
    'a waiter backs off when its requests for a restored, previously revoked session fail',
    { tags: 'long' },
    async () => {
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
    },
  );

  it("release() removes the holder's entry even if the entry has become unparsable", async () => {
    const { time, store, b, held } = await locked();
    const [holder = ''] = Object.keys(must(store.peek('x')).metadata.annotations ?? {});
    store.editByHand('x', { annotations: { [holder]: 'v=1  edited' } });
    await time.advance(100);
    await time.settled(held.release());
    expect(store.peek('x')).toBeUndefined();
    await time.settled(b.acquire('x'));
  });

  it('a new waiter gets a lock even though the restored Lease lists a stale holder and stale waiters', async () => {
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
    // The restored entries ahead of `e` belong to live processes. Those processes no longer want the lock.
    await time.settled(world.process('e').acquire('x'), 24 * TTL);
  });

  it('a stale holder entry from a backup does not block a waiter for long after earlier waiters time out', async () => {
    const { world, time, a } = new World();
    await time.settled(a.acquire('kept'));
    await restoreReleasedEntry(world);
    for (let before = 0; before < 9; before += 1) {
      void rejection(world.process(`w${before}`).acquire('x', { timeout: 5_000 }));
    }
    await time.advance(1_000);
    await time.settled(world.process('last').acquire('x'), 3 * TTL);
  });

  it('a real holder keeps the lock when a waiter asks whether the holder entry is still valid', async () => {
    const { time, a, b, held, waiting } = await contended(20 * TTL);
    expect(b.eventsOf('challenge').length).toBeGreaterThan(0);
    expect(a.eventsOf('void')).toEqual([]);
    expect(held.valid).toBe(true);
    await time.settled(held.release());
    await time.settled(waiting, 1_000);
  });

  it('a process keeps a new lock even if it was asked to confirm that entry ID before the entry existed', async () => {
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

  it('acquire() succeeds within 3 s if a restore brought back a stale holder entry of the same process', async () => {
    const { world, time, a } = new World();
    const held = await restoreReleasedEntry(world);
    await time.advance(10);
    const { value: next, took } = await world.timed(a.acquire('x'), 3 * TTL);
    expect(took).toBeLessThan(3_000);
    expect(next.fence).toBeGreaterThan(held.fence);
  });

  it("a holder entry is removed if the holder's session Lease lists the entry as abandoned (no longer wanted)", async () => {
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

  it('continuous label edits block neither release() nor the handover to a waiter', async () => {
    const { world, time, held, waiting } = await contended(2_000);
    const edit = () => world.store.editByHand('x', { labels: { edited: String(time.now) } });
    // Edit the Lease's labels just before each request of process `a` arrives. The conditional writes that release the
    // lock then fail with a conflict.
    world.inject((request) => {
      if (request.process !== 'a' || request.name !== 'x') return undefined;
      time.schedule(0.9, edit);
      return { kind: 'slow', there: 1, back: 1 };
    });
    await time.settled(held.release(), 1_000);
    expect(world.requests.filter(on('a', 'replace', 'x'))).toHaveLength(2);
    const next = await time.settled(waiting, 10_000);
    expect(next.valid).toBe(true);
  });
});
