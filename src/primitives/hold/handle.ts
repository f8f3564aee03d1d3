import { HoldAll, type HeldAll } from './held-all.ts';
import type { Held } from './held.ts';
import { Hold } from './hold.ts';
import { NestedHold } from './nested-hold.ts';

/** What is behind the public `Held`. Internal code passes this type, so that the compiler knows both cases. */
export type Handle = Hold | NestedHold;

/** Narrows an object that has passed through the application. A copy such as `{ ...held }`, or a mock, is no handle. */
export function isHandle(held: object): held is Handle {
  return held instanceof Hold || held instanceof NestedHold;
}

/** Like {@link isHandle}, also for the result of `lockAll()`. Returns none for a copy or a mock. */
export function handlesOf(held: Held | HeldAll): readonly Handle[] {
  if (held instanceof HoldAll) return held.holds;
  return isHandle(held) ? [held] : [];
}

/** Returns the hold that a handle is, or that it shares. */
export function holdOf(handle: Handle): Hold {
  return handle instanceof NestedHold ? handle.hold : handle;
}
