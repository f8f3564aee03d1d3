import { describe, expect, it } from 'vitest';
import { firstAbort, untilAborted } from '../../../src/util/abort.ts';
import type { Fault } from '../sim/world/network.ts';
import type { VirtualProcess } from '../sim/world/process.ts';
import { failure } from '../support/diagnostics.ts';
import {
  FAILS,
  FORBIDDEN,
  TTL,
  outcomeOf,
  on,
  rejection,
  sessionOf,
} from '../support/world/helpers.ts';
import { contended, locked } from '../support/world/locked.ts';
import { World } from '../support/world/world.ts';

describe('a holder whose API requests fail', () => {
  it('has its signal aborted before any other process is granted the lock', async () => {
    const { time, a, held, waiting } = await contended(30_000);
    a.host.cut = true;
    const cutAt = time.now;
    await time.settled(firstAbort(held.signal));
    const lostAt = time.now;
    expect(lostAt - cutAt).toBeGreaterThan(TTL * 0.8 - TTL / 3 - 100);
    expect(lostAt - cutAt).toBeLessThanOrEqual(TTL * 0.8);
    expect(held.signal.reason).toEqual(failure('LOST', 'no renewal succeeded in time'));
    expect(held.valid).toBe(false);
    expect(held.validFor).toBe(0);
    expect(a.eventsOf('session-warning').length).toBeGreaterThan(0);
    await time.settled(waiting);
    // The waiter gets the lock at least a fifth of the TTL after the holder's signal aborted. This gives the holder's
    // work time to stop.
    expect(time.now - lostAt).toBeGreaterThanOrEqual(TTL / 5);
    await time.settled(held.release());
  });

  it('learns which API error has cost it the lock and the leadership', async () => {
    const { world, time, a } = new World();
    const held = await time.settled(a.acquire('x'));
    const term = await time.settled(a.election('led').acquire());
    world.injectEach(on('a'), FORBIDDEN);
    await time.advance(TTL);
    for (const { signal } of [held, term]) {
      expect(signal.reason).toEqual(failure('LOST', /in time \(.*403/));
    }
  });

  it('keeps the lock for TTL/5 to stop its work, even if the outage ends right after the session expires', async () => {
    const { time, a, held, waiting } = await contended(30_000);
    a.host.cut = true;
    await time.runUntil(() => a.eventsOf('session-lost').length > 0, TTL);
    const lostAt = time.now;
    a.host.cut = false;
    // The process immediately opens a new session for this lock, but must not revoke the expired session yet. A
    // revocation would free lock `x` while the work under `x` may still be running.
    const other = await time.settled(a.acquire('other'));
    expect(other.valid).toBe(true);
    await time.settled(waiting);
    expect(time.now - lostAt).toBeGreaterThanOrEqual(TTL / 5);
    expect(held.valid).toBe(false);
  });

  it('never renews its lost session, even if the outage ends right after the loss', async () => {
    const { time, a, waiting } = await contended(3_000);
    a.host.cut = true;
    await time.runUntil(() => a.eventsOf('session-lost').length > 0, TTL);
    a.host.cut = false;
    await time.settled(waiting, TTL);
  });

  it.each<[string, Fault]>([
    ['is slow', { kind: 'slow', there: 1, back: 500 }],
    ['comes late', { kind: 'slow', there: 1, back: 3_000 }],
    ['is lost', { kind: 'lose-answer', after: 3_000 }],
  ])(
    'counts its TTL from when the last renewal was sent, even if the response %s',
    async (_, fault) => {
      const { world, time, a, held } = await locked();
      let sentAt = 0;
      world.injectOnce(on('a', 'replace'), fault, () => (sentAt = time.now));
      await time.advance(TTL / 3 + 3_100);
      a.host.cut = true;
      await time.settled(firstAbort(held.signal));
      expect(time.now - sentAt).toBeCloseTo(TTL * 0.8);
    },
  );

  it('retries before its session expires, even if Retry-After asks for a longer wait', async () => {
    const { world, time, a, held } = await locked();
    world.injectOnce(on('a', 'replace'), { kind: 'refuse', status: 429, retryAfter: 32_000 });
    await time.advance(60_000);
    expect(held.valid).toBe(true);
    expect(a.eventsOf('session-lost')).toEqual([]);
  });

  it("learns immediately that its lock's Lease was deleted, even while another caller in its process waits", async () => {
    const { world, time, a, b } = new World();
    const work = rejection(a.lock('x').run(({ signal }) => untilAborted(signal)));
    await time.advance(1_000);
    const next = b.acquire('x');
    await time.advance(100);
    const waiting = a.acquire('x');
    world.store.removeByHand('x');
    expect(await time.settled(work, 1_000)).toMatchObject({ code: 'LOST' });
    const both = [next, waiting].map(async (one) => (await one).release());
    await time.settled(Promise.all(both));
  });

  it('backs off and keeps its session while reads succeed and writes fail', async () => {
    const { world, time, a, held } = await locked();
    const heal = world.injectEach(on('a', 'replace'), FAILS);
    expect((await world.sentWithin(10_000)).length).toBeLessThan(20);
    heal();
    await time.advance(60_000);
    expect(held.valid).toBe(true);
    expect(a.eventsOf('session-lost')).toEqual([]);
  });
});

describe('a paused process', () => {
  it('sees that its hold has expired before any timer has fired', async () => {
    const { time, a, b, held } = await locked();
    await time.advance(1_000);
    a.host.pause();
    await time.advance(60_000);
    expect(held.valid).toBe(false);
    expect(held.validFor).toBe(0);
    const next = await time.settled(b.acquire('x'));
    a.host.resume();
    await time.advance(1_000);
    expect(held.signal.aborted).toBe(true);
    expect(next.valid).toBe(true);
    const waiting = a.acquire('x');
    await time.advance(5_000);
    await time.settled(next.release());
    expect((await time.settled(waiting)).valid).toBe(true);
  });

  it('does not use a granted lock if the session expired before the response was processed', async () => {
    const { world, time, a, b } = new World();
    await world.acquireAndRelease(a.acquire('warm-up'));
    const late = a.acquire('x');
    await time.runUntil(() => world.requests.some(on('a', 'create', 'x')), 100);
    a.host.pause();
    await time.advance(2 * TTL);
    expect(world.holders('x')).toHaveLength(1);
    const held = await time.settled(b.acquire('x'));
    a.host.resume();
    await time.advance(1_000);
    expect(a.eventsOf('acquired').map(({ lock }) => lock)).toEqual(['warm-up']);
    await time.settled(held.release());
    expect((await time.settled(late, 5_000)).fence).toBeGreaterThan(held.fence);
  });

  it('is skipped as a waiter, and queues again when it resumes', async () => {
    const { world, time, b, c, held } = await locked();
    const second = b.acquire('x');
    await time.runUntil(() => world.queue('x').length === 1, 1_000);
    const third = c.acquire('x');
    await time.runUntil(() => world.queue('x').length === 2, 1_000);
    b.host.pause();
    await time.advance(2_000);
    await time.settled(held.release());
    const next = await time.settled(third, TTL + 5_000);
    b.host.resume();
    await time.advance(5_000);
    expect(next.valid).toBe(true);
    await time.settled(next.release());
    expect((await time.settled(second, 5_000)).valid).toBe(true);
  });
});

describe('a lost session', () => {
  it('leaves no queue entry behind for an acquire() that timed out during an API outage', async () => {
    const { world, time, b, c, held } = await locked();
    const waiting = rejection(b.acquire('x', { timeout: '15s' }));
    await time.advance(1_000);
    b.host.cut = true;
    await time.settled(waiting);
    await time.advance(TTL);
    await time.settled(held.release());
    b.host.cut = false;
    world.heal();
    await time.advance(4 * TTL);
    await time.settled(c.acquire('x'), 100);
  });

  it.each(['held', 'released'])(
    'leaves no holder entry behind if the lock was %s during an API outage',
    async (what) => {
      const { world, time, a, b, held } = await locked();
      a.host.cut = true;
      if (what === 'released') void held.release();
      await time.advance(4 * TTL);
      a.host.cut = false;
      world.heal();
      await time.advance(2 * TTL);
      expect(held.valid).toBe(false);
      expect(world.store.peek('x')).toBeUndefined();
      await time.settled(b.acquire('x'), 100);
    },
  );

  it.each(['joined', 'left'])(
    'leaves no member entry behind in a group that the process has %s',
    async (what) => {
      const { world, time, a } = new World();
      const membership = await time.settled(a.groups.group('x').join());
      a.host.cut = true;
      if (what === 'left') void membership.leave();
      await time.advance(4 * TTL);
      a.host.cut = false;
      world.heal();
      await time.advance(2 * TTL);
      expect(world.store.peek('x')).toBeUndefined();
    },
  );

  const read = async (a: VirtualProcess) =>
    (await a.acquire('x', {}, { mode: 'shared' })).release();
  const tried = (a: VirtualProcess) => a.tryAcquire('x');
  const join = (a: VirtualProcess) => {
    const giveUp = new AbortController();
    a.host.schedule(5_000, () => giveUp.abort());
    return a.groups.group('x').join({ signal: giveUp.signal });
  };

  it.each([
    ['a tryAcquire', tried, 'hang'],
    ['a tryAcquire', tried, 'fail'],
    ['a reader', read, 'hang'],
    ['a group join', join, 'hang'],
  ])(
    'leaves no entry behind for %s that was interrupted by a long API outage (case %#)',
    async (_, ask, requests) => {
      const { world, time, a, held } = await locked();
      await time.settled(held.release());
      world.injectOnce(on('a', 'create'), { kind: 'lose-answer', after: 10 });
      const asking = outcomeOf(ask(a));
      await time.runUntil(() => world.holders('x').length > 0, 100);
      a.host.cut = requests === 'hang';
      const heal = a.host.cut ? undefined : world.injectEach(() => true, { kind: 'unsent' });
      await time.advance(8 * TTL);
      heal?.();
      a.host.cut = false;
      world.heal();
      await time.settled(asking);
      await time.advance(4 * TTL);
      expect(world.store.peek('x')).toBeUndefined();
    },
  );

  it('is eventually deleted, even after many write conflicts', async () => {
    const { world, time, a, held } = await locked();
    const { name } = sessionOf(world, 'a').metadata;
    const heal = world.injectEach((request) => request.process === 'a' && request.name === name, {
      kind: 'unsent',
    });
    await time.runUntil(() => !held.valid, TTL);
    heal();
    let conflicts = 0;
    world.inject((request) => {
      const writes = request.verb === 'replace' || request.verb === 'remove';
      if (request.process !== 'a' || request.name !== name || !writes) return undefined;
      conflicts += 1;
      return conflicts <= 12 ? { kind: 'refuse', status: 409, reason: 'Conflict' } : undefined;
    });
    await time.settled(a.acquire('y'));
    await time.advance(6 * TTL);
    expect(conflicts).toBeGreaterThan(12);
    expect(world.store.peek(name)).toBeUndefined();
  });
});

it('only a process that holds something reports the loss of its session', async () => {
  const { world, time, a, b, c } = await contended(1_000);
  await world.acquireAndRelease(c.acquire('other'));
  for (const { host } of [a, b, c]) host.cut = true;
  await time.advance(2 * TTL);
  expect([a, b, c].map((one) => one.eventsOf('session-lost').length)).toEqual([1, 0, 0]);
  expect([a, c].map((one) => one.eventsOf('session-warning').length > 0)).toEqual([true, false]);
});
