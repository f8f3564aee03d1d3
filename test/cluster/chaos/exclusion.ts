import { isGood, nameOf, type Claim } from './claims.ts';
import type { Entry } from './history.ts';
import { DefaultMap, Rule, type Change } from './rule.ts';
import type { Wait } from './waits.ts';

class OfLock {
  /** Claims that are not over, or that have not been read to their end. */
  readonly open = new Set<Claim>();
  /** Claims that are over, as long as one that is not judged may have been beside them. */
  ended: Claim[] = [];
  /** Of those that are over: not all who were there at their beginning are. */
  unjudged: Claim[] = [];
  /** The highest fences so far: of all claims, and of those that were alone. */
  highest?: Claim;
  highestAlone?: Claim;
  /** Claims that were void in their first line, and the highest fence that theirs has to exceed. */
  readonly void = new Map<Claim, Claim | undefined>();
}

/**
 * Nobody is beside a claim that is alone, and at no moment are more permits claimed than there are. The fencing token of a
 * claim that is alone is higher than all before it, that of a reader higher than those of writers before it, and that of a
 * permit higher than those of all that were held before it was asked for. Who was granted first of two readers, or of two
 * permits that were asked for at the same time, nobody can tell from their histories: their tokens say nothing.
 */
export class Exclusion extends Rule {
  readonly #locks = new DefaultMap<string, OfLock>(() => new OfLock());
  /** The highest fence when each call for permits began. */
  readonly #asked = new WeakMap<Wait, Claim>();

  see({ line }: Entry, { wait, pending, began, ended }: Change): void {
    for (const claim of ended) this.#end(claim, line.at);
    if (wait && line.type === 'wait') {
      const { highest } = this.#locks.of(wait.lock);
      if (highest) this.#asked.set(wait, highest);
    }
    if (pending) this.#begin(pending);
    if (began && this.#locks.of(began.lock).open.has(began)) this.#checkVoid(began);
    else if (began) this.#begin(began, wait);
  }

  override finish(open: readonly Claim[]): void {
    for (const claim of open) this.#end(claim, Infinity);
  }

  #begin(claim: Claim, wait?: Wait): void {
    const ofLock = this.#locks.of(claim.lock);
    ofLock.open.add(claim);
    let before = claim.beside ? ofLock.highestAlone : ofLock.highest;
    if (claim.beside?.mode === 'permit') before = wait && this.#asked.get(wait);
    // It counts for nothing, unless the answer to a request that was under way makes it good.
    if (isGood(claim)) this.#compareFence(claim, before);
    else ofLock.void.set(claim, before);
  }

  /** It may have become good since it began. */
  #checkVoid(claim: Claim): void {
    const { void: voided } = this.#locks.of(claim.lock);
    if (!voided.has(claim) || !isGood(claim)) return;
    this.#compareFence(claim, voided.get(claim));
    voided.delete(claim);
  }

  /** @param before - the claim with the highest fence of those that came before it */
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
    this.#checkVoid(claim);
    const ofLock = this.#locks.of(claim.lock);
    ofLock.void.delete(claim);
    ofLock.open.delete(claim);
    if (isGood(claim)) {
      ofLock.ended.push(claim);
      ofLock.unjudged.push(claim);
    }
    // Whoever was there before that moment has been read to its end.
    const earliest = Math.min(now, ...[...ofLock.open].map(({ from }) => from));
    for (const one of ofLock.unjudged) if (one.from < earliest) this.#judge(one, ofLock);
    ofLock.unjudged = ofLock.unjudged.filter(({ from }) => from >= earliest);
    ofLock.ended = ofLock.ended.filter(({ until }) => until > earliest);
  }

  /** What is claimed grows only where a claim begins. */
  #judge(claim: Claim, { ended }: OfLock): void {
    const { lock, beside, from: at } = claim;
    const claimed = ended.filter(({ from, until }) => from <= at && at < until);
    if (!isTooMuch(claimed)) return;
    const message = `${lock} was held at the same time by ${claimed.map(nameOf).join(' and ')}`;
    this.violate(beside?.mode === 'permit' ? 'permits' : 'exclusion', lock, at, message);
  }
}

/** Whether somebody is beside one that is alone, or these are more permits than there are. */
function isTooMuch(claims: readonly Claim[]): boolean {
  const permits = claims.flatMap(({ beside }) => (beside?.mode === 'permit' ? [beside] : []));
  const weight = permits.reduce((sum, permit) => sum + permit.weight, 0);
  if (weight > (permits[0]?.limit ?? 0)) return true;
  return claims.length > 1 && claims.some(({ beside }) => !beside);
}

function higher(highest: Claim | undefined, claim: Claim): Claim {
  return highest && highest.fence >= claim.fence ? highest : claim;
}
