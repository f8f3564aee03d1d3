import type { Entry } from '../../protocol/entry.ts';
import { LeaseholdError } from '../../util/errors.ts';
import { contradicts } from '../../protocol/mode.ts';
import { parseRecord, type LockRecord } from '../../protocol/record.ts';
import type { LockTarget } from './context.ts';
import { podName } from './held-by.ts';

/**
 * Whether any holder or waiter uses this Lease with different settings, such as another number of permits. Ignores
 * entries that are known to be dead.
 */
export function hasConflictingSpec({ spec, context }: LockTarget, record: LockRecord): boolean {
  return conflictingEntries(record, spec, context.deaths.isDead).length > 0;
}

/**
 * Throws `PERMITS_DISAGREE` if a live process uses this Lease with another number of permits, or as another kind of
 * lock. Ignores the entries of dead processes, such as those from before a rolling update, because they will expire.
 * Reads the Lease again before throwing, in case the entry was removed meanwhile.
 */
export async function checkNoConflictingSpec(
  { spec, context, name, view }: LockTarget,
  record: LockRecord,
  signal?: AbortSignal,
): Promise<void> {
  for (const entry of conflictingEntries(record, spec, context.deaths.isDead)) {
    if (!(await context.deaths.seemsAlive(entry, signal))) continue;
    const read = await view.read({ signal });
    if (read.kind !== 'done' || !isIn(parseRecord(read.body), entry)) continue;
    // A lock that became a single permit would run beside the other holders.
    const remedy =
      spec.mode === entry.mode
        ? 'use the same number of permits in all programs (leasehold resize changes it for all)'
        : 'use the semaphore in all programs, all of its permits for work that must run alone';
    throw new LeaseholdError(
      'PERMITS_DISAGREE',
      `the name ${name.original} refers to ${describeSpec(spec)} here, but to ${describeSpec(entry)} in ${podName(entry) ?? `session ${entry.session}`}: ${remedy}, and different names for different locks`,
    );
  }
}

function isIn({ holders, queue }: LockRecord, { id }: Entry): boolean {
  return [...holders, ...queue].some((entry) => entry.id === id);
}

function conflictingEntries(
  record: LockRecord,
  spec: LockTarget['spec'],
  isDead: (entry: Entry) => boolean,
): Entry[] {
  const all = [...record.holders, ...record.queue];
  return all.filter((entry) => contradicts(spec, entry) && !isDead(entry));
}

function describeSpec({
  mode,
  of,
}: {
  readonly mode: string;
  readonly of?: number | undefined;
}): string {
  return mode === 'permit' ? `a semaphore of ${String(of)} permits` : 'a lock';
}
