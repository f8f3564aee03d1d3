import { AsyncLocalStorage } from 'node:async_hooks';
import type { CallbackScope } from './callback-scope.ts';
import type { TrackedCall } from './task-tracker.ts';

/**
 * What encloses the calling code, each with the outermost first. The lists are independent, because code can leave one
 * and stay in the others. They may contain entries that have ended, because a timer inherits its async context.
 */
export interface Enclosing {
  /** The calls for which `close()` waits. */
  readonly calls: readonly TrackedCall[];
  /** The scopes of all primitives form one tree. This is the path to the current callback. */
  readonly scopes: readonly CallbackScope[];
  /** The locks and permits of `run()` callbacks. Only `primitives/hold/run-inside.ts` knows their type. */
  readonly holds: readonly unknown[];
}

const NOTHING: Enclosing = { calls: [], scopes: [], holds: [] };

/** One store for all lists, because Node copies all stores of the async context to enter one, and again to leave it. */
const storage = new AsyncLocalStorage<Enclosing>();

export function enclosing(): Enclosing {
  return storage.getStore() ?? NOTHING;
}

/** Runs `task` in an async context in which these lists replace the current ones. */
export function runEnclosedBy<T>(lists: Partial<Enclosing>, task: () => T): T {
  const current = enclosing();
  const { calls = current.calls, scopes = current.scopes, holds = current.holds } = lists;
  return storage.run({ calls, scopes, holds }, task);
}
