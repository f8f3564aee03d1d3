/** The locks of the redlock adapter last for a duration, and their entries state when it ends. */
import { unlessThrown } from '../util/errors.ts';
import { objectOf } from '../util/json-fields.ts';

/** Marks an entry whose `data` is an {@link Expiry}. The guard lets a holder change no other field. */
export const EXPIRING_FIELD = 'expiring=1';

/** A holder may rely on its lock for this long after the stated end. That saves most acquisitions a second write. */
export const TOLERANCE_MS = 500;
/** How far a holder's estimate of the server's time may be behind. */
const MAX_ERROR_MS = 2_000;
/** A dead holder keeps its lock for this long after the stated end: the two above, and 2.5 s for skew between API servers. */
export const EXPIRY_MARGIN_MS = 5_000;

export interface Expiry {
  /** When the duration ends, by the API server's clock, in milliseconds since the epoch. */
  readonly endsAt: number;
  /** The lock-delay that covers the duration, in seconds. */
  readonly lockDelay: number;
}

/** The API server's clock shows a time between these two, in milliseconds since the epoch. */
export interface ServerTime {
  readonly earliest: number;
  readonly latest: number;
}

/** Returns the wall clock, which has a finer resolution than the server's dates, unless they contradict it. */
export function estimateServerTime({ earliest, latest }: ServerTime, wall: number): number {
  if (latest === Infinity) return wall;
  return Math.min(latest, Math.max(wall, earliest, latest - MAX_ERROR_MS));
}

export function expiryMetadata({ endsAt, lockDelay }: Expiry): { expires: string; delay: number } {
  return { expires: new Date(Math.ceil(endsAt)).toISOString(), delay: lockDelay };
}

/** @param data - the field `data` of an entry. Returns undefined if it is malformed */
export function parseExpiry(data: string | undefined): Expiry | undefined {
  const { expires, delay } = unlessThrown(() => objectOf(JSON.parse(data ?? ''))) ?? {};
  const endsAt = typeof expires === 'string' ? Date.parse(expires) : NaN;
  if (Number.isNaN(endsAt) || typeof delay !== 'number') return undefined;
  return { endsAt, lockDelay: delay };
}
