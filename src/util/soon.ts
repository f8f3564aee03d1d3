import { setImmediate } from 'node:timers';

/**
 * Captures Node's real scheduling functions at load time, because tests may later replace the globals with fake timers.
 */
const nextTick = process.nextTick.bind(process);
const immediate = setImmediate;
const resolved = Promise.resolve();

/** Calls `task` after the event loop has read all sockets that have data. */
export function afterReads(task: () => void): void {
  immediate(task);
}

/** Calls `task` with `process.nextTick`: after the current code, and before any further I/O. */
export function onNextTick(task: () => void): void {
  nextTick(task);
}

/** Calls `task` in a microtask. Avoids `queueMicrotask`, which test frameworks may replace. */
export function soon(task: () => void): void {
  void resolved.then(task);
}
