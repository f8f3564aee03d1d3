/** Keeps the end of a lock's duration in its entries, where other processes read it; see `protocol/expiry.ts`. */
import type { Leasehold } from '../../client/leasehold.ts';
import type { HeldAll } from '../../primitives/hold/held-all.ts';
import { MAX_LOCK_DELAY } from '../../protocol/entry.ts';
import { expiryMetadata } from '../../protocol/expiry.ts';
import type { Metadata } from '../../protocol/metadata.ts';

/** A longer duration would not be a valid date. */
const MAX_DURATION_MS = 100 * 365 * 86_400_000;
/** `using` states its next end this long before the last one. */
const EXTENSION_LEAD_MS = 500;
/** With the lead, this limits `using` to one write a second. */
const MIN_ROUTINE_MS = 1_500;

export interface StatedEnd {
  /** In milliseconds from now. */
  readonly duration: number;
  /** In seconds. Without one, the hold ends with its session, and the end is only a hint. */
  readonly lockDelay?: number;
}

/** A lock of `acquire` has no signal, so its holder relies on the duration even after its session has ended. */
export function endOfLock(duration: number): StatedEnd {
  const lockDelay = Math.min(Math.ceil(duration / 1_000), MAX_LOCK_DELAY);
  return { duration: Math.min(duration, MAX_DURATION_MS), lockDelay };
}

export function endOfRoutine(duration: number): StatedEnd {
  return { duration: Math.min(Math.max(duration, MIN_ROUTINE_MS), MAX_DURATION_MS) };
}

/**
 * The end with which an entry begins. Its caller may die before it learns of the grant, so the entry must not outlast
 * a session.
 */
export function firstEnd({ ttlMs }: Leasehold, end: StatedEnd): StatedEnd {
  return end.lockDelay === undefined ? end : endOfLock(Math.min(end.duration, ttlMs));
}

export function endMetadata(client: Leasehold, { duration, lockDelay = 0 }: StatedEnd): Metadata {
  return expiryMetadata({ endsAt: client.expiringLocks.serverNow() + duration, lockDelay });
}

/**
 * Replaces the {@link firstEnd} by the real one, if the holder will rely on it. Resolves with false if the locks were
 * lost meanwhile, or the client is closing.
 *
 * @throws LeaseholdError if the API server rejects the write permanently
 */
export async function confirmEnd(
  client: Leasehold,
  held: HeldAll,
  end: StatedEnd,
): Promise<boolean> {
  const { duration, lockDelay } = end;
  const entries = client.expiringLocks.entriesOf(held);
  const isRight =
    lockDelay === undefined || entries.every((one) => one.states(duration, lockDelay));
  const isStored = isRight || ((await storeEnd(client, held, end)) && !held.signal.aborted);
  if (!isStored || !held.valid) return false;
  for (const entry of entries) entry.markReliedOn();
  return true;
}

/**
 * Resolves with true when the stored end covers the duration from that moment, and with false if the locks were lost.
 *
 * @throws LeaseholdError if the API server rejects the write permanently
 */
export async function storeEnd(
  { clock, expiringLocks }: Leasehold,
  held: HeldAll,
  { duration, lockDelay = 0 }: StatedEnd,
): Promise<boolean> {
  const entries = expiringLocks.entriesOf(held);
  let latency = 0;
  do {
    const sentAt = clock.now();
    const writes = entries.map((one) => one.publish(latency + duration, lockDelay));
    if ((await Promise.all(writes)).includes(false) || !held.valid) return false;
    latency = clock.now() - sentAt;
  } while (!entries.every((one) => one.covers(duration)));
  return true;
}

/** Moves the end before it has passed, so that others see a live holder at once. Returns a function that stops. */
export function keepExtending(
  { clock, expiringLocks }: Leasehold,
  held: HeldAll,
  { duration }: StatedEnd,
): () => void {
  const entries = expiringLocks.entriesOf(held);
  let isStopped = false;
  const extend = async (): Promise<void> => {
    const writes = entries.map((one) => one.publish(duration, 0));
    // After a rejection, others still recognize this holder by its renewals.
    const stored = await Promise.all(writes).catch(() => [false]);
    if (!isStopped && !stored.includes(false)) cancel = schedule();
  };
  const schedule = (): (() => void) => {
    const leftMs = Math.min(duration, ...entries.map((one) => one.leftMs));
    return clock.schedule(Math.max(0, leftMs - EXTENSION_LEAD_MS), () => void extend());
  };
  let cancel = schedule();
  return () => {
    isStopped = true;
    cancel();
  };
}
