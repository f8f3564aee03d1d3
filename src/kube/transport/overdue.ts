import type { Clock } from '../../util/clock.ts';
import type { KubeRequest } from './transport.ts';

/** A request is overdue after this time, or after `LATENCY_FACTOR` times the recent latency if that is longer. */
const MIN_OVERDUE_MS = 1_000;
const LATENCY_FACTOR = 3;
/** How long a slow response counts as the recent latency. */
const LATENCY_WINDOW_MS = 30_000;

type Method = KubeRequest['method'];
/** Renewals and probes show the latency of the server. A webhook can add to it for a single method. */
type LatencyKey = Method | 'server';

/** Decides when a request is overdue, from the latency of recent responses. */
export class OverduePolicy {
  readonly #clock: Clock;
  readonly #slowest = new Map<LatencyKey, { readonly latencyMs: number; readonly at: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  record(key: LatencyKey, latencyMs: number, now: number): void {
    if (latencyMs >= this.#latencyOf(key, now)) this.#slowest.set(key, { latencyMs, at: now });
  }

  limitMs(method: Method, now: number): number {
    const latencyMs = Math.max(this.#latencyOf('server', now), this.#latencyOf(method, now));
    return Math.max(MIN_OVERDUE_MS, LATENCY_FACTOR * latencyMs);
  }

  /**
   * Calls `onOverdue` when a request that is sent now becomes overdue. The returned function cancels that. Time passes
   * in steps, and a late step does not count: a blocked event loop runs its timers before it reads the response.
   */
  schedule(method: Method, sentAt: number, onOverdue: () => void): () => void {
    let cancel: () => void;
    const wait = (waitedMs: number, since: number): void => {
      const limitMs = this.limitMs(method, since);
      if (waitedMs >= limitMs) {
        onOverdue();
        return;
      }
      const stepMs = limitMs / 2;
      cancel = this.#clock.schedule(stepMs, () => {
        const now = this.#clock.now();
        const isLate = now - since > 1.5 * stepMs;
        wait(isLate ? waitedMs : waitedMs + stepMs, now);
      });
    };
    wait(0, sentAt);
    return () => cancel();
  }

  #latencyOf(key: LatencyKey, now: number): number {
    const slowest = this.#slowest.get(key);
    return slowest && now - slowest.at < LATENCY_WINDOW_MS ? slowest.latencyMs : 0;
  }
}
