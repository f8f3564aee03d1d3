import { expect, test } from 'vitest';
import type { Lease } from '../../../src/protocol/lease.ts';
import { WRITE_METHODS, attack, canApply, type Change } from './attacks.ts';
import { guarded, thief } from './pods.ts';
import type { LeaseResponse } from '../../../harness/cluster/guarded.ts';

/** Expects that the guard rejected the request and that the Lease is unchanged. */
export async function expectRejected(
  before: Lease,
  response: LeaseResponse,
  rule = '',
): Promise<void> {
  expect(response.body.message).toContain(`leasehold-guard/${rule}`);
  expect([403, 422]).toContain(response.status);
  expect(await guarded.read(before.metadata.name)).toEqual(before);
}

/**
 * Defines tests in which the guard must reject each of the given changes. Each change is sent with every write method.
 * Further tests check that the guard rejects every kind of deletion.
 */
export function rejectsAll(
  target: () => Promise<Lease>,
  attempts: Readonly<Record<string, (lease: Lease) => Change>>,
  collections: readonly string[] = [],
): void {
  for (const [name, change] of Object.entries(attempts)) {
    test(`rejects: ${name}`, async () => {
      for (const way of WRITE_METHODS) {
        const lease = await target();
        const wanted = change(lease);
        if (way === 'apply' && !canApply(wanted)) continue;
        try {
          await expectRejected(lease, await attack(thief, lease, wanted, way));
        } catch (cause) {
          throw new Error(`the guard did not reject the change by ${way}`, { cause });
        }
      }
    });
  }
  test.each([
    '',
    '?gracePeriodSeconds=0',
    '?propagationPolicy=Orphan',
    '?propagationPolicy=Foreground',
  ])('rejects deletion %s', async (query) => {
    const lease = await target();
    const response = await thief.send('DELETE', lease.metadata.name + query);
    await expectRejected(lease, response, 'delete');
  });

  test('rejects deletion of the collection', async () => {
    const lease = await target();
    for (const query of [`?fieldSelector=metadata.name%3D${lease.metadata.name}`, ...collections]) {
      await expectRejected(lease, await thief.send('DELETE', query), 'delete');
    }
  });
}
