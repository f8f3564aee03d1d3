import { describe, test } from 'vitest';
import { LARGE_VERSION } from '../../../harness/cluster/large-version.ts';
import { other, thief, victim } from './pods.ts';
import {
  attempt,
  createLockWith,
  grantTo,
  accepted,
  patch,
  put,
  queueKey,
} from './lock-entries.ts';
import { expectRejected } from './refused.ts';

/**
 * Defines tests for waiters whose `seen=` field has up to 19 digits. That field contains the resourceVersion that
 * determines a waiter's position in the queue. The tests run both with and without the guard's mutating policy.
 */
export function largeVersions(): void {
  describe('waiters with large resourceVersions', () => {
    test.each([
      ['of 19 digits that differ by one', LARGE_VERSION, LARGE_VERSION + 1n],
      ['of 18 and 19 digits', 10n ** 18n - 1n, 10n ** 18n],
      ['on both sides of the int64 limit', 2n ** 63n - 1n, 10n ** 19n - 1n],
    ])('get the lock in queue order, given resourceVersions %s', async (_, earlier, later) => {
      const [holder, first, second] = await Promise.all([
        attempt(victim, 'shared'),
        attempt(other, 'shared', earlier),
        attempt(thief, 'shared', later),
      ]);
      const locked = await createLockWith([holder], [first, second]);
      await expectRejected(locked, await put(thief, locked, grantTo(locked, second)), 'order');
      const granted = accepted(await put(other, locked, grantTo(locked, first)));
      accepted(await put(thief, granted, grantTo(granted, second)));
    });

    test('cannot join the queue with a 20-digit resourceVersion, which the guard cannot compare', async () => {
      const waiter = await attempt(thief, 'shared', 10n ** 19n);
      const locked = await createLockWith([await attempt(victim, 'exclusive')]);
      const joined = await patch(thief, locked, { [queueKey(waiter)]: waiter.text });
      await expectRejected(locked, joined, 'entry');
    });

    test.each([-1n, 1n])(
      'are not granted the lock with a fencing token that is off by %i',
      async (offset) => {
        const waiter = await attempt(thief, 'shared', LARGE_VERSION);
        const locked = await createLockWith([await attempt(victim, 'shared')], [waiter]);
        const resourceVersion = String(BigInt(locked.metadata.resourceVersion ?? 0) + offset);
        const grant = grantTo(
          { ...locked, metadata: { ...locked.metadata, resourceVersion } },
          waiter,
        );
        await expectRejected(locked, await put(thief, locked, grant), 'fence');
      },
    );
  });
}
