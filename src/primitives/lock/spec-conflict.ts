import { holderName } from '../../diagnosis/holder/name.ts';
import type { Entry } from '../../protocol/entry.ts';
import { explainedError } from '../../util/explanation.ts';
import { contradicts, limitFor, limitOf } from '../../protocol/mode.ts';
import { isLockPaused } from '../../protocol/permits.ts';
import { parseRecord, type LockRecord } from '../../protocol/record.ts';
import type { LockTarget } from './context.ts';

/** Whether an entry conflicts with the caller's settings. Ignores entries that are known to be dead. */
export function hasConflictingSpec({ spec, context }: LockTarget, record: LockRecord): boolean {
  return conflictingEntries(record, spec, context.deaths.isDead).length > 0;
}

/**
 * Throws `PERMITS_DISAGREE` if a live process uses this Lease as another kind of lock, or if a command would lower
 * its limit. Ignores the entries of dead processes, such as those from before a rolling update, because they will expire.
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
        ? 'use the same number of permits as its holders'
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
  const otherKinds = all.filter((entry) => contradicts(spec, entry));
  return [...otherKinds, ...throttledHolders(record, spec)].filter((entry) => !isDead(entry));
}

/** The holders whose limit is above the number of a caller that must not lower it, the highest first. */
function throttledHolders(record: LockRecord, { of, mustKeepLimit }: LockTarget['spec']): Entry[] {
  if (!mustKeepLimit || of === undefined) return [];
  const resized = resizeOf(record);
  // A resize that lowers the caller's number is deliberate.
  const own = Math.max(of, limitFor(of, resized));
  return record.holders
    .filter((holder) => own < limitOf(holder, resized))
    .sort((a, b) => limitOf(b, resized) - limitOf(a, resized));
}

/** Ignores a pause, because the numbers matter again after it. */
function resizeOf({ resized }: LockRecord): LockRecord['resized'] {
  return isLockPaused(resized) ? undefined : resized;
}

function describeSpec(
  { mode, of }: { readonly mode: string; readonly of?: number | undefined },
  record: LockRecord,
): string {
  if (mode !== 'permit') return 'a lock';
  const limit = limitFor(of, resizeOf(record));
  const note = limit === of ? '' : ` (resized to ${limit})`;
  return `a semaphore of ${String(of)} permits${note}`;
}
