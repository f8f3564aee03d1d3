/**
 * Yield to the event loop this often, so that unhandled rejections are reported and messages from other threads arrive.
 */
const TICKS_PER_TURN = 1_000;

/**
 * Returns a function that waits until all pending microtasks have run, at a fifth of the cost of `setImmediate`. A
 * `nextTick` callback that is queued from a microtask runs only when no microtask is left.
 */
export function byTicks(): () => Promise<void> {
  let ticks = 0;
  return () =>
    new Promise((resolve) => {
      ticks += 1;
      if (ticks % TICKS_PER_TURN === 0) setImmediate(resolve);
      else queueMicrotask(() => process.nextTick(resolve));
    });
}
