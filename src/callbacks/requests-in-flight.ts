import { pause } from '../util/clock.ts';
import type { Deps } from '../util/deps.ts';

/**
 * Waits for the crash delay after a callback that has rejected on leasehold's abort. An abort discards the responses to
 * the callback's requests, but the receiver may still carry them out, as after a crash.
 *
 * @param delayMs - the default is the crash delay of the session
 */
export async function outlastRequests(deps: Deps, delayMs = deps.crashDelayMs ?? 0): Promise<void> {
  if (delayMs === 0) return;
  const timeStopped = new AbortController();
  // A test that awaits `close()` without advancing its virtual time must not hang.
  void deps.untilTimeStops?.().then(() => timeStopped.abort());
  await pause(deps.clock, delayMs, timeStopped.signal);
}
