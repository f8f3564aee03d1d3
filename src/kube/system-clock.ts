import { AsyncResource } from 'node:async_hooks';
import { uptime } from 'node:os';
import type { Clock } from '../util/clock.ts';
import { MAX_TIMER_MS } from '../util/duration.ts';
import { outsideOfWork } from '../callbacks/task-tracker.ts';

/**
 * Tolerance for drift between the wall clock and the monotonic clock. A larger jump means that the wall clock was set,
 * or that the machine was suspended.
 */
const SKEW_MS = 500;

/**
 * Returns the real clock. `now()` is monotonic, and includes the time during which the machine was suspended. On Linux,
 * the uptime includes that time but the monotonic clock does not, so `now()` adds the difference. A suspend makes the
 * wall clock jump, so `now()` reads the uptime only after such a jump. Setting the wall clock does not change `now()`.
 */
export function systemClock(): Clock {
  let suspended = 0;
  let skew = Date.now() - performance.now();
  let uptimeSkew = uptime() * 1_000 - performance.now();
  const here = outsideOfWork(() => new AsyncResource('leasehold'));
  const background = <T>(task: () => T): T => here.runInAsyncScope(task);
  const schedule: Clock['schedule'] = (delay, task, options) => {
    const due = performance.now() + delay;
    let timer: NodeJS.Timeout;
    const wait = (left: number): void => {
      // Clamp the delay: Node replaces a delay above `MAX_TIMER_MS` with 1 ms, and warns about a negative one.
      timer = setTimeout(fire, Math.min(MAX_TIMER_MS, Math.max(0, left)));
      if (options?.unref) timer.unref();
    };
    const fire = (): void => {
      // Node may fire a timer a millisecond early, so wait for the remainder. Otherwise a task could run before the
      // deadline for which it was scheduled.
      const left = due - performance.now();
      if (left > 0) wait(left);
      else task();
    };
    background(() => wait(delay));
    return () => clearTimeout(timer);
  };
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
    // Add the fractional part of the monotonic clock, so that timestamps within the same millisecond differ.
    wall: () => Date.now() + (performance.now() % 1),
    schedule,
  };
}
