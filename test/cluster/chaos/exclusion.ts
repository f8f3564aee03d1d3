import { wasValid, nameOf, type Claim } from './claims.ts';
import type { Entry } from './history.ts';
import { DefaultMap, Rule, type Change } from './rule.ts';
import type { Wait } from './waits.ts';

class LockClaims {
  /** Claims whose end has not been read yet. */
  readonly open = new Set<Claim>();
  /** Ended claims, kept while they may overlap a claim that is not checked yet. */
  ended: Claim[] = [];
  /** Ended claims that cannot be checked yet, because a claim that may overlap their start is still open. */
  unjudged: Claim[] = [];
  /** The claims with the highest fencing token so far: among all claims, and among exclusive claims. */
  highest?: Claim;
  highestAlone?: Claim;
  /** Claims that were already expired when first recorded, each with the claim whose token it must exceed. */
  readonly expired = new Map<Claim, Claim | undefined>();
}

/**
 * Checks that no claim overlaps an exclusive claim, and that no more permits are claimed than the semaphore has.
 *
 * Also checks that fencing tokens increase. An exclusive claim must exceed all earlier claims, a reader all earlier
 * writers, and a permit all claims that were held before it was requested. The histories do not show the grant order of
 * two readers, or of two concurrently requested permits, so their tokens are not compared.
 */
export class Exclusion extends Rule {
  readonly #locks = new DefaultMap<string, LockClaims>(() => new LockClaims());
  /** For each call, the claim with the highest token at the time the call began. */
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
    // An expired claim is ignored, unless the response to an in-flight request makes it valid later.
    if (wasValid(claim)) this.#compareFence(claim, before);
    else ofLock.expired.set(claim, before);
  }

  /** Checks the token of an initially expired claim if the claim has become valid since. */
  #checkExpired(claim: Claim): void {
    const { expired: expiredClaims } = this.#locks.of(claim.lock);
    if (!expiredClaims.has(claim) || !wasValid(claim)) return;
    this.#compareFence(claim, expiredClaims.get(claim));
    expiredClaims.delete(claim);
  }

  /** @param before - the earlier claim with the highest token, which this claim must exceed */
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
    // Every claim that started before this time has ended, so the checker knows its full interval.
    const earliest = Math.min(now, ...[...ofLock.open].map(({ from }) => from));
    for (const one of ofLock.unjudged) if (one.from < earliest) this.#judge(one, ofLock);
    ofLock.unjudged = ofLock.unjudged.filter(({ from }) => from >= earliest);
    ofLock.ended = ofLock.ended.filter(({ until }) => until > earliest);
  }

  /** Checks for overlaps at the start of a claim. That is enough, because an overlap can only begin there. */
  #judge(claim: Claim, { ended }: LockClaims): void {
    const { lock, beside, from: at } = claim;
    const claimed = ended.filter(({ from, until }) => from <= at && at < until);
    if (!isConflict(claimed)) return;
    const message = `${lock} was held at the same time by ${claimed.map(nameOf).join(' and ')}`;
    this.violate(beside?.mode === 'permit' ? 'permits' : 'exclusion', lock, at, message);
  }
}

/** Whether these simultaneous claims violate an exclusive claim or exceed the number of permits. */
function isConflict(claims: readonly Claim[]): boolean {
  const permits = claims.flatMap(({ beside }) => (beside?.mode === 'permit' ? [beside] : []));
  const weight = permits.reduce((sum, permit) => sum + permit.weight, 0);
  if (weight > (permits[0]?.limit ?? 0)) return true;
  return claims.length > 1 && claims.some(({ beside }) => !beside);
}

function higher(highest: Claim | undefined, claim: Claim): Claim {
  return highest && highest.fence >= claim.fence ? highest : claim;
}
