import { describe, expect, it } from 'vitest';
import {
  FAULTS,
  outcomeOf,
  on,
  rejection,
  sessionOf,
  sessionsIn,
} from '../support/world/helpers.ts';
import { contended, locked } from '../support/world/locked.ts';
import { World } from '../support/world/world.ts';

describe('a write that fails or loses its response', () => {
  it('makes the process replace a new session that was revoked while the CREATE was unconfirmed', async () => {
    const { world, time, store, a, b } = new World();
    world.injectOnce(on('a', 'create'), { kind: 'lose-answer', after: 2_000 });
    const acquiring = a.acquire('x');
    await time.runUntil(() => sessionsIn(world).length === 1, 1_000);
    const { name } = sessionOf(world, 'a').metadata;
    // Revoke the session, as an administrator or the operator would.
    store.editByHand(name, {}, { holderIdentity: '' });
    const held = await time.settled(acquiring, 11_000);
    const waiting = b.acquire('x');
    await time.advance(60_000);
    expect(held.valid).toBe(true);
    expect(world.queue('x')).toHaveLength(1);
    expect(store.peek(name)).toBeUndefined();
    await time.settled(held.release());
    await time.settled(waiting);
  });

  for (const fault of [...FAULTS, { kind: 'lose-answer' } as const]) {
    const what = JSON.stringify(fault);
    it(`does not prevent creating a session: ${what}`, async () => {
      const { world, time, a } = new World();
      world.injectOnce(on('a', 'create'), fault);
      const held = await time.settled(a.acquire('x'), 11_000);
      expect(held.valid).toBe(true);
      await time.settled(a.close());
      await time.advance(5_000);
      // If the CREATE reaches the API server after the client has closed, nothing deletes the session Lease.
      const landsTooLate = fault.kind === 'late' && fault.lands > 1_000;
      expect(world.store.names()).toHaveLength(landsTooLate ? 1 : 0);
    });

    it(`does not prevent creating a lock: ${what}`, async () => {
      const { world, time, a, b } = new World();
      world.injectOnce(on('a', 'create', 'x'), fault);
      const held = await time.settled(a.acquire('x'), 11_000);
      const waiting = b.acquire('x');
      await time.advance(5_000);
      expect(held.valid).toBe(true);
      expect(world.holders('x')).toHaveLength(1);
      await time.settled(held.release());
      await world.acquireAndRelease(waiting, 1_000);
      expect(world.store.peek('x')).toBeUndefined();
    });

    it(`does not prevent joining the queue of a lock: ${what}`, async () => {
      const { world, time, b, held } = await locked();
      world.injectOnce(on('b', 'patch', 'x'), fault);
      const waiting = b.acquire('x');
      await time.advance(15_000);
      expect(world.queue('x')).toHaveLength(1);
      await time.settled(held.release());
      await world.acquireAndRelease(waiting, 1_000);
      expect(world.store.peek('x')).toBeUndefined();
    });

    it(`does not prevent releasing a lock, with or without a waiter: ${what}`, async () => {
      const { world, time, a, b, held, waiting } = await contended(2_000);
      world.injectOnce(on('a', 'replace', 'x'), fault);
      const releasing = held.release();
      expect(held.valid).toBe(false);
      const next = await time.settled(waiting, 15_000);
      await time.settled(releasing, 15_000);
      world.injectOnce(on('b', 'remove', 'x'), fault);
      await time.settled(next.release(), 15_000);
      expect(world.store.peek('x')).toBeUndefined();
      await world.closeAll(a, b);
    });

    it(`does not prevent renewing a session: ${what}`, async () => {
      const { world, time, a, held } = await locked();
      world.injectOnce(on('a', 'replace'), fault);
      await time.advance(60_000);
      expect(held.valid).toBe(true);
      expect(a.eventsOf('session-lost')).toEqual([]);
    });
  }
});

describe('a lock CREATE that reaches the API server after the caller stopped waiting', () => {
  it('does not block other processes, because the session Lease marks the request as abandoned', async () => {
    const { world, time, a, b } = new World();
    world.injectOnce(on('a', 'create', 'x'), { kind: 'late', after: 20, lands: 10_000 });
    // Drop all later CREATEs of the lock.
    world.injectEach(on('a', 'create', 'x'), { kind: 'unsent' });
    const waiting = rejection(a.acquire('x', { timeout: '500ms' }));
    expect(await time.settled(waiting)).toMatchObject({ code: 'TIMEOUT' });
    await time.advance(1_000);
    const voided = a.eventsOf('void').map(({ attempt }) => attempt);
    expect(voided).toHaveLength(1);
    const { annotations } = sessionOf(world, 'a').metadata;
    expect(annotations?.['leasehold.dev/void']).toBe(voided[0]);

    await time.advance(10_000);
    expect(world.holders('x')).toEqual(voided);
    await world.acquireAndRelease(b.acquire('x'), 5_000);
    expect(world.store.peek('x')).toBeUndefined();
    await time.settled(Promise.all([a.close(), b.close()]));
    // The session lists a canceled lock request that may still reach the API server. So `close()` revokes the session
    // instead of deleting the session Lease.
    expect(sessionsIn(world)).toHaveLength(1);
    expect(sessionOf(world, 'a').spec?.holderIdentity).toBe('');
  });

  it('does not block the process that sent it', async () => {
    for (const way of ['acquire', 'tryAcquire'] as const) {
      const { world, time, a } = new World();
      world.injectOnce(on('a', 'create', 'x'), { kind: 'late', after: 20, lands: 5_000 });
      const stop = world.injectEach(on('a', 'create', 'x'), { kind: 'unsent' });
      await time.settled(rejection(a.acquire('x', { timeout: '500ms' })));
      stop();
      await time.advance(6_000);
      expect(world.holders('x')).toHaveLength(1);
      const held = await time.settled(a[way]('x'), 5_000);
      expect(held?.valid).toBe(true);
      await time.settled(held?.release() ?? Promise.resolve());
      expect(world.store.peek('x')).toBeUndefined();
    }
  });

  it('does not block other processes if it was sent by tryAcquire()', async () => {
    const { world, time, a, b } = new World();
    const held = await time.settled(b.acquire('x'));
    world.injectOnce(on('a', 'create', 'x'), { kind: 'late', after: 20, lands: 3_000 });
    expect(await time.settled(a.tryAcquire('x'))).toBeUndefined();
    await time.settled(held.release());
    await time.advance(3_000);
    expect(world.holders('x')).toHaveLength(1);
    const next = await time.settled(b.acquire('x'), 5_000);
    expect(next.valid).toBe(true);
  });
});

describe(
  'a session with a full list of abandoned lock requests (failed writes that may still arrive)',
  { tags: 'long' },
  () => {
    /**
     * Drops so many lock requests of process `a` that the session's list of abandoned requests fills up. Process `a` then
     * opens a second session. The first session holds lock `kept`, and the second session holds lock `x`.
     */
    async function replaced() {
      const { world, time, a } = new World();
      const kept = await time.settled(a.acquire('kept'));
      const stop = world.injectEach(({ verb, name }) => verb === 'create' && name === 'x', {
        kind: 'lose-request',
        after: 1,
      });
      for (let turn = 0; turn < 256; turn += 1) {
        await time.settled(outcomeOf(a.lock('x').tryAcquire()));
        // Let some time pass between calls. Otherwise the simulator would report the calls as a busy loop.
        await time.advance(40);
      }
      stop();
      return { world, time, a, kept, held: await time.settled(a.acquire('x'), 5_000) };
    }

    it('does not prevent the client from closing during an outage', async () => {
      const { time, a, kept } = await replaced();
      a.host.cut = true;
      void kept.release();
      await expect(time.settled(a.close(), 60_000)).resolves.toBeUndefined();
    });

    it('is not used for new locks, and ends when its last lock is released', async () => {
      const { world, time, a, kept, held } = await replaced();
      await time.advance(20_000);
      expect(sessionsIn(world)).toHaveLength(2);
      expect([kept.valid, held.valid]).toEqual([true, true]);
      await time.settled(kept.release());
      await time.advance(1_000);
      const blank = sessionsIn(world).filter(
        (name) => !world.store.peek(name)?.spec?.holderIdentity,
      );
      expect(blank).toHaveLength(1);
      await time.advance(16_000);
      expect(a.eventsOf('session-ended')).toHaveLength(1);
      expect(sessionsIn(world)).toHaveLength(1);
      expect(held.valid).toBe(true);
    });
  },
);
