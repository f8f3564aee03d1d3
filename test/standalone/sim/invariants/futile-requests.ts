import { Violation } from './violation.ts';

/**
 * The maximum number of requests per `WITHIN_MS`. Retries with backoff stay below this limit, and a hot loop far
 * exceeds it.
 */
const MAX_REQUESTS = 150;
const WITHIN_MS = 5_000;

interface Series {
  readonly since: number;
  count: number;
}

/** Detects hot loops: a process must back off instead of endlessly sending requests that change nothing. */
export class HotLoopDetector {
  readonly #series = new Map<string, Series>();

  /** Takes one request off the current count. It gives no credit for later requests. */
  offset(what: string): void {
    const series = this.#series.get(what);
    if (series && series.count > 0) series.count -= 1;
  }

  /**
   * Records a request that changed nothing.
   *
   * @param what - identifies the process and the kind of request
   * @throws Violation `requests`
   */
  sent(what: string, now: number): void {
    const series = this.#series.get(what);
    if (!series || now - series.since > WITHIN_MS) {
      this.#series.set(what, { since: now, count: 1 });
      return;
    }
    series.count += 1;
    if (series.count <= MAX_REQUESTS) return;
    throw new Violation('requests', `${what}: ${MAX_REQUESTS} in ${now - series.since} ms`);
  }
}
