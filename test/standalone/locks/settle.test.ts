import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Entry } from '../../../src/protocol/entry.ts';
import { parseRecord, type LockRecord } from '../../../src/protocol/record.ts';
import { holderIdentityOf, lockSpec, settle, settledLease } from '../../../src/protocol/settle.ts';
import { forAll } from '../fuzz/budget.ts';
import { deadSessions, lockLeases } from '../support/arbitraries.ts';
import { lock } from '../support/leases.ts';

const ids = (entries: readonly Entry[]): string[] => entries.map(({ id }) => id);

/**
 * Applies `settle()` to a lock once. `settle()` removes dead entries and grants the lock to the next waiters. Returns
 * the resulting record, or undefined if the Lease would be deleted.
 */
function settled(
  record: LockRecord,
  isDead: (entry: Entry) => boolean,
  leaving?: string,
): LockRecord | undefined {
  const settlement = settle(record, isDead, leaving);
  if (settlement.action === 'delete') return undefined;
  if (settlement.action === 'none') return record;
  return parseRecord(settledLease(record, settlement, '2026-01-01T00:00:00.000000Z'));
}

/**
 * These tests call `settle()` on a single record. The simulation tests cover processes that update the same lock
 * concurrently.
 */
describe('settle', () => {
  it('empties a record with a finalizer instead of deleting it', { tags: 'long' }, async () => {
    await forAll(100, [lockLeases(3), deadSessions], (lease, isDead) => {
      fc.pre(settle(parseRecord(lease), isDead).action === 'delete');
      const metadata = { ...lease.metadata, finalizers: ['example.com/backup'] };
      const record = settled(parseRecord({ ...lease, metadata }), isDead);
      expect(record).toMatchObject({ holders: [], queue: [] });
    });
  });

  it('never grants or deletes a lock while a live or unreadable holder remains', async () => {
    await forAll(100, [lockLeases(3), deadSessions], (lease, isDead) => {
      const record = parseRecord(lease);
      const settlement = settle(record, isDead);
      const stay = record.holders.filter((holder) => holder.version > 1 || !isDead(holder));
      if (stay.length > 0 || record.unreadableHolders.length > 0) {
        expect(settlement.action).not.toBe('delete');
        if (settlement.action === 'write') expect(settlement.granted).toEqual([]);
      }
    });
  });

  it('never removes a live holder, a live waiter, or an entry with a newer format version', async () => {
    await forAll(100, [lockLeases(3), deadSessions], (lease, isDead) => {
      const record = parseRecord(lease);
      const after = settled(record, isDead);
      const left = new Set(after ? ids([...after.holders, ...after.queue]) : []);
      for (const one of [...record.holders, ...record.queue]) {
        if (one.version > 1 || !isDead(one)) expect(left).toContain(one.id);
      }
      expect(after?.unreadableHolders ?? []).toEqual(record.unreadableHolders);
      const stored = after?.lease.metadata.annotations;
      if (!stored) return;
      expect(stored.note).toBe('of somebody else');
      expect(after.unreadableQueue).toEqual(record.unreadableQueue);
      const newer = [...record.holders, ...record.queue].filter(({ version }) => version > 1);
      for (const { text } of newer) expect(Object.values(stored)).toContain(text);
    });
  });
});

describe('settle, by example', () => {
  const recordOf = (entries: Record<string, string>): LockRecord => {
    const { metadata } = lock('x', entries);
    return parseRecord({ metadata: { ...metadata, resourceVersion: '100' } });
  };
  const a = 'v=1 session=a-0a uid=ua ttl=15 mode=exclusive';
  const b = 'v=1 session=b-0b uid=ub ttl=15 mode=exclusive seen=50';
  const alive = (): boolean => false;

  it('does not change a holder entry that already has a fencing token', () => {
    const record = recordOf({ 'holder/0a-1': `${a} fence=7`, 'queue/0b-1': b });
    const settlement = settle(record, ({ id }) => id === '0b-1');
    expect(settlement).toMatchObject({ annotations: { 'queue.leasehold.dev/0b-1': null } });
    expect(settlement).not.toHaveProperty(['annotations', 'holder.leasehold.dev/0a-1']);
  });

  it("adds the fencing token to the first holder's entry on the first update of the Lease", () => {
    const record = recordOf({ 'holder/0a-1': a, 'queue/0b-1': b });
    const settlement = settle(record, (entry) => entry.id === '0b-1');
    expect(settlement).toMatchObject({
      annotations: { 'holder.leasehold.dev/0a-1': `${a} fence=100` },
    });
  });

  it('removes a waiter entry if a holder entry with the same ID already exists', () => {
    const record = recordOf({ 'holder/0b-1': b, 'queue/0b-1': b });
    expect(settle(record, alive)).toMatchObject({
      annotations: { 'queue.leasehold.dev/0b-1': null },
      granted: [],
    });
    expect(settle(record, alive, '0b-1')).toEqual({ action: 'delete' });
  });

  it('sets holderIdentity to the first holder and the number of other holders', () => {
    const record = recordOf({ 'holder/0a-1': a, 'holder/0b-1': b });
    expect(holderIdentityOf(record.holders)).toBe('a-0a +1');
    expect(holderIdentityOf(record.holders.slice(0, 1))).toBe('a-0a');
    expect(holderIdentityOf([])).toBe('');
    expect(lockSpec('a-0a', 'now')).toMatchObject({ leaseDurationSeconds: 2_147_483_647 });
  });
});
