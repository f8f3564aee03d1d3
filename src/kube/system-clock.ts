import { AsyncResource } from 'node:async_hooks';
import { uptime } from 'node:os';
import type { Clock } from '../util/clock.ts';
import { MAX_TIMER_MS } from '../util/duration.ts';
import { outsideOfWork } from '../util/task-tracker.ts';

/**
 * The wall clock may drift from the monotonic clock. A larger difference means that it was set, or
 * that the machine was suspended.
 */
const SKEW_MS = 500;

/**
 * The real clock. Linux stops its monotonic clock while the machine is suspended, but not its uptime, so `now` adds the
 * difference between the two. The uptime is read only after the wall clock has jumped, as it does after a suspend.
 * Setting the wall clock does not affect `now`.
 */
export function systemClock(): Clock {
  let suspended = 0;
  let skew = Date.now() - performance.now();
  let uptimeSkew = uptime() * 1_000 - performance.now();
  const here = outsideOfWork(() => new AsyncResource('leasehold'));
  const background = <T>(task: () => T): T => here.runInAsyncScope(task);
  return {
    background,
    now() {
      const monotonic = performance.now();
      const seen = Date.now() - monotonic;
      if (Math.abs(seen - skew) > SKEW_MS) {
        skew = seen;
        const gained = uptime() * 1_000 - monotonic - uptimeSkew;
        if (gained > SKEW_MS) {
          suspended += gained;
          uptimeSkew += gained;
        }
      }
      return monotonic + suspended;
    },
    // The fraction of the monotonic clock distinguishes times within a millisecond.
    wall: () => Date.now() + (performance.now() % 1),
    schedule(delay, task) {
      const due = performance.now() + delay;
      let timer: NodeJS.Timeout;
      const wait = (left: number): void => {
        // Node treats a longer delay as one millisecond, and warns if it is negative.
        timer = setTimeout(fire, Math.min(MAX_TIMER_MS, Math.max(0, left)));
      };
      const fire = (): void => {
        // Node may fire a timer a millisecond early. Callers that compare the time would then miss their deadline
        // check.
        const left = due - performance.now();
        if (left > 0) wait(left);
        else task();
      };
      background(() => wait(delay));
      return () => clearTimeout(timer);
    },
  };
}
