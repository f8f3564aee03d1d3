/**
 * The microtask drainer yields to the event loop once per this many calls. Node can then report unhandled rejections
 * and deliver messages from other threads.
 */
const TICKS_PER_TURN = 1_000;

/**
 * Returns a function that waits until all pending microtasks have run. The function calls `process.nextTick` from a
 * microtask, and Node runs such a callback only when the microtask queue is empty. This is five times faster than
 * `setImmediate`.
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
