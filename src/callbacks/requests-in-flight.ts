import { linked } from '../util/abort.ts';
import { pause } from '../util/clock.ts';
import type { Deps } from '../util/deps.ts';

/**
 * Waits for the rest of a crash delay after a callback that has rejected on leasehold's abort. An abort discards the
 * responses to the callback's requests, but the receiver may still carry them out, as after a crash.
 */
export async function outlastRequests(
  deps: Deps,
  delayMs: number,
  signal?: AbortSignal,
): Promise<void> {
  if (delayMs <= 0) return;
  const timeStopped = new AbortController();
  // A test that awaits `close()` without advancing its virtual time must not hang.
  void deps.clock.untilStopped?.().then(() => timeStopped.abort());
  const end = linked([timeStopped.signal, signal]);
  await pause(deps.clock, delayMs, end.signal).finally(end.unlink);
}
