import { setTimeout as sleep } from 'node:timers/promises';
import { monotonic, type Sharing } from './history.ts';
import { clock, outcomeOf, record, sendToParent } from './self.ts';

const SAMPLE_MS = 200;
/**
 * A worker notifies the test process when it will hold a lock for at least this long. The test can then inject a fault
 * into the worker while the lock is still held.
 */
export const LONG_HOLD_MS = 300;

/** The requested lock, and how the call waits for it. */
interface LockRequest {
  readonly lock: string;
  readonly how: string;
  /** How the hold is shared with others. Undefined for an exclusive hold. */
  readonly beside?: Sharing | undefined;
}

/** A lock request with its sequence number within this process. */
export interface LockCall extends LockRequest {
  readonly call: number;
}

/**
 * The common properties of a held lock, a semaphore permit and a leader's term. The history records these properties.
 */
interface Claim {
  readonly valid: boolean;
  readonly validFor: number;
  readonly fence: bigint;
  readonly signal: AbortSignal;
}

let calls = 0;

export function beginCall(request: LockRequest): LockCall {
  calls += 1;
  const call = { ...request, call: calls };
  record({ type: 'wait', ...call });
  return call;
}

/**
 * Waits for an acquire call and returns its result. If the call does not get the lock, records the outcome and returns
 * undefined.
 */
export async function granted<T>(
  { call }: LockCall,
  granting: Promise<T | undefined>,
): Promise<T | undefined> {
  const { result, outcome, ...detail } = await outcomeOf(granting);
  if (result) return result;
  record({ type: 'unheld', call, outcome: outcome === 'DONE' ? 'TAKEN' : outcome, ...detail });
  return undefined;
}

/**
 * Releases a lock. The history line is written first, because another process may get the lock as soon as the request
 * is sent.
 */
export async function release(
  { call }: LockCall,
  releasing: () => Promise<unknown>,
): Promise<void> {
  record({ type: 'release', call });
  await releasing();
  record({ type: 'released', call });
}

/**
 * Holds a lock for `duration` milliseconds, and periodically records until when the lock is valid.
 *
 * @param isOver - returns true to stop holding the lock early
 */
export async function keep(
  call: LockCall,
  claim: Claim,
  duration: number,
  isOver: () => boolean = () => false,
): Promise<void> {
  const { lock, beside } = call;
  const now = monotonic();
  const until = validUntil(claim) ?? now;
  record({ type: 'held', call: call.call, lock, fence: String(claim.fence), beside, until });
  if (until > now) sendToParent({ type: 'granted', lock, at: now });
  if (duration === 0) return;
  if (duration >= LONG_HOLD_MS) sendToParent({ type: 'holds' });
  await sampleValidity(call, claim, duration, isOver);
  if (duration >= LONG_HOLD_MS) sendToParent({ type: 'free' });
}

async function sampleValidity(
  call: LockCall,
  claim: Claim,
  duration: number,
  isOver: () => boolean,
): Promise<void> {
  const lost = new AbortController();
  claim.signal.addEventListener('abort', () => {
    record({ type: 'lost', call: call.call, reason: (claim.signal.reason as Error).message });
    lost.abort();
  });
  const isLost = (): boolean => claim.signal.aborted;
  const end = monotonic() + duration;
  while (monotonic() < end && !isLost() && !isOver()) {
    const left = Math.min(SAMPLE_MS, end - monotonic());
    await sleep(Math.max(1, left), undefined, { signal: lost.signal }).catch(() => undefined);
    const until = validUntil(claim);
    // Record a new expiry time only if the lock is still valid. If this process was suspended, the lock may have
    // expired although its signal has not aborted yet.
    if (until !== undefined) record({ type: 'still', call: call.call, until });
  }
}

/**
 * Returns the time until which no other process may hold the lock.
 *
 * The order of the steps matters: first read the clock, then read `validFor`, then timestamp the history line. A pause
 * between these steps can only shorten the recorded interval, and never causes a false violation.
 *
 * @returns undefined if the lock is no longer valid
 */
function validUntil(claim: Claim): number | undefined {
  const before = monotonic();
  return claim.valid ? before + clock.trueLength(claim.validFor) : undefined;
}
