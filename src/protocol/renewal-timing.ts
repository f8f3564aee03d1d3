import { unlessThrown } from '../util/errors.ts';
import { objectOf } from '../util/json-fields.ts';
import { annotated, TIMING_ANNOTATION, type Lease } from './lease.ts';
import { DEFAULT_TTL_SECONDS, renewalInterval } from './validity.ts';

/** How the holder of a session or term renews it. The `spec` of a Lease has only the TTL. */
export interface RenewalTiming {
  readonly renewEveryMs: number;
  /** How long the holder relies on one renewal. */
  readonly validForMs: number;
}

/** States the holder's timing in a Lease that it is about to create or take. Only a long TTL needs that. */
export function withTiming(lease: Lease, timing: RenewalTiming): Lease {
  const { leaseDurationSeconds, acquireTime } = lease.spec ?? {};
  if ((leaseDurationSeconds ?? 0) <= DEFAULT_TTL_SECONDS) return lease;
  return annotated(lease, {
    [TIMING_ANNOTATION]: JSON.stringify({ v: 1, ...timing, acquireTime }),
  });
}

/** Returns undefined unless the present holder wrote the annotation, because other libraries keep an old one. */
export function timingOf({ metadata, spec }: Lease): RenewalTiming | undefined {
  const written = metadata.annotations?.[TIMING_ANNOTATION];
  if (written === undefined) return undefined;
  const { v, acquireTime, renewEveryMs, validForMs } =
    unlessThrown(() => objectOf(JSON.parse(written))) ?? {};
  if (v !== 1 || acquireTime !== spec?.acquireTime) return undefined;
  if (typeof renewEveryMs !== 'number' || typeof validForMs !== 'number') return undefined;
  return { renewEveryMs, validForMs };
}

/**
 * The time within which a live process renews a Lease, in milliseconds: its renewal interval, and 30 % of that for
 * delays. The interval is at most a third of the TTL. A holder may state a shorter one, down to that of the default TTL.
 */
export function timeToRenew(lease: Lease, ttl: number): number {
  const stated = timingOf(lease)?.renewEveryMs ?? Infinity;
  const interval = Math.min(
    ttl / 3,
    Math.max(stated, renewalInterval(DEFAULT_TTL_SECONDS * 1_000)),
  );
  return 1.3 * interval;
}

/** The API server's timestamps have a resolution of one second. */
const RESOLUTION_MS = 1_000;

/** A holder is reported as silent if its last renewal is older than this many milliseconds. That proves no death. */
export function silentAfter(lease: Lease, ttl: number): number {
  return timeToRenew(lease, ttl) + RESOLUTION_MS;
}
