import { Violation } from './violation.ts';

interface Wait {
  /** Whether the waiting process is running, and neither crashed nor paused. */
  isLive(): boolean;
}

/** Checks liveness: measures how long a lock has a waiter but no active holder. */
export class LivenessChecker {
  readonly #isRelied: (name: string) => boolean;
  readonly #waits = new Map<string, Set<Wait>>();
  readonly #idleSince = new Map<string, number>();

  /** @param isRelied - whether any process believes that it holds the lock */
  constructor(isRelied: (name: string) => boolean) {
    this.#isRelied = isRelied;
  }

  /** Registers a waiter until the returned function is called. */
  waits(name: string, isLive: () => boolean): () => void {
    let waits = this.#waits.get(name);
    if (!waits) this.#waits.set(name, (waits = new Set()));
    const wait = { isLive };
    waits.add(wait);
    return () => void waits.delete(wait);
  }

  /** Restarts the idle time of a lock that is rightly idle now. */
  reset(name: string): void {
    this.#idleSince.delete(name);
  }

  /**
   * Checks that no lock with a waiter stays without a holder for too long. Called periodically.
   *
   * @param since - time before this moment is not counted
   * @returns the longest current time without a holder among these locks, in ms
   * @throws Violation `stuck` if that time exceeds `maxMs`
   */
  check(now: number, since: number, maxMs: number): number {
    let longest = 0;
    for (const [name, waits] of this.#waits) {
      const isIdle = [...waits].some((wait) => wait.isLive()) && !this.#isRelied(name);
      if (!isIdle) {
        this.#idleSince.delete(name);
        continue;
      }
      const from = this.#idleSince.get(name) ?? now;
      this.#idleSince.set(name, from);
      const idle = now - Math.max(from, since);
      if (idle > maxMs) {
        throw new Violation('stuck', `${name}: held by nobody for ${String(Math.round(idle))} ms`);
      }
      longest = Math.max(longest, idle);
    }
    return longest;
  }
}
