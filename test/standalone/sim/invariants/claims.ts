import { Violation } from './violation.ts';

/** One grant of a lock, or of the leadership of an election. */
export interface Grant {
  /** The name of the lock or election. */
  readonly name: string;
  readonly who: string;
  readonly fence: bigint;
  /**
   * Whether the process believes that it still holds the lock, at this moment of simulated time. Has no side effects.
   */
  isRelied(): boolean;
  /** The mode in which this holder shares the lock with other holders. Undefined for an exclusive lock. */
  readonly beside?: SharedMode;
  /**
   * Whether an administrator took the lock away from this holder. Until the holder notices the loss, only the fencing
   * token protects the resource.
   */
  readonly isStolen: boolean;
  /**
   * Whether an etcd restore has undone the revocation of the holder's session. `isStolen` is then true, but the holder
   * sees a valid session and cannot notice a loss.
   */
  readonly isRevived?: boolean;
  /**
   * Whether an administrator removed the holder from the Lease, and a delayed request then added the holder again. In
   * between, other processes may have been granted the lock with higher fences.
   */
  readonly isBroughtBack?: boolean;
}

/** The mode of a grant that several holders may have at the same time: a read lock, or semaphore permits. */
interface SharedMode {
  readonly mode: 'shared' | 'permit';
  /** For a semaphore: the number of permits that this grant takes, and the semaphore's total number of permits. */
  readonly weight: number;
  readonly limit: number;
}

/** The most recent holders of a lock: either one exclusive holder, or several holders that share the lock. */
interface LatestHolders {
  /** The name of the holder that was granted the lock last. */
  who: string;
  /** The mode that the holders share; undefined for an exclusive holder. */
  readonly mode: SharedMode['mode'] | undefined;
  /** The grants of these holders, excluding grants that have ended. */
  readonly newest: Set<Grant>;
  /** `fence` is the highest fence of these holders. `floor` is the highest fence of all earlier holders. */
  fence: bigint;
  floor: bigint;
  readonly count: number;
}

/**
 * Checks mutual exclusion, and checks that fences strictly increase. A grant is superseded when a later grant conflicts
 * with it. Mutual exclusion is violated if a process still considers a superseded grant valid.
 */
export class GrantChecker {
  readonly #latest = new Map<string, LatestHolders>();
  readonly #superseded = new Set<Grant>();
  /** Grants that a manual action has taken away, even if only temporarily. */
  readonly #taken = new WeakSet<Grant>();
  readonly #orders = new WeakMap<Grant, number>();
  /**
   * For each grant: the number of etcd restores that had finished before the grant. Each restore has a grace period,
   * during which two holders are allowed. A restore counts as finished when that period ends.
   */
  readonly #eras = new WeakMap<Grant, number>();
  /**
   * The grants that an administrator took away and whose holders have not noticed the loss. The value is the time at
   * which a check first found the grant in that state.
   */
  readonly #unaware = new Map<Grant, number>();
  /**
   * The number of recent etcd restores that are still in their grace period. While this number is above 0, two holders
   * are allowed.
   */
  #restores = 0;
  #era = 0;
  grants = 0;

  /**
   * Records a new grant, and checks its fence and mutual exclusion.
   *
   * @throws Violation `fence`, `overlap`
   */
  granted(claim: Grant): void {
    this.grants += 1;
    const { name, fence, who } = claim;
    const last = this.#latest.get(name);
    const mode = claim.beside?.mode;
    const joins = last !== undefined && mode !== undefined && last.mode === mode;
    const count = (last?.count ?? 0) + (joins ? 0 : 1);
    this.#eras.set(claim, this.#era);
    // An administrator took the lock away before the process learned of its grant. Skip the checks, because later
    // grants may exist already.
    if (claim.isStolen) {
      this.#superseded.add(claim);
      this.#taken.add(claim);
      return;
    }
    this.#orders.set(claim, count);
    const highest = joins ? last.floor : (last?.fence ?? -1n);
    if (last && fence <= highest && this.#restores === 0 && !claim.isBroughtBack) {
      const before = `${highest} of ${last.who}`;
      throw new Violation('fence', `${name}: ${fence} of ${who} after ${before}`);
    }
    // A delayed request may add a removed holder again, with its old, low fence. Later grants must still exceed the
    // highest fence so far, so keep that fence.
    const own = claim.isBroughtBack && last && last.fence > fence ? last.fence : fence;
    // Shortly after an etcd restore, do not require later grants to exceed this fence. The grant may date from before
    // the restore, and new grants then have lower fences.
    const least = this.#restores > 0 ? -1n : own;
    if (joins) {
      last.newest.add(claim);
      last.who = who;
      if (least > last.fence) last.fence = least;
    } else {
      for (const earlier of last?.newest ?? []) this.#superseded.add(earlier);
      const newest = new Set([claim]);
      this.#latest.set(name, { who, mode, newest, fence: least, floor: highest, count });
    }
    this.check();
  }

  /** Called when the holder releases the grant, or learns that the grant is lost. */
  ended(claim: Grant): void {
    this.#superseded.delete(claim);
    this.#unaware.delete(claim);
    this.#latest.get(claim.name)?.newest.delete(claim);
  }

  /**
   * Called when a process has checked that it holds the lock, and then uses the protected resource.
   *
   * @throws Violation `overlap` if there was a later conflicting grant
   */
  used(claim: Grant): void {
    if (this.#restores > 0 || claim.isStolen) return;
    const last = this.#latest.get(claim.name);
    const order = this.orderOf(claim);
    if (!last || order === undefined || order >= last.count) return;
    throw new Violation('overlap', `${claim.name}: ${claim.who} works, after ${last.who}`);
  }

  /**
   * Returns the position of this grant among all grants of its lock, starting at 1. Returns undefined if an
   * administrator ever took the grant away.
   */
  orderOf(claim: Grant): number | undefined {
    return claim.isBroughtBack || this.#taken.has(claim) ? undefined : this.#orders.get(claim);
  }

  /**
   * Whether the grant was made before an etcd restore, or during the restore's grace period. Such a grant is exempt
   * from checks, because later grants may have lower fences.
   */
  isExemptAfterRestore(claim: Grant): boolean {
    return this.#restores > 0 || this.#eras.get(claim) !== this.#era;
  }

  /** Whether any process currently believes that it holds this lock or leads this election. */
  isRelied(name: string): boolean {
    return [...(this.#latest.get(name)?.newest ?? [])].some((claim) => claim.isRelied());
  }

  /**
   * Starts the grace period of an etcd restore, in which two holders and decreasing fences are allowed.
   *
   * @returns a function that ends the grace period
   */
  beginRestoreGracePeriod(): () => void {
    this.#restores += 1;
    for (const latest of this.#latest.values()) {
      latest.fence = -1n;
      latest.floor = -1n;
    }
    return () => {
      this.#restores -= 1;
      this.#era += 1;
    };
  }

  /**
   * Checks that each holder notices when an administrator has taken its lock away. Called periodically.
   *
   * @param since - time before this moment is not counted
   * @throws Violation `steal-unnoticed` if a holder has not noticed the loss within `maxMs`
   */
  checkStolen(now: number, since: number, maxMs: number): void {
    const newest = [...this.#latest.values()].flatMap((latest) => [...latest.newest]);
    for (const claim of [...this.#superseded, ...newest]) {
      if (!claim.isStolen || claim.isRevived || !claim.isRelied()) {
        this.#unaware.delete(claim);
        continue;
      }
      const from = this.#unaware.get(claim) ?? now;
      this.#unaware.set(claim, from);
      const unaware = Math.round(now - Math.max(from, since));
      if (unaware <= maxMs) continue;
      const lost = `${claim.name}: ${claim.who} works on`;
      throw new Violation('steal-unnoticed', `${lost} for ${unaware} ms`);
    }
  }

  /**
   * Handles a holder that an administrator removed and a delayed request added again. If the lock has no other holder,
   * records this grant as the latest grant and returns true.
   */
  #isBack(claim: Grant): boolean {
    if (!this.#taken.has(claim)) return false;
    const first = { fence: claim.fence, floor: -1n, count: 1, newest: new Set<Grant>() };
    const latest = this.#latest.get(claim.name) ?? first;
    if ([...latest.newest].some((other) => !other.isStolen && other.isRelied())) return false;
    for (const earlier of latest.newest) this.#superseded.add(earlier);
    this.#superseded.delete(claim);
    this.#orders.set(claim, latest.count);
    const { who, beside } = claim;
    this.#latest.set(claim.name, {
      ...latest,
      who,
      mode: beside?.mode,
      newest: new Set([claim]),
    });
    return true;
  }

  /**
   * Checks mutual exclusion for all locks, and the permit limit for all semaphores.
   *
   * @throws Violation `overlap`
   */
  check(): void {
    if (this.#restores > 0) return;
    for (const claim of this.#superseded) {
      if (claim.isStolen) this.#taken.add(claim);
      if (claim.isStolen || !claim.isRelied() || this.#isBack(claim)) continue;
      const next = this.#latest.get(claim.name)?.who;
      throw new Violation('overlap', `${claim.name}: ${claim.who} and ${next ?? 'another'}`);
    }
    for (const [name, { mode, newest }] of this.#latest) {
      if (mode === 'permit') checkPermits(name, [...newest]);
    }
  }
}

/**
 * Checks that the holders of a semaphore do not exceed the lowest of their limits. Permits that an administrator took away
 * do not count, even if their holder has not noticed the loss.
 */
function checkPermits(name: string, claims: readonly Grant[]): void {
  const relied = claims.filter((claim) => !claim.isStolen && claim.isRelied());
  const sum = relied.reduce((total, { beside }) => total + (beside?.weight ?? 0), 0);
  const limit = Math.min(...relied.map(({ beside }) => beside?.limit ?? 0));
  if (sum > limit) {
    throw new Violation('overlap', `${name}: ${sum} of ${limit} permits`);
  }
}
