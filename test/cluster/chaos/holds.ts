import { setTimeout as sleep } from 'node:timers/promises';
import { monotonic, type Company } from './history.ts';
import { clock, outcomeOf, record, tell } from './self.ts';

const SAMPLE_MS = 200;
/** From here on the test is told of a hold, so that a fault can hit it. */
export const LONG_HOLD_MS = 300;

/** What is asked for, and how. */
interface Ask {
  readonly lock: string;
  readonly how: string;
  /** Whom it may be beside. */
  readonly beside?: Company | undefined;
}

/** A call, by its number. */
export interface Call extends Ask {
  readonly call: number;
}

/** What locks, permits and terms have in common for the history. */
interface Claim {
  readonly valid: boolean;
  readonly validFor: number;
  readonly fence: bigint;
  readonly signal: AbortSignal;
}

let calls = 0;

export function beginCall(ask: Ask): Call {
  calls += 1;
  const call = { ...ask, call: calls };
  record({ type: 'wait', ...call });
  return call;
}

/** Resolves when the call has ended: with undefined, if without a hold. */
export async function granted<T>(
  { call }: Call,
  granting: Promise<T | undefined>,
): Promise<T | undefined> {
  const { result, outcome, ...detail } = await outcomeOf(granting);
  if (result) return result;
  record({ type: 'unheld', call, outcome: outcome === 'DONE' ? 'TAKEN' : outcome, ...detail });
  return undefined;
}

/** Gives a hold back. From here on the call claims nothing. */
export async function release({ call }: Call, releasing: () => Promise<unknown>): Promise<void> {
  record({ type: 'release', call });
  await releasing();
  record({ type: 'released', call });
}

/**
 * Writes down the claims of one hold for as long as it lasts.
 *
 * @param isOver - whether it may end earlier
 */
export async function keep(
  call: Call,
  claim: Claim,
  duration: number,
  isOver: () => boolean = () => false,
): Promise<void> {
  const { lock, beside } = call;
  const now = monotonic();
  const until = validUntil(claim) ?? now;
  record({ type: 'held', call: call.call, lock, fence: String(claim.fence), beside, until });
  if (duration === 0) return;
  if (duration >= LONG_HOLD_MS) tell({ type: 'holds' });
  await look(call, claim, duration, isOver);
  if (duration >= LONG_HOLD_MS) tell({ type: 'free' });
}

async function look(
  call: Call,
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
    // A hold may have run out long before its signal says so, if this process was frozen.
    if (until !== undefined) record({ type: 'still', call: call.call, until });
  }
}

/**
 * Valid now means: nobody else holds it until then. That is no later than what the library said, and what is recorded
 * afterwards no earlier, so that a pause in between claims less, never more.
 *
 * @returns undefined if it is not valid
 */
function validUntil(claim: Claim): number | undefined {
  const before = monotonic();
  return claim.valid ? before + clock.trueLength(claim.validFor) : undefined;
}
