import { describe, expect, it } from 'vitest';
import { ROLE_LABEL, VOID_ANNOTATION } from '../../../src/protocol/lease.ts';
import { deleteRevokedSession, locksOf, revoke, settleLocks } from '../../../src/session/revoke.ts';
import { observeSession } from '../../../src/session/liveness/session-state.ts';
import { failure } from '../support/diagnostics.ts';
import { TTL, guardDenial, on, rejection, sessionOf } from '../support/world/helpers.ts';
import { peek, present, adminTools } from '../support/world/tools.ts';
import { World } from '../support/world/world.ts';

/** Manual edits of a session Lease. After each edit, the session must still count as alive. */
const EDITS = [{ annotations: { [VOID_ANNOTATION]: '0a-1' } }, { labels: { [ROLE_LABEL]: null } }];

/** Process `a` holds these locks, and an administrator has looked up its session. */
async function setUp(locks = ['x'], world = new World()) {
  const { time, a, b } = world;
  const [held] = await time.settled(Promise.all(locks.map((lock) => a.lock(lock).acquire())));
  const { casContext, list } = adminTools(world);
  const session = await present(world, casContext, 'a');
  const { name, uid = '' } = session.lease.metadata;
  return {
    world,
    time,
    a,
    b,
    held,
    casContext,
    list,
    session,
    name,
    uid,
    observe: () => time.settled(observeSession(casContext, session)),
    revoke: (isAlive: boolean) => time.settled(revoke(casContext, session, isAlive)),
    settle: () => time.settled(settleLocks(casContext, list, { name, uid }), 10_000),
  };
}

describe('revoke', () => {
  it.each(EDITS)(
    'frees all locks of a dead process, but no locks of a live process (session Lease edited with %o)',
    async (edit) => {
      const { world, time, a, b } = new World();
      const other = await time.settled(b.lock('w').acquire());
      world.store.editByHand(sessionOf(world, 'b').metadata.name, edit);
      const { list, name, uid, observe, ...admin } = await setUp(['x', 'y', 'z'], world);
      void rejection(a.lock('w').acquire());
      const waiting = [b.lock('x').acquire(), b.lock('y').acquire()];
      await time.advance(3_000);
      a.crash();
      const involved = await locksOf(list, { name, uid });
      const numbers = involved.map(({ holds, waits }) => `${holds.length}/${waits.length}`);
      expect(numbers.toSorted()).toEqual(['0/1', '1/0', '1/0', '1/0']);
      expect(await observe()).toMatchObject({ renewed: false, session: { state: 'present' } });
      const revoked = await admin.revoke(false);
      expect(revoked).toMatchObject({ kind: 'revoked', lease: { spec: { holderIdentity: '' } } });
      const settled = await admin.settle();
      expect(settled.map(({ lease }) => lease.metadata.name).sort()).toEqual(['w', 'x', 'y', 'z']);
      await time.settled(Promise.all(waiting), 100);
      expect(world.store.peek('z')).toBeUndefined();
      expect(world.queue('w')).toEqual([]);
      expect(other.valid).toBe(true);
      expect(await admin.revoke(false)).toMatchObject({ kind: 'already' });
      if (revoked.kind !== 'revoked') throw new Error(revoked.kind);
      expect(await time.settled(deleteRevokedSession(admin.casContext, revoked.lease))).toBe(true);
    },
  );

  it("removes a lock's holders first if the guard policy denies deleting the Lease directly", async () => {
    const { world, a, name, ...admin } = await setUp(['x', 'y']);
    a.crash();
    await admin.revoke(true);
    world.injectEach(
      (request) => request.verb === 'remove' && world.holders(request.name).length > 0,
      guardDenial('delete'),
    );
    const done = { held: true, deleted: true, error: undefined };
    expect(await admin.settle()).toMatchObject([done, done]);
    expect(world.store.names()).toEqual([name]);
  });

  it('retries freeing the locks with backoff until the guard policy sees the revocation', async () => {
    const { world, time, a, ...admin } = await setUp();
    a.crash();
    await admin.revoke(true);
    const until = time.now + 5_000;
    world.injectEach(({ verb }) => verb === 'remove' && time.now < until, guardDenial('settle'));
    const before = world.requests.length;
    expect(await admin.settle()).toMatchObject([{ deleted: true, error: undefined }]);
    const writes = world.requestsOn('x', before).filter((sent) => sent === 'op remove');
    expect(writes.length).toBeLessThanOrEqual(6);
  });

  it('fails at once with FORBIDDEN if the guard rejects revoking an unexpired session', async () => {
    const { world, time, casContext, session } = await setUp();
    world.inject(({ process }) => (process === 'op' ? guardDenial('held') : undefined));
    const error = await time.settled(rejection(revoke(casContext, session, true)), 100);
    expect(error).toEqual(failure('FORBIDDEN', /held.*the RBAC verb steal/));
  });

  it('is noticed by a live process at its next renewal', async () => {
    const { time, a, held, ...admin } = await setUp();
    expect((await admin.observe()).renewed).toBe(true);
    await admin.revoke(true);
    await time.runUntil(() => !held?.valid, TTL / 3 + 100);
    expect(a.eventsOf('session-lost')[0]?.reason).toBe('taken');
  });

  it('does nothing if a seemingly dead session is renewed before the user confirms', async () => {
    const { time, held, ...admin } = await setUp();
    await time.advance(6_000);
    expect(await admin.revoke(false)).toEqual({ kind: 'revived' });
    await time.advance(6_000);
    expect(held?.valid).toBe(true);
  });

  it('does nothing if the session has lost its label, was deleted or was recreated', async () => {
    const { world, name, ...admin } = await setUp();
    const metadata = { name, labels: { [ROLE_LABEL]: 'session' } };
    world.store.editByHand(name, { labels: { [ROLE_LABEL]: null } });
    expect(await admin.revoke(true)).toEqual({ kind: 'gone' });
    expect(peek(world, name).spec?.holderIdentity).toBe('a');
    world.store.removeByHand(name);
    expect(await admin.revoke(true)).toEqual({ kind: 'gone' });
    world.store.create({ metadata, spec: { holderIdentity: 'somebody' } });
    expect(await admin.revoke(true)).toEqual({ kind: 'gone' });
    expect(peek(world, name).spec?.holderIdentity).toBe('somebody');
  });

  it('reports success if the revocation was stored but the response was lost', async () => {
    const { world, ...admin } = await setUp();
    world.injectOnce(on('op', 'replace'), { kind: 'lose-answer', after: 50 });
    expect(await admin.revoke(true)).toMatchObject({ kind: 'revoked' });
  });
});
