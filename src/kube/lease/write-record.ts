import type { Clock } from '../../util/clock.ts';
import type { Outcome } from '../outcome.ts';
import { guardRequiresEmpty } from '../principal.ts';
import { microTime, type Lease } from '../../protocol/lease.ts';
import type { LockRecord } from '../../protocol/record.ts';
import { emptiedLease, settledLease, type RecordChange } from '../../protocol/settle.ts';
import type { LeaseApi, RequestLimits } from './lease-api.ts';

interface Written {
  readonly outcome: Outcome<unknown>;
  /**
   * The Lease from the response to a successful PUT. Undefined if the PUT failed or no PUT was sent. Deleting a lock
   * normally sends no PUT. But the guard (the admission policy) may require a PUT that removes the holders before the
   * DELETE.
   */
  readonly lease: Lease | undefined;
}

/** Applies the result of `settle()` to the Lease of a lock by compare-and-swap: updates the Lease, or deletes it. */
export async function writeRecord(
  {
    api,
    clock,
    limits,
  }: { readonly api: LeaseApi; readonly clock: Clock; readonly limits?: RequestLimits },
  record: LockRecord,
  change: RecordChange,
  fieldManager?: string,
): Promise<Written> {
  if (change.action === 'delete') {
    const outcome = await api.remove(record.lease, limits);
    const mustEmpty = outcome.kind === 'refused' && guardRequiresEmpty(outcome.message);
    if (!mustEmpty) return { outcome, lease: undefined };
  }
  const now = microTime(clock.wall());
  const next =
    change.action === 'delete' ? emptiedLease(record, now) : settledLease(record, change, now);
  const outcome = await api.replace(
    next,
    fieldManager === undefined ? limits : { ...limits, fieldManager },
  );
  if (outcome.kind !== 'done') return { outcome, lease: undefined };
  const lease = outcome.body;
  return { outcome: change.action === 'delete' ? await api.remove(lease, limits) : outcome, lease };
}
