import { Violation } from './violation.ts';

/** More than people who try again and again come to, and a fraction of what a loop without a pause sends. */
const MOST = 150;
const WITHIN_MS = 5_000;

interface Series {
  readonly since: number;
  count: number;
}

/** Whoever gets nowhere pauses: requests that change nothing are not sent without end. */
export class FutileRequests {
  readonly #series = new Map<string, Series>();

  /**
   * A request has changed nothing.
   *
   * @param what - who has sent it, and of which kind it is
   * @throws Violation `requests`
   */
  sent(what: string, now: number): void {
    const series = this.#series.get(what);
    if (!series || now - series.since > WITHIN_MS) {
      this.#series.set(what, { since: now, count: 1 });
      return;
    }
    series.count += 1;
    if (series.count <= MOST) return;
    throw new Violation('requests', `${what}: ${String(MOST)} in ${String(now - series.since)} ms`);
  }
}
