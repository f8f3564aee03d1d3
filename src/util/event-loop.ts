import type { Clock } from './clock.ts';

const iterationStarts = new WeakMap<Clock, number>();

/**
 * When this function was first called in the current iteration of the event loop. No timer and no I/O has run since then,
 * however many promises have resolved.
 */
export function iterationStart(clock: Clock): number {
  const known = iterationStarts.get(clock);
  if (known !== undefined) return known;
  const now = clock.now();
  iterationStarts.set(clock, now);
  clock.schedule(0, () => iterationStarts.delete(clock));
  return now;
}
