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

/**
 * Gaps shorter than this are not recorded, because even a normal handover leaves a lock without a holder for a moment.
 */
const MIN_GAP_MS = 1;

class LockState {
  /** The latest time at which a process stopped holding this lock, for any reason. */
  heldUntil = 0;
  /** The latest time at which a holder released this lock normally. */
  releasedAt = 0;
  readonly open = new Set<Claim>();
}

/**
 * Measures how long locks have waiters but no holder. This shows the impact of a fault or a server update. In a
 * fault-free period, every lock must be granted within the recovery limit.
 *
 * The rule also detects leaked permits. Some waiters request all permits of a semaphore, and later waiters cannot
 * overtake them. One leaked permit would therefore block the queue forever.
 */
export class GrantGaps extends Rule {
  readonly found: GrantGap[] = [];
  /**
   * The longest time for which a lock had waiters but was not granted, in milliseconds. Only fault-free time is
   * counted.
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
    // Measure the recovery time from the last normal release of the lock. A holder that got the lock after that release
    // may have died. The wait for that holder's lock to expire then counts as recovery time.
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
      // Report no violation if the lock was granted by the deadline. Also report none if the next fault began before
      // the deadline. A later iteration then checks the same wait in the next fault-free period.
      if (grantedAt <= dueAt || dueAt > calm.until) continue;
      const message = `${lock} was not granted for ${took.toFixed(0)} ms after all faults were over`;
      this.violate('recovery', lock, since, message);
      return;
    }
  }
}
