import { describe, expect, test } from 'vitest';
import type { Lease } from '../../../src/protocol/lease.ts';
import { until } from '../../../harness/cluster/helpers.ts';
import { attack, now } from './attacks.ts';
import { guarded, thief, victim } from './pods.ts';
import { create, entry, granted, isDone, lock, session } from './leases.ts';

/** Defines tests for the conditions under which one pod may remove another pod as the holder of a lock. */
export function endedHolders(): void {
  describe('removing another pod as the holder of a lock', () => {
    /**
     * Creates a lock whose holder has a live session, and waits until the guard starts to check that session. For the
     * first 5 s, the guard rejects every removal by another pod, without checking the session.
     */
    async function aged(): Promise<{ readonly session: Lease; readonly locked: Lease }> {
      const lives = await session(victim);
      const text = entry(victim, 'a').replace('uid=a', `uid=${lives.metadata.uid ?? ''}`);
      const locked = await create(victim, lock({ 'holder.leasehold.dev/a-1': text }));
      const join = { metadata: { annotations: { 'queue.leasehold.dev/c-1': entry(thief, 'c') } } };
      const joined = await attack(thief, locked, join, 'merge patch');
      await until(
        () => attack(thief, joined.body, settle(joined.body)),
        ({ body }) => body.message?.includes('has not ended') ?? false,
      );
      return { session: lives, locked: joined.body };
    }

    function settle(locked: Lease) {
      const annotations = {
        'holder.leasehold.dev/a-1': null,
        'queue.leasehold.dev/c-1': null,
        'holder.leasehold.dev/c-1': granted(locked, entry(thief, 'c')),
      };
      return { metadata: { annotations }, spec: { renewTime: now(), holderIdentity: 'c' } };
    }

    test("is rejected while the holder's session is alive, and allowed after the session has ended", async () => {
      const { session: lives, locked } = await aged();
      const marked = {
        ...settle(locked),
        metadata: { ...settle(locked).metadata, labels: { 'leasehold.dev/settles': 'nobody' } },
      };
      const refused = await attack(thief, locked, marked);
      expect(refused.body.message).toContain('has not ended');
      expect(await guarded.read(locked.metadata.name)).toEqual(locked);
      await attack(victim, lives, { spec: { holderIdentity: '' } }, 'merge patch');
      const settled = await until(() => attack(thief, locked, settle(locked)), isDone);
      expect(settled.body.spec?.holderIdentity).toBe('c');
    });

    test.for(['settle', 'steal'])(
      'is allowed with the RBAC verb `%s`, although the session is alive',
      async (verb) => {
        const rescuer = await guarded.pod(`may-${verb}`, `may-${verb}`);
        await guarded.allow(`may-${verb}`, verb);
        const { locked } = await aged();
        expect((await attack(rescuer, locked, settle(locked))).status).toBe(200);
      },
    );

    test('is allowed if the holder has listed its attempt in the `leasehold.dev/void` annotation of its session', async () => {
      const { session: lives, locked } = await aged();
      const annotations = { 'leasehold.dev/void': 'a-7 a-1' };
      const disowned = { metadata: { annotations }, spec: { renewTime: now() } };
      expect((await attack(victim, lives, disowned, 'merge patch')).status).toBe(200);
      const settled = await until(() => attack(thief, locked, settle(locked)), isDone);
      expect(settled.body.spec?.holderIdentity).toBe('c');
    });
  });

  test('a holder cannot remove a waiter whose session is alive', async () => {
    const { uid = '' } = (await session(victim)).metadata;
    const locked = await guarded.force(
      lock({
        'holder.leasehold.dev/c-1': entry(thief, 'c'),
        'queue.leasehold.dev/a-1': entry(victim, 'a', { uid }),
      }),
    );
    const removal = { metadata: { annotations: { 'queue.leasehold.dev/a-1': null } } };
    // The API server's cache of sessions may lag.
    const rejected = await until(
      () => thief.merge(`${locked.metadata.name}?dryRun=All`, removal),
      (response) => !isDone(response),
    );
    expect(rejected.body.message).toContain('has not ended');
  });
}
