import { withField } from '../entry.ts';
import { annotated, type Lease } from '../lease.ts';
import { HOLDER_PREFIX, QUEUE_PREFIX, type LockRecord } from '../record.ts';
import { podOfEntry, statedPermits } from './entry.ts';

/**
 * Lets Pods with different numbers of permits share a lock, as they must while a manifest changes. Entries hold together
 * only if their `of` is equal. So this sets each `of` to the lowest number, and keeps the Pod's own in `permits`.
 *
 * @returns undefined if nothing changes, or if a process uses the lock: its number cannot be changed
 */
export function alignedLease({ lease, holders, queue }: LockRecord): Lease | undefined {
  const entries = [...holders, ...queue].filter(({ mode }) => mode === 'permit');
  if (!entries.every(podOfEntry)) return undefined;
  const lowest = Math.min(...entries.map(statedPermits));
  const changes = entries
    .filter((entry) => entry.of !== lowest)
    .map((entry) => {
      const key = (holders.includes(entry) ? HOLDER_PREFIX : QUEUE_PREFIX) + entry.id;
      const text = withField(entry.text, 'permits', String(statedPermits(entry)));
      return [key, withField(text, 'of', String(lowest))] as const;
    });
  return changes.length === 0 ? undefined : annotated(lease, Object.fromEntries(changes));
}
