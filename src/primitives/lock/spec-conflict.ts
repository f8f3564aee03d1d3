import { holderName } from '../../diagnosis/holder/name.ts';
import type { Entry } from '../../protocol/entry.ts';
import { explainedError } from '../../util/explanation.ts';
import { contradicts, limitOf } from '../../protocol/mode.ts';
import { parseRecord, type LockRecord } from '../../protocol/record.ts';
import type { LockTarget } from './context.ts';

/**
 * Whether any holder or waiter uses this Lease with different settings, such as another number of permits. Ignores
 * entries that are known to be dead.
 */
export function hasConflictingSpec({ spec, context }: LockTarget, record: LockRecord): boolean {
  return conflictingEntries(record, spec, context.deaths.isDead).length > 0;
}

/**
 * Throws `PERMITS_DISAGREE` if a live process uses this Lease with another limit of permits, or as another kind of
 * lock. Ignores the entries of dead processes, such as those from before a rolling update, because they will expire.
 * Reads the Lease again before throwing, in case the entry was removed or the semaphore was resized meanwhile.
 */
export async function checkNoConflictingSpec(
  { spec, context, name, view }: LockTarget,
  record: LockRecord,
  signal?: AbortSignal,
): Promise<void> {
  for (const entry of conflictingEntries(record, spec, context.deaths.isDead)) {
    if (!(await context.deaths.seemsAlive(entry, signal))) continue;
    const read = await view.read({ signal });
    if (read.kind !== 'done') continue;
    const current = parseRecord(read.body);
    const conflicts = conflictingEntries(current, spec, context.deaths.isDead);
    if (!conflicts.some(({ id }) => id === entry.id)) continue;
    // A lock that became a single permit would run beside the other holders.
    const remedy =
      spec.mode === entry.mode
        ? 'use the same number of permits in all programs (for a rollout, first run leasehold resize with --permits NEW --stated OLD)'
        : 'use the semaphore in all programs, all of its permits for work that must run alone';
    const holder = context.deaths.holderOf(entry);
    const explanation = {
      cause: `the name ${name.original} refers to ${describeSpec(spec, current)} here, but to ${describeSpec(entry, current)} in ${holder.kind === 'process' ? 'session ' : ''}${holderName(holder, 'message')}`,
      remedy: `${remedy}, and different names for different locks`,
      statedPermits: entry.of,
    };
    throw explainedError('PERMITS_DISAGREE', explanation, ': ');
  }
}

function conflictingEntries(
  record: LockRecord,
  spec: LockTarget['spec'],
  isDead: (entry: Entry) => boolean,
): Entry[] {
  const all = [...record.holders, ...record.queue];
  return all.filter((entry) => contradicts(spec, entry, record.resized) && !isDead(entry));
}

function describeSpec(
  { mode, of }: { readonly mode: string; readonly of?: number | undefined },
  { resized }: LockRecord,
): string {
  if (mode !== 'permit') return 'a lock';
  const limit = limitOf({ of }, resized);
  const note = limit === of ? '' : ` (resized to ${String(limit)})`;
  return `a semaphore of ${String(of)} permits${note}`;
}
