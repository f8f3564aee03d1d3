/** Which sessions a waiter observes, and from when. See docs/protocol/sessions.md#who-observes. */
import type { Entry } from '../../protocol/entry.ts';
import type { LockRecord } from '../../protocol/record.ts';

/** A waiter watches the sessions of the holders, and of this many other waiters. */
export const OBSERVED_WAITERS = 3;
/**
 * The first waiter starts to watch sessions after the holders have been unchanged for this long, or for a tenth of a
 * short TTL. Frequent handovers show that no dead process blocks the lock. Each waiter ahead adds the same delay.
 */
const OBSERVE_AFTER_MS = 1_000;
/** The limit for observing the holders, which the waiters at the front observe anyway. */
const MAX_HOLDER_DELAY_MS = 7_500;
/** The limit for observing other waiters. It exceeds the 2 s in which a filtered watch shows no handover. */
const MAX_WAITER_DELAY_MS = 3_000;

/** How long the holders must be unchanged before the waiter at `index` observes them, and other waiters. */
export function observationDelays(
  { holders, queue }: LockRecord,
  index: number,
): { readonly holdersMs: number; readonly waitersMs: number } {
  const ttl = Math.min(...[...holders, ...queue].map((entry) => entry.ttl)) * 1_000;
  const delay = Math.min(Math.min(OBSERVE_AFTER_MS, ttl / 10) * (1 + index), ttl / 2);
  return {
    holdersMs: Math.min(delay, MAX_HOLDER_DELAY_MS),
    waitersMs: Math.min(delay, MAX_WAITER_DELAY_MS),
  };
}

/** The other waiters, from the one before `index` backwards. The queue counts as a ring, so the last has observers too. */
export function predecessors(queue: readonly Entry[], index: number): Entry[] {
  return [...queue.slice(index + 1), ...queue.slice(0, index)].reverse();
}
