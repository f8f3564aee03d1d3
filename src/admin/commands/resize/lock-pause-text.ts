import { cmd } from '../../../cli-runtime/output/command-line.ts';
import { isQuotable } from '../../../cli-runtime/output/escape.ts';
import { counted } from '../../../util/text.ts';
import type { SemaphoreSnapshot } from '../../../primitives/lock/resize.ts';
import type { LockRecord } from '../../../protocol/record.ts';
import type { RepairRun } from '../../repair/repair-run.ts';

/** Shows a lock that is about to be paused or resumed. It need not be a semaphore, so permits are left out. */
export function showLock(run: RepairRun, { name, record }: SemaphoreSnapshot, queue: string): void {
  run.line(`Lock ${name.original} in namespace ${run.namespace}`);
  const held = record
    ? holdersText(record)
    : 'no: it has no Lease. If you expected a holder, check the name and -n';
  run.facts([
    ['held', held],
    ['queue', queue],
  ]);
}

/** Such as `by 2 holders`. */
export function holdersText({ holders }: LockRecord): string {
  return `by ${holders.length === 0 ? 'nobody' : counted(holders.length, 'holder')}`;
}

export const PAUSE_SCOPE =
  'The pause blocks all programs and Pods, whatever limit they state. A holder can still pass the lock on within its own process, for about 0.2 s.';

export function resumeCommand({ name }: SemaphoreSnapshot, namespace: string): string {
  // A paused lock has a Lease, whose name also works in a shell that cannot quote unprintable characters.
  const target = isQuotable(name.original) ? name.original : name.lease;
  return cmd`leasehold resume ${target} -n ${namespace}`;
}
