import type { Claim, Claims } from './claims.ts';
import { Violation } from './violation.ts';

/**
 * Checks that work that stops within the safety margin never overlaps the next holder. {@link Claims} checks only the
 * time in which a hold is valid; this also covers the time after it, in which the work reacts to the abort signal.
 */
export class Margins {
  readonly #claims: Claims;
  /** By lock name: each hold whose work has not ended, and whether that work is still protected. */
  readonly #working = new Map<string, Map<Claim, () => boolean>>();

  constructor(claims: Claims) {
    this.#claims = claims;
  }

  /**
   * Work starts under a new hold.
   *
   * @param isProtected - whether the hold is valid or within its margin at this moment; once false, it stays false
   * @throws Violation `margin`
   */
  started(claim: Claim, isProtected: () => boolean): void {
    const working = this.#working.get(claim.name) ?? new Map<Claim, () => boolean>();
    this.#working.set(claim.name, working);
    for (const [other, isOtherProtected] of working) {
      if (this.#isExcused(other) || !isOtherProtected()) working.delete(other);
    }
    if (this.#isExcused(claim)) return;
    const others = [...working.keys()];
    if (!mayShare(claim, others)) {
      const names = others.map(({ who }) => who).join(', ');
      throw new Violation('margin', `${claim.name}: ${claim.who} starts while ${names} stops`);
    }
    working.set(claim, isProtected);
  }

  stopped(claim: Claim): void {
    this.#working.get(claim.name)?.delete(claim);
  }

  /** Manual actions and etcd restores are exempt: only the fencing token protects against them. */
  #isExcused(claim: Claim): boolean {
    const claims = this.#claims;
    return claim.isStolen || claims.orderOf(claim) === undefined || claims.isForgiven(claim);
  }
}

function mayShare(claim: Claim, others: readonly Claim[]): boolean {
  if (others.length === 0) return true;
  const { beside } = claim;
  if (!beside || others.some((other) => other.beside?.mode !== beside.mode)) return false;
  if (beside.mode === 'shared') return true;
  const all = [claim, ...others].flatMap((one) => one.beside ?? []);
  const permits = all.reduce((sum, { weight }) => sum + weight, 0);
  return permits <= Math.max(...all.map(({ limit }) => limit));
}
