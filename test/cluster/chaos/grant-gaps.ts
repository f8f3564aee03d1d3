import type { Claim, ClaimChange } from './claims.ts';
import { calmsOf, recoveryLimit, type Calm, type Evidence } from './evidence.ts';
import type { Entry } from './history.ts';
import { DefaultMap, Rule } from './rule.ts';
import { dueAfter } from './stalls.ts';
import type { Waits } from './waits.ts';

/** An interval in which a lock had waiters but no holder. */
export interface GrantGap {
  readonly lock: string;
  readonly at: number;
  readonly until: number;
}

/** Shorter gaps occur in every normal handover, and are not recorded. */
const MIN_GAP_MS = 1;

class LockState {
  /** The latest end of any finished hold. */
  heldUntil = 0;
  /** The time of the latest normal release. */
  releasedAt = 0;
  readonly open = new Set<Claim>();
}

/**
 * Measures how long locks have waiters but no holder, which is the cost of a fault or a server update. In a calm
 * period, every lock must be granted within the recovery limit. This also detects leaked permits: a waiter for all
 * permits of a semaphore cannot be overtaken, so one leaked permit would block every later waiter.
 */
export class GrantGaps extends Rule {
  readonly found: GrantGap[] = [];
  /** The longest gap in a calm period, measured from the end of the preceding storm, in milliseconds. */
  slowest = 0;
  readonly #locks = new DefaultMap<string, LockState>(() => new LockState());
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
    if (until - at < MIN_GAP_MS) return;
    this.found.push({ lock, at, until });
    // The time in which a dead holder's claim was still valid counts as recovery time.
    this.#judge(lock, Math.max(releasedAt, wantedSince), until);
  }

  /** @param from - the earliest time at which a waiter could have been granted the lock */
  #judge(lock: string, from: number, grantedAt: number): void {
    const { faults, ttl } = this.#evidence;
    for (const calm of this.#calms) {
      const since = Math.max(calm.from, from);
      const took = Math.min(calm.until, grantedAt) - since;
      this.slowest = Math.max(this.slowest, took);
      if (took <= recoveryLimit(ttl)) continue;
      const dueAt = dueAfter(faults, since, recoveryLimit(ttl));
      // If the wait began too late for this calm period, it is checked in the next one.
      if (grantedAt <= dueAt || dueAt > calm.until) continue;
      const message = `${lock} was not granted for ${took.toFixed(0)} ms after all faults were over`;
      this.violate('recovery', lock, since, message);
      return;
    }
  }
}
