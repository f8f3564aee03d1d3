import { wasValid, nameOf, type Claim } from './claims.ts';
import type { Entry } from './history.ts';
import { DefaultMap, Rule, type Change } from './rule.ts';
import type { Wait } from './waits.ts';

class LockClaims {
  /** The holds of this lock that have not ended yet in the history. */
  readonly open = new Set<Claim>();
  /** Holds that have ended. Each is kept as long as it may overlap a hold that has not been checked yet. */
  ended: Claim[] = [];
  /**
   * Holds that have ended but are not checked for overlaps yet. The check waits until all holds that began earlier have
   * ended too.
   */
  unjudged: Claim[] = [];
  /** The hold with the highest fencing token so far. `highestAlone` is the same among exclusive holds only. */
  highest?: Claim;
  highestAlone?: Claim;
  /**
   * Holds that had already expired when the worker first recorded them. Each maps to the earlier hold whose fencing
   * token it must exceed if it becomes valid later.
   */
  readonly expired = new Map<Claim, Claim | undefined>();
}

/**
 * Checks that no hold overlaps an exclusive hold, and that no more permits are held than the semaphore has.
 *
 * Also checks that fencing tokens increase:
 *
 * - An exclusive hold needs a higher token than all earlier holds.
 * - A reader needs a higher token than all earlier writers.
 * - A permit needs a higher token than all holds that began before it was requested.
 *
 * The tokens of two readers, or of two concurrently requested permits, are not compared, because the histories do not
 * show which was granted first.
 */
export class Exclusion extends Rule {
  readonly #locks = new DefaultMap<string, LockClaims>(() => new LockClaims());
  /** For each acquire call, the hold that had the highest fencing token when the call began. */
  readonly #highestAtRequest = new WeakMap<Wait, Claim>();

  see({ line }: Entry, { wait, pending, began, ended }: Change): void {
    for (const claim of ended) this.#end(claim, line.at);
    if (wait && line.type === 'wait') {
      const { highest } = this.#locks.of(wait.lock);
      if (highest) this.#highestAtRequest.set(wait, highest);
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
    let before = claim.beside ? ofLock.highestAlone : ofLock.highest;
    if (claim.beside?.mode === 'permit') before = wait && this.#highestAtRequest.get(wait);
    // Defer the token check if the hold has already expired. The response to an in-flight request may still make the
    // hold valid later.
    if (wasValid(claim)) this.#compareFence(claim, before);
    else ofLock.expired.set(claim, before);
  }

  /**
   * Runs the deferred fencing token check for a hold that was expired when first recorded, if the hold has since become
   * valid.
   */
  #checkExpired(claim: Claim): void {
    const { expired: expiredClaims } = this.#locks.of(claim.lock);
    if (!expiredClaims.has(claim) || !wasValid(claim)) return;
    this.#compareFence(claim, expiredClaims.get(claim));
    expiredClaims.delete(claim);
  }

  /** Reports a violation unless the fencing token of `claim` is higher than that of the earlier hold `before`. */
  #compareFence(claim: Claim, before: Claim | undefined): void {
    const ofLock = this.#locks.of(claim.lock);
    if (before && claim.fence <= before.fence) {
      const { lock, from } = claim;
      const message = `the fencing token of ${lock} did not grow: ${nameOf(claim)} came after ${nameOf(before)}`;
      this.violate('fence', lock, from, message);
    }
    ofLock.highest = higher(ofLock.highest, claim);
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
   * Checks for conflicting holds at the moment this hold began. That is enough, because every overlap starts when some
   * hold begins.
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
 * Whether these simultaneous holds conflict: one of several is exclusive, or together they exceed the semaphore's
 * permits.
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
