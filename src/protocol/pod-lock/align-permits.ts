import { withField, type Entry } from '../entry.ts';
import { annotated, type Lease } from '../lease.ts';
import { hasSameLimit } from '../mode.ts';
import { HOLDER_PREFIX, QUEUE_PREFIX, type LockRecord } from '../record.ts';
import { podOfEntry, statedPermits } from './entry.ts';

/**
 * Lets Pods with different numbers of permits share a lock, as they must while a manifest changes. Entries hold together
 * only if their limit is equal. So this sets each `of` to the lowest number, and keeps the Pod's own in `permits`.
 *
 * The number of a process cannot be changed, so beside a process no Pod's limit changes. A Pod then only drops the old
 * number of a resize, with which it would disagree with the process after the next resize.
 *
 * @returns undefined if nothing changes
 */
export function alignedLease({ lease, holders, queue, resized }: LockRecord): Lease | undefined {
  const entries = [...holders, ...queue].filter(({ mode }) => mode === 'permit');
  const hasOnlyPods = entries.every(podOfEntry);
  const lowest = Math.min(...entries.map(statedPermits));
  const isOutdated = (entry: Entry): boolean =>
    (entry.of ?? lowest) < lowest && hasSameLimit(entry, { of: lowest }, resized);
  const changes = entries
    .filter((entry) => (hasOnlyPods ? entry.of !== lowest : isOutdated(entry)))
    .map((entry) => {
      const key = (holders.includes(entry) ? HOLDER_PREFIX : QUEUE_PREFIX) + entry.id;
      const text = withField(entry.text, 'permits', String(statedPermits(entry)));
      return [key, withField(text, 'of', String(lowest))] as const;
    });
  return changes.length === 0 ? undefined : annotated(lease, Object.fromEntries(changes));
}
