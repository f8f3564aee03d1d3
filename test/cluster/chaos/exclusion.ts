import { wasValid, nameOf, type Claim } from './claims.ts';
import { sidecarOf, workerOf, type Entry } from './history.ts';
import { DefaultMap, Rule, type Change } from './rule.ts';
import type { Wait, Waits } from './waits.ts';

/** The earlier hold with which the fencing token of a hold is compared. */
interface Bound {
  readonly before: Claim | undefined;
  readonly mayEqual?: boolean;
}

/** What the token of a permit depends on. */
interface PermitRequest {
  /** The holds with the highest token when the call began: of all processes, and of the caller's own. */
  readonly highest: Claim | undefined;
  readonly highestOwn: Claim | undefined;
  /** The tokens of the permits that have passed within the caller's process since then. */
  readonly passed: Set<bigint>;
}

class LockClaims {
  /** The holds of this lock that are still active at the current position in the history. */
  readonly open = new Set<Claim>();
  /** Holds that have ended. A hold stays in this list while it could still overlap an unchecked hold. */
  ended: Claim[] = [];
  /**
   * Holds (intervals in which a process held the lock) that have ended, but have not been checked for overlaps yet. A
   * hold can be checked only after all holds that started earlier have ended too.
   */
  unjudged: Claim[] = [];
  /**
   * `highest` is the hold with the highest fencing token so far. `highestAlone` is the exclusive hold with the highest
   * fencing token so far.
   */
  highest?: Claim;
  highestAlone?: Claim;
  readonly highestOfWorker = new Map<string, Claim>();
  /**
   * Holds (intervals in which a process held the lock) that had already expired when the worker recorded them. A late
   * renewal can still make such a hold valid, and only then is its fencing token checked.
   */
  readonly expired = new Map<Claim, Bound>();
}

/**
 * Checks mutual exclusion. A hold is the interval in which a process held a lock. No hold may overlap an exclusive
 * hold, and a semaphore may not exceed its number of permits.
 *
 * Also checks that fencing tokens increase:
 *
 * - An exclusive hold needs a higher token than all earlier holds.
 * - A reader needs a higher token than all earlier writers.
 * - A granted permit needs a higher token than all holds that began before the permit was requested.
 * - A permit that has passed within a process needs at least the token of that process's own earlier holds.
 *
 * The tokens of two readers are not compared, because the histories do not show which reader got the lock first. The
 * same applies to two permits that were requested concurrently.
 */
export class Exclusion extends Rule {
  readonly #locks = new DefaultMap<string, LockClaims>(() => new LockClaims());
  readonly #requests = new WeakMap<Wait, PermitRequest>();
  readonly #waits: Waits;

  constructor(waits: Waits) {
    super();
    this.#waits = waits;
  }

  see({ from, line }: Entry, { wait, pending, began, ended }: Change): void {
    for (const claim of ended) this.#end(claim, line.at);
    if (wait?.beside?.mode === 'permit' && line.type === 'wait') {
      const { highest, highestOfWorker } = this.#locks.of(wait.lock);
      const highestOwn = highestOfWorker.get(workerOf(from.process));
      this.#requests.set(wait, { highest, highestOwn, passed: new Set() });
    }
    // The event does not name the call, and a sidecar reports it for its worker.
    if (line.type === 'event' && line.event.type === 'acquired' && line.event.how === 'local') {
      const reporter = workerOf(from.process);
      for (const waiting of this.#waits.waitingFor(String(line.event.lock))) {
        const worker = workerOf(waiting.from.process);
        if (reporter !== worker && reporter !== sidecarOf(worker)) continue;
        this.#requests.get(waiting)?.passed.add(BigInt(String(line.event.fence)));
      }
    }
    if (pending) this.#begin(pending);
    if (began && this.#locks.of(began.lock).open.has(began)) this.#checkExpired(began);
    else if (began) this.#begin(began, wait);
  }

  override finish(open: readonly Claim[]): void {
    for (const claim of open) this.#end(claim, Infinity);
  }

  #begin(claim: Claim, wait?: Wait): void {
    const ofLock = this.#locks.of(claim.lock);
    ofLock.open.add(claim);
    const bound = this.#boundOf(claim, wait);
    // If the hold is already expired, check its fencing token later. A renewal may still be in flight, and its response
    // would make the hold valid.
    if (wasValid(claim)) this.#compareFence(claim, bound);
    else ofLock.expired.set(claim, bound);
  }

  #boundOf({ lock, beside, fence }: Claim, wait: Wait | undefined): Bound {
    const { highest, highestAlone } = this.#locks.of(lock);
    if (beside?.mode !== 'permit') return { before: beside ? highestAlone : highest };
    const request = wait && this.#requests.get(wait);
    if (request?.passed.has(fence)) return { before: request.highestOwn, mayEqual: true };
    return { before: request?.highest };
  }

  /**
   * Checks the fencing token of a hold that was initially recorded as expired. Does nothing unless the hold has become
   * valid since then.
   */
  #checkExpired(claim: Claim): void {
    const { expired: expiredClaims } = this.#locks.of(claim.lock);
    const bound = expiredClaims.get(claim);
    if (!bound || !wasValid(claim)) return;
    this.#compareFence(claim, bound);
    expiredClaims.delete(claim);
  }

  #compareFence(claim: Claim, { before, mayEqual }: Bound): void {
    const ofLock = this.#locks.of(claim.lock);
    if (before && (mayEqual ? claim.fence < before.fence : claim.fence <= before.fence)) {
      const { lock, from } = claim;
      const message = `the fencing token of ${lock} did not grow: ${nameOf(claim)} came after ${nameOf(before)}`;
      this.violate('fence', lock, from, message);
    }
    ofLock.highest = higher(ofLock.highest, claim);
    const worker = workerOf(claim.process);
    ofLock.highestOfWorker.set(worker, higher(ofLock.highestOfWorker.get(worker), claim));
    if (!claim.beside) ofLock.highestAlone = higher(ofLock.highestAlone, claim);
  }

  #end(claim: Claim, now: number): void {
    this.#checkExpired(claim);
    const ofLock = this.#locks.of(claim.lock);
    ofLock.expired.delete(claim);
    ofLock.open.delete(claim);
    if (wasValid(claim)) {
      ofLock.ended.push(claim);
      ofLock.unjudged.push(claim);
    }
    // Every hold that began before `earliest` has ended, so those holds can now be checked for overlaps.
    const earliest = Math.min(now, ...[...ofLock.open].map(({ from }) => from));
    for (const one of ofLock.unjudged) if (one.from < earliest) this.#judge(one, ofLock);
    ofLock.unjudged = ofLock.unjudged.filter(({ from }) => from >= earliest);
    ofLock.ended = ofLock.ended.filter(({ until }) => until > earliest);
  }

  /**
   * Checks whether any holds conflict at the start time of `claim`. Checking only start times is sufficient, because
   * every overlap starts at the start of some hold.
   */
  #judge(claim: Claim, { ended }: LockClaims): void {
    const { lock, beside, from: at } = claim;
    const claimed = ended.filter(({ from, until }) => from <= at && at < until);
    if (!isConflict(claimed)) return;
    const message = `${lock} was held at the same time by ${claimed.map(nameOf).join(' and ')}`;
    this.violate(beside?.mode === 'permit' ? 'permits' : 'exclusion', lock, at, message);
  }
}

/**
 * Whether these simultaneous holds conflict. They conflict if an exclusive hold is not the only hold, or if they use
 * more permits than the semaphore has.
 */
function isConflict(claims: readonly Claim[]): boolean {
  const permits = claims.flatMap(({ beside }) => (beside?.mode === 'permit' ? [beside] : []));
  const weight = permits.reduce((sum, permit) => sum + permit.weight, 0);
  if (weight > (permits[0]?.limit ?? 0)) return true;
  return claims.length > 1 && claims.some(({ beside }) => !beside);
}

function higher(highest: Claim | undefined, claim: Claim): Claim {
  return highest && highest.fence >= claim.fence ? highest : claim;
}
