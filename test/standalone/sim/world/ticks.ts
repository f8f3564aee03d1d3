/**
 * One in this many waits yields to the event loop. That lets Node report unhandled rejections and deliver messages from
 * other threads.
 */
const TICKS_PER_TURN = 1_000;

/**
 * Returns a function that waits until all pending microtasks have run. It calls `process.nextTick` from a microtask,
 * because Node runs that callback only when no microtask is left. This is five times faster than `setImmediate`.
 */
export function microtaskDrainer(): () => Promise<void> {
  let ticks = 0;
  return () =>
    new Promise((resolve) => {
      ticks += 1;
      if (ticks % TICKS_PER_TURN === 0) setImmediate(resolve);
      else queueMicrotask(() => process.nextTick(resolve));
    });
}
