import type { Grant, GrantChecker } from './claims.ts';
import { Violation } from './violation.ts';

/**
 * Checks that aborted work has time to stop before the next holder starts. A holder stops trusting its lock shortly
 * before the TTL expires, and the remaining time is the safety margin. `GrantChecker` does not cover this margin.
 */
export class MarginChecker {
  readonly #claims: GrantChecker;
  /**
   * For each lock name: the holders that are still working. Each holder maps to a function that returns whether other
   * processes must still wait for that holder.
   */
  readonly #working = new Map<string, Map<Grant, () => boolean>>();

  constructor(claims: GrantChecker) {
    this.#claims = claims;
  }

  /**
   * Records that a new holder starts to work, and checks that no conflicting work is still running.
   *
   * @param isProtected - whether other processes must still wait for this holder; once false, it stays false
   * @throws Violation `margin`
   */
  started(claim: Grant, isProtected: () => boolean): void {
    const working = this.#working.get(claim.name) ?? new Map<Grant, () => boolean>();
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

  stopped(claim: Grant): void {
    this.#working.get(claim.name)?.delete(claim);
  }

  /**
   * Whether the grant was affected by a manual action or an etcd restore. Overlaps are then allowed, and only the
   * fencing token protects the resource.
   */
  #isExcused(claim: Grant): boolean {
    const claims = this.#claims;
    return (
      claim.isStolen || claims.orderOf(claim) === undefined || claims.isExemptAfterRestore(claim)
    );
  }
}

function mayShare(claim: Grant, others: readonly Grant[]): boolean {
  if (others.length === 0) return true;
  const { beside } = claim;
  if (!beside || others.some((other) => other.beside?.mode !== beside.mode)) return false;
  if (beside.mode === 'shared') return true;
  const all = [claim, ...others].flatMap((one) => one.beside ?? []);
  const permits = all.reduce((sum, { weight }) => sum + weight, 0);
  return permits <= Math.min(...all.map(({ limit }) => limit));
}
