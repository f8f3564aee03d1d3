import { positiveInteger, withField, type Entry } from '../entry.ts';
import { parsePairs } from '../../util/pairs.ts';
import { annotated, type Lease } from '../lease.ts';
import { limitOf } from '../mode.ts';
import { HOLDER_PREFIX, QUEUE_PREFIX, type LockRecord } from '../record.ts';
import { podOfEntry } from './entry.ts';

/**
 * Lets Pods with different numbers of permits share a lock, as they must while a manifest changes. Entries hold together
 * only if their `of` is equal. So this sets each `of` to the strictest number, and keeps the Pod's own in `permits`.
 *
 * @returns undefined if nothing changes, or if a process uses the lock: its number cannot be changed
 */
export function alignedLease({ lease, holders, queue, resized }: LockRecord): Lease | undefined {
  const entries = [...holders, ...queue].filter(({ mode }) => mode === 'permit');
  if (!entries.every(podOfEntry)) return undefined;
  const limit = (of: number): number => limitOf({ of }, resized);
  const [strictest = 1] = entries.map(statedPermits).sort((a, b) => limit(a) - limit(b) || a - b);
  // A pause or resize can make a higher number the strictest. Once it ends, that number would admit too many holders.
  const aligned = (entry: Entry): number => Math.min(strictest, statedPermits(entry));
  const changes = entries
    .filter((entry) => entry.of !== aligned(entry))
    .map((entry) => {
      const key = (holders.includes(entry) ? HOLDER_PREFIX : QUEUE_PREFIX) + entry.id;
      const text = withField(entry.text, 'permits', String(statedPermits(entry)));
      return [key, withField(text, 'of', String(aligned(entry)))] as const;
    });
  return changes.length === 0 ? undefined : annotated(lease, Object.fromEntries(changes));
}

function statedPermits({ text, of = 1 }: Entry): number {
  return positiveInteger(parsePairs(text)?.get('permits')) ?? of;
}
