import { describe, expect, it } from 'vitest';
import { HOLDER_PREFIX } from '../../../src/protocol/record.ts';
import {
  findHolder,
  releaseHolder,
  notifyHolder,
  type FoundHolder,
} from '../../../src/admin/repair/release-by-force.ts';
import { revoke } from '../../../src/session/revoke.ts';
import { failure } from '../support/diagnostics.ts';
import { TTL, guardDenial, must, on, rejection, sessionOf } from '../support/world/helpers.ts';
import { peek, present, adminTools } from '../support/world/tools.ts';
import { World } from '../support/world/world.ts';

const GARBAGE = (id: string) => ({ [HOLDER_PREFIX + id]: 'garbage' });

/**
 * Returns an administrator's actions for lock `x`: look up the holder, force-release the lock, and notify the holder.
 */
function adminActions(world: World) {
  const { casContext, host } = adminTools(world);
  const { time } = world;
  const find = (attempt?: string) => time.settled(findHolder(casContext, 'x', attempt));
  return {
    casContext,
    host,
    find,
    look: async (attempt?: string) => must((await find(attempt)).holder),
    release: (holder: FoundHolder, limit?: number) =>
      time.settled(releaseHolder(casContext, holder), limit),
    refusal: (holder: FoundHolder, limit?: number) =>
      time.settled(rejection(releaseHolder(casContext, holder)), limit),
    tell: (holder: FoundHolder) => time.settled(notifyHolder(casContext, holder)),
  };
}

/**
 * Lets process `a` acquire the lock, and optionally lets `b` wait for the lock. An administrator then looks up the
 * holder.
 */
async function setUp({ isAwaited = false } = {}) {
  const world = new World();
  const { time, a, b } = world;
  const held = await time.settled(a.lock('x').acquire());
  const waiting = isAwaited ? b.lock('x').acquire() : undefined;
  await time.advance(3_000);
  const op = adminActions(world);
  const holder = await op.look();
  const next = (limit: number) => time.settled(must(waiting), limit);
  return { world, time, a, b, held, next, op, holder };
}

describe('force-releasing a lock', () => {
  it("grants the lock to the next waiter in one write, and the former holder's watch detects the loss immediately", async () => {
    const { world, time, a, held, next, op, holder } = await setUp({ isAwaited: true });
    expect(holder.session).toMatchObject({ state: 'present', identity: 'a' });
    const before = world.requests.length;
    const released = await op.release(holder);
    expect(released).toMatchObject({ kind: 'released', deleted: false, confirmed: true });
    expect(world.requestsOn('x', before).filter((sent) => sent.startsWith('op'))).toEqual([
      'op replace',
    ]);
    const following = await next(50);
    expect(following.fence).toBeGreaterThan(held.fence);
    await time.advance(10);
    expect(held.valid).toBe(false);
    expect(held.signal.reason).toMatchObject({ code: 'LOST' });
    // The former holder keeps its session, and therefore keeps its other locks.
    expect(a.eventsOf('session-lost')).toEqual([]);
    await time.settled(held.release());
    expect(following.valid).toBe(true);
  });

  it('deletes the Lease if there are no waiters', async () => {
    const { world, op, holder } = await setUp();
    expect(await op.release(holder)).toMatchObject({ deleted: true, granted: [] });
    expect(world.store.peek('x')).toBeUndefined();
  });

  it.each(['remove', 'replace'] as const)(
    'fails at once with FORBIDDEN if the guard rejects the %s request',
    async (verb) => {
      const { world, op, holder } = await setUp({ isAwaited: verb === 'replace' });
      world.injectEach(on('op', verb, 'x'), guardDenial('settle'));
      expect(await op.refusal(holder, 100)).toMatchObject({ code: 'FORBIDDEN' });
    },
  );

  it('is reported as unconfirmed if the holder was removed but the DELETE of the Lease conflicts', async () => {
    const { world, op, holder } = await setUp();
    let removals = 0;
    world.inject((request) => {
      if (!on('op', 'remove', 'x')(request)) return undefined;
      removals += 1;
      return removals === 1
        ? guardDenial('delete')
        : { kind: 'refuse', status: 409, reason: 'Conflict' };
    });
    const released = await op.release(holder, 100);
    expect(released).toMatchObject({ kind: 'released', deleted: false, confirmed: false });
  });

  it('is noticed at the next renewal by a holder that does not watch its lock', async () => {
    const { world, time, a } = new World();
    // A process watches at most 100 locks. Acquire 100 other locks first, so that the process does not watch lock `x`.
    for (let lock = 0; lock < 100; lock += 1) {
      await time.settled(a.lock(`other-${lock}`).acquire());
    }
    await time.advance(2_000);
    const held = await time.settled(a.lock('x').acquire());
    await time.advance(2_000);
    const op = adminActions(world);
    const holder = await op.look();
    await op.release(holder);
    await time.advance(20);
    // The former holder has not noticed yet that the lock was force-released. Until then, only the fencing token can
    // stop that holder's writes.
    expect(held.valid).toBe(true);
    expect(await op.tell(holder)).toBe(true);
    await time.runUntil(() => !held.valid, TTL / 3 + 100);
    expect(held.signal.reason).toMatchObject({ code: 'LOST' });
    expect(a.eventsOf('lost')).toHaveLength(1);
    expect(sessionOf(world, 'a').metadata.annotations ?? {}).toEqual({});
  });

  it('is noticed by a paused holder when it resumes', async () => {
    const { time, a, held, next, op, holder } = await setUp({ isAwaited: true });
    a.host.pause();
    await op.release(holder);
    await op.tell(holder);
    const following = await next(50);
    await time.advance(4_000);
    a.host.resume();
    await time.advance(20);
    expect(held.valid).toBe(false);
    expect(following.valid).toBe(true);
  });

  it('does not remove a new holder that got the lock while the user was confirming', async () => {
    const { time, b, held, next, op, holder } = await setUp({ isAwaited: true });
    await time.settled(held.release());
    const following = await next(1_000);
    expect(await op.release(holder)).toMatchObject({ kind: 'gone', holders: [{}] });
    expect(following.valid).toBe(true);
    await time.settled(following.release());
    // Process `b` acquires the lock again, which creates a new Lease with the same name.
    const other = await time.settled(b.lock('x').acquire());
    expect(await op.release(holder)).toMatchObject({ kind: 'gone' });
    expect(other.valid).toBe(true);
  });

  it('succeeds despite concurrent joins and edits, and does nothing when repeated', async () => {
    const { world, time, b, op, holder } = await setUp();
    const waiting = b.lock('x').acquire();
    await time.advance(3_000);
    world.store.editByHand('x', { labels: { team: 'billing' } });
    expect(await op.release(holder)).toMatchObject({ kind: 'released', granted: [{}] });
    const next = await time.settled(waiting, 50);
    expect(peek(world, 'x').metadata.labels).toMatchObject({ team: 'billing' });
    expect(await op.release(holder)).toMatchObject({ kind: 'gone' });
    expect(next.valid).toBe(true);
  });

  it.each(['replace', 'remove'] as const)(
    'reports success if its %s request was stored but the response was lost',
    async (verb) => {
      const isAwaited = verb === 'replace';
      const { world, next, op, holder } = await setUp({ isAwaited });
      world.injectOnce(on('op', verb, 'x'), { kind: 'lose-answer', after: 50 });
      expect(await op.release(holder)).toMatchObject({
        kind: 'released',
        deleted: !isAwaited,
        confirmed: false,
        granted: isAwaited ? [{}] : [],
      });
      if (isAwaited) expect((await next(100)).valid).toBe(true);
    },
  );

  it('fails with API_UNREACHABLE if the outcome of its write is unknown', async () => {
    const { world, held, op, holder } = await setUp();
    world.inject((request) => {
      if (!on('op', 'remove', 'x')(request)) return undefined;
      op.host.cut = true;
      return { kind: 'lose-request', after: 50 };
    });
    expect(await op.refusal(holder, 60_000)).toEqual(failure('API_UNREACHABLE', 'unknown'));
    expect(held.valid).toBe(true);
  });

  it('does nothing if a seemingly dead holder renews its session before the user confirms', async () => {
    const { world, time, a } = new World();
    const held = await time.settled(a.lock('x').acquire());
    await time.advance(5_100);
    a.host.cut = true;
    await time.advance(9_000);
    const op = adminActions(world);
    const holder = await op.look();
    a.host.cut = false;
    await time.advance(4_000);
    expect(held.valid).toBe(true);
    expect(await op.release(holder)).toEqual({ kind: 'revived' });
    expect(held.valid).toBe(true);
  });

  it('skips waiters whose session was revoked', async () => {
    const { world, time, b, op } = await setUp();
    void rejection(b.lock('x').acquire());
    await time.advance(100);
    const waiting = world.c.lock('x').acquire();
    await time.advance(100);
    b.crash();
    await time.settled(revoke(op.casContext, await present(world, op.casContext, 'b'), true));
    await op.release(await op.look());
    expect((await time.settled(waiting, 50)).valid).toBe(true);
  });

  it('can remove a holder entry that cannot be parsed, if the user gives its ID', async () => {
    const { world, time, a } = new World();
    const metadata = { name: 'x', annotations: { ...GARBAGE('0a-1'), ...GARBAGE('0c-1') } };
    world.store.create({ metadata }, { manager: 'kubectl' });
    const op = adminActions(world);
    const holder = await op.look('0a-1');
    expect(holder).toMatchObject({ entry: undefined, session: undefined });
    await op.release(holder);
    await op.release(await op.look('0c-1'));
    expect(world.store.peek('x')).toBeUndefined();
    await time.settled(a.lock('x').acquire());
    world.store.editByHand('x', { annotations: GARBAGE('0b-1') });
    const several = await op.find();
    expect(several.holder).toBeUndefined();
    expect(several.record?.unreadableHolders).toEqual(['0b-1']);
    await op.release(await op.look('0b-1'));
    expect(world.holders('x')).toHaveLength(1);
  });

  it('finds no holder for a free lock or an unknown entry ID, and rejects a Lease that is not a lock', async () => {
    const { world, time } = new World();
    const op = adminActions(world);
    expect(await op.find()).toEqual({ record: undefined, holder: undefined });
    await time.settled(world.process('a').lock('x').acquire());
    const other = await op.find('ffffffff-1');
    expect(other.holder).toBeUndefined();
    expect(other.record?.holders).toHaveLength(1);
    world.store.removeByHand('x');
    world.store.create({ metadata: { name: 'x' }, spec: { holderIdentity: 'me' } });
    const error = rejection(findHolder(op.casContext, 'x'));
    expect(await time.settled(error)).toMatchObject({ code: 'FOREIGN_LEASE' });
  });
});
