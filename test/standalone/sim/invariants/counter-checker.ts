import { Violation } from './violation.ts';

interface Account {
  /** The amount that the process has added to the counter, according to etcd. */
  written: number;
  /** The sum of the additions for which the process received a success response. */
  acknowledged: number;
  /** The sum of the process's additions whose outcome is unknown. */
  possible: number;
}

/**
 * Checks that each addition to a counter is applied exactly once. Each acknowledged addition covers a range of counter
 * values, and no two ranges may overlap. The total that a process has written must include all of its acknowledged
 * additions. The rest of the total must come from additions with an unknown outcome.
 */
export class CounterChecker {
  readonly #name: string;
  readonly #ranges: { readonly from: number; readonly to: number; readonly who: string }[] = [];
  readonly #accounts = new Map<string, Account>();

  constructor(name: string) {
    this.#name = name;
  }

  /** Records an acknowledged addition that changed the counter from `from` to `to`. */
  acknowledged(from: number, to: number, who: string): void {
    this.#ranges.push({ from, to, who });
    this.#accountOf(who).acknowledged += to - from;
  }

  /** Records an addition whose outcome is unknown. */
  unknown(n: number, who: string): void {
    this.#accountOf(who).possible += n;
  }

  written(n: number, who: string): void {
    this.#accountOf(who).written += n;
  }

  /**
   * Checks all recorded additions against the final value of the counter.
   *
   * @throws Violation
   */
  judge(value: number): void {
    let reached = 0;
    for (const { from, to, who } of [...this.#ranges].sort((a, b) => a.from - b.from)) {
      if (from < reached) throw this.#violation(`${to} of ${who} overlaps`);
      reached = to;
    }
    if (value < reached)
      throw this.#violation(`${value}, but an acknowledged value was ${reached}`);
    for (const [who, { written, acknowledged, possible }] of this.#accounts) {
      if (written >= acknowledged && written <= acknowledged + possible) continue;
      const summary = `${acknowledged} acknowledged, ${possible} unknown`;
      throw this.#violation(`${who} wrote ${written}, ${summary}`);
    }
  }

  #violation(what: string): Violation {
    return new Violation('counted-once', `${this.#name}: ${what}`);
  }

  #accountOf(who: string): Account {
    let account = this.#accounts.get(who);
    if (!account) {
      account = { written: 0, acknowledged: 0, possible: 0 };
      this.#accounts.set(who, account);
    }
    return account;
  }
}
