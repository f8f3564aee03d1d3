import { Violation } from './violation.ts';

/** One grant of a lock, or of the leadership of an election. */
export interface Claim {
  /** The name of the lock or election. */
  readonly name: string;
  readonly who: string;
  readonly fence: bigint;
  /** Whether the process relies on the grant at this moment of simulated time. Has no side effects. */
  isRelied(): boolean;
  /** How the grant may be shared with other holders; exclusive if undefined. */
  readonly beside?: SharedMode;
  /** Whether a manual action took the grant away. Until the process notices, only the fencing token protects. */
  readonly isStolen: boolean;
  /** Whether the grant counts as stolen only because an etcd restore has revived its session. */
  readonly isRevived?: boolean;
  /**
   * Whether the entry was removed by hand and then restored by a delayed request. Other processes may have been granted
   * the lock in between, with higher fences.
   */
  readonly isBroughtBack?: boolean;
}

/** The mode of a grant that may be held together with others. */
interface SharedMode {
  readonly mode: 'shared' | 'permit';
  /** For a semaphore: the permits that this grant takes, and the total number. */
  readonly weight: number;
  readonly limit: number;
}

/** The most recent holders of a lock: one exclusive holder, or a group that shares it. */
interface LatestHolders {
  /** The last of these holders. */
  who: string;
  /** The mode that the holders share; undefined for an exclusive holder. */
  readonly mode: SharedMode['mode'] | undefined;
  /** The grants of these holders that have not ended. */
  readonly newest: Set<Claim>;
  /** `fence` is the highest fence of these holders, and `floor` the highest of all earlier ones. */
  fence: bigint;
  floor: bigint;
  readonly count: number;
}

/**
 * Checks mutual exclusion, and that fences strictly increase. A grant must never be relied on after a conflicting later
 * grant, so it is enough to check the grants that have been superseded.
 */
export class Claims {
  readonly #latest = new Map<string, LatestHolders>();
  readonly #superseded = new Set<Claim>();
  /** Grants that a manual action has taken away, even if only temporarily. */
  readonly #taken = new WeakSet<Claim>();
  readonly #orders = new WeakMap<Claim, number>();
  /** For each grant: how many etcd restores had completed their grace period when it was made. */
  readonly #eras = new WeakMap<Claim, number>();
  /** For each stolen grant: since when its process has been seen to still rely on it. */
  readonly #unaware = new Map<Claim, number>();
  /** Number of etcd restores whose grace period has not ended. Until then, two holders are allowed. */
  #restores = 0;
  #era = 0;
  grants = 0;

  /** @throws Violation `fence`, `overlap` */
  granted(claim: Claim): void {
    this.grants += 1;
    const { name, fence, who } = claim;
    const last = this.#latest.get(name);
    const mode = claim.beside?.mode;
    const joins = last !== undefined && mode !== undefined && last.mode === mode;
    const count = (last?.count ?? 0) + (joins ? 0 : 1);
    this.#eras.set(claim, this.#era);
    // The grant was stolen before its process learned of it, so the lock may have later grants already.
    if (claim.isStolen) {
      this.#superseded.add(claim);
      this.#taken.add(claim);
      return;
    }
    this.#orders.set(claim, count);
    const highest = joins ? last.floor : (last?.fence ?? -1n);
    if (last && fence <= highest && this.#restores === 0 && !claim.isBroughtBack) {
      const before = `${String(highest)} of ${last.who}`;
      throw new Violation('fence', `${name}: ${String(fence)} of ${who} after ${before}`);
    }
    // A grant made before a restore but reported after it has a higher fence than the grants that follow.
    const own = claim.isBroughtBack && last && last.fence > fence ? last.fence : fence;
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

  /** Called when the grant is released, or its process knows that it is lost. */
  ended(claim: Claim): void {
    this.#superseded.delete(claim);
    this.#unaware.delete(claim);
    this.#latest.get(claim.name)?.newest.delete(claim);
  }

  /**
   * Called when the process has found its grant valid and works under it.
   *
   * @throws Violation `overlap` if there was a later conflicting grant
   */
  used(claim: Claim): void {
    if (this.#restores > 0 || claim.isStolen) return;
    const last = this.#latest.get(claim.name);
    const order = this.orderOf(claim);
    if (!last || order === undefined || order >= last.count) return;
    throw new Violation('overlap', `${claim.name}: ${claim.who} works, after ${last.who}`);
  }

  /** The sequence number of the grant for its lock, from 1. Undefined if the grant was ever stolen. */
  orderOf(claim: Claim): number | undefined {
    return claim.isBroughtBack || this.#taken.has(claim) ? undefined : this.#orders.get(claim);
  }

  /**
   * Whether the grant predates the end of an etcd restore's grace period, so that its fence may be higher than later
   * ones.
   */
  isForgiven(claim: Claim): boolean {
    return this.#restores > 0 || this.#eras.get(claim) !== this.#era;
  }

  /** Whether any process relies on a grant of this lock or election at this moment. */
  isRelied(name: string): boolean {
    return [...(this.#latest.get(name)?.newest ?? [])].some((claim) => claim.isRelied());
  }

  /**
   * Starts the grace period of an etcd restore, in which two holders and decreasing fences are allowed.
   *
   * @returns a function that ends the grace period
   */
  forgive(): () => void {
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
   * Periodic check that processes notice when their grant was stolen.
   *
   * @param since - time before this moment is not counted
   * @throws Violation `steal-unnoticed` if a process has not noticed for longer than `maxMs`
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
      throw new Violation('steal-unnoticed', `${lost} for ${String(unaware)} ms`);
    }
  }

  /**
   * Whether a delayed request has restored a stolen grant while the lock had no other holder. If so, the grant becomes
   * the most recent one.
   */
  #isBack(claim: Claim): boolean {
    if (!this.#taken.has(claim)) return false;
    const first = { fence: claim.fence, floor: -1n, count: 1, newest: new Set<Claim>() };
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

  /** @throws Violation `overlap` */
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
 * Checks that the holders do not exceed the number of permits. Stolen grants do not count, even if they are still
 * relied on.
 */
function checkPermits(name: string, claims: readonly Claim[]): void {
  const relied = claims.filter((claim) => !claim.isStolen && claim.isRelied());
  const sum = relied.reduce((total, { beside }) => total + (beside?.weight ?? 0), 0);
  const limit = Math.max(0, ...relied.map(({ beside }) => beside?.limit ?? 0));
  if (sum > limit) {
    throw new Violation('overlap', `${name}: ${String(sum)} of ${String(limit)} permits`);
  }
}
