import { setTimeout as sleep } from 'node:timers/promises';
import { monotonic, type Sharing } from './history.ts';
import { clock, outcomeOf, record, sendToParent } from './self.ts';

const SAMPLE_MS = 200;
/**
 * A worker notifies the test process of holds that last at least this long, so that the test can inject a fault into a
 * current holder.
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

/** The properties that held locks, permits and leadership terms have in common, and that the history records. */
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

/** Resolves with the hold. If the call ends without one, records the outcome and resolves with undefined. */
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
 * Releases a hold. The end of the hold is recorded first, because another process may get the lock as soon as the
 * release is sent.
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
 * Keeps a hold for `duration` milliseconds, and periodically records its validity.
 *
 * @param isOver - returns true to end the hold early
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
    // Extend the recorded hold only if it is still valid. After this process was frozen, a hold may have expired
    // although its signal has not aborted yet.
    if (until !== undefined) record({ type: 'still', call: call.call, until });
  }
}

/**
 * Returns the time until which no other process may hold the lock.
 *
 * The clock is read before `validFor`, and the history line gets its timestamp afterwards. If the process is paused
 * between these steps, the recorded hold can therefore only be shorter than the real one.
 *
 * @returns undefined if the hold is not valid
 */
function validUntil(claim: Claim): number | undefined {
  const before = monotonic();
  return claim.valid ? before + clock.trueLength(claim.validFor) : undefined;
}
