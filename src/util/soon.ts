import { setImmediate } from 'node:timers';

/** Node's own functions, as a test may replace the global ones by fakes. */
const nextTick = process.nextTick.bind(process);
const immediate = setImmediate;

/** Calls `task` when all sockets on which something has arrived have been read. */
export function afterReads(task: () => void): void {
  immediate(task);
}

/** Calls `task` when the current code and all that follows from it at this moment is done. */
export function atLast(task: () => void): void {
  nextTick(task);
}

/** Calls `task` after the current code and its microtasks. Test frameworks may replace `queueMicrotask`. */
export function soon(task: () => void): void {
  void Promise.resolve().then(task);
}
