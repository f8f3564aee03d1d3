import type { Claim, ClaimChange } from './claims.ts';
import { calmPeriodsOf, recoveryLimit, type CalmPeriod, type Evidence } from './evidence.ts';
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

/** A lock is briefly without a holder in every normal handover, so gaps shorter than this are not recorded. */
const MIN_GAP_MS = 1;

class LockState {
  /** When the most recent finished hold of this lock ended. */
  heldUntil = 0;
  /** The time of the latest normal release. */
  releasedAt = 0;
  readonly open = new Set<Claim>();
}

/**
 * Measures how long locks have waiters but no holder, which shows the impact of a fault or a server update. In a
 * fault-free period, every lock must be granted within the recovery limit.
 *
 * This also detects leaked permits. Some waiters request all permits of a semaphore and cannot be overtaken, so one
 * leaked permit would block the queue forever.
 */
export class GrantGaps extends Rule {
  readonly found: GrantGap[] = [];
  /**
   * The longest time in which a lock had waiters but was not granted, counting only fault-free time, in milliseconds.
   */
  slowest = 0;
  readonly #locks = new DefaultMap<string, LockState>(() => new LockState());
  readonly #evidence: Evidence;
  readonly #waits: Waits;
  readonly #calms: readonly CalmPeriod[];

  constructor(evidence: Evidence, waits: Waits) {
    super();
    this.#evidence = evidence;
    this.#waits = waits;
    this.#calms = calmPeriodsOf(evidence);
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
    // Measure recovery from the last normal release. The time spent waiting for a dead holder's lock to expire
    // therefore counts as recovery time.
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
      // No violation if the grant met the deadline. If the deadline is after the end of this fault-free period, the
      // next period checks the wait.
      if (grantedAt <= dueAt || dueAt > calm.until) continue;
      const message = `${lock} was not granted for ${took.toFixed(0)} ms after all faults were over`;
      this.violate('recovery', lock, since, message);
      return;
    }
  }
}
