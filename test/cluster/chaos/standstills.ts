import type { Claim, ClaimChange } from './claims.ts';
import { calmsOf, recoveryLimit, type Calm, type Evidence } from './evidence.ts';
import type { Entry } from './history.ts';
import { DefaultMap, Rule } from './rule.ts';
import { dueAfter } from './stalls.ts';
import type { Waits } from './waits.ts';

/** From when until when a lock that somebody wanted was held by nobody. */
export interface Standstill {
  readonly lock: string;
  readonly at: number;
  readonly until: number;
}

/** Shorter ones are those of every handover, and are not kept. */
const LEAST_MS = 1;

class OfLock {
  /** Until when it was held by those whose holds are over. */
  heldUntil = 0;
  /** When a hold ended in order for the last time. */
  releasedAt = 0;
  readonly open = new Set<Claim>();
}

/**
 * Measures for how long locks stand still: what a fault, or an update of the servers, costs those who wait. In a calm each
 * lock must be granted soon. Whoever wants all permits of a semaphore is passed by nobody, so one that were never given back
 * would stop all.
 */
export class Standstills extends Rule {
  readonly found: Standstill[] = [];
  /** The longest in a calm, from the end of the storm before it: milliseconds. */
  slowest = 0;
  readonly #locks = new DefaultMap<string, OfLock>(() => new OfLock());
  readonly #evidence: Evidence;
  readonly #waits: Waits;
  readonly #calms: readonly Calm[];

  constructor(evidence: Evidence, waits: Waits) {
    super();
    this.#evidence = evidence;
    this.#waits = waits;
    this.#calms = calmsOf(evidence);
  }

  see(_entry: Entry, { began, ended }: ClaimChange): void {
    for (const claim of ended) {
      const ofLock = this.#locks.of(claim.lock);
      ofLock.open.delete(claim);
      ofLock.heldUntil = Math.max(ofLock.heldUntil, claim.until);
      if (claim.end === 'released') ofLock.releasedAt = Math.max(ofLock.releasedAt, claim.until);
    }
    if (began) this.#granted(began);
  }

  #granted(claim: Claim): void {
    const { lock, from: until } = claim;
    const { open, heldUntil, releasedAt } = this.#locks.of(lock);
    const wantedSince = this.#waits.longest(lock, until);
    const at = Math.max(heldUntil, wantedSince, ...[...open].map((other) => other.until));
    open.add(claim);
    if (until - at < LEAST_MS) return;
    this.found.push({ lock, at, until });
    // The time in which the dead still counted on the lock is part of the recovery.
    this.#judge(lock, Math.max(releasedAt, wantedSince), until);
  }

  /** @param from - since when somebody could have been granted the lock */
  #judge(lock: string, from: number, grantedAt: number): void {
    const { faults, ttl } = this.#evidence;
    for (const calm of this.#calms) {
      const since = Math.max(calm.from, from);
      const took = Math.min(calm.until, grantedAt) - since;
      this.slowest = Math.max(this.slowest, took);
      if (took <= recoveryLimit(ttl)) continue;
      const dueAt = dueAfter(faults, since, recoveryLimit(ttl));
      // Whoever began to wait too late for this calm is judged in the next one.
      if (grantedAt <= dueAt || dueAt > calm.until) continue;
      const message = `${lock} was granted to nobody for ${took.toFixed(0)} ms after all faults were over`;
      this.violate('recovery', lock, since, message);
      return;
    }
  }
}
