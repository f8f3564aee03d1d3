import type { Deps } from '../../util/deps.ts';
import type { Service } from './service.ts';

/** An outage is reported only after this time, because a normal failover after a server crash rarely takes longer. */
const REPORT_AFTER_MS = 5_000;
/** A persistent error is reported again after this time, the same interval as for API server errors. */
const REPEAT_INTERVAL_MS = 5 * 60_000;

/** Reports when callers are waiting for an unreachable lock service, and when the service is reachable again. */
export class OutageReporter {
  readonly #service: Service;
  readonly #deps: Deps;
  /** When each error message was last reported. */
  readonly #reportedAt = new Map<string, number>();
  #cancel: (() => void) | undefined;

  constructor(service: Service) {
    this.#service = service;
    this.#deps = service.context.deps;
  }

  /** Called when a caller starts waiting while no server is reachable. */
  onUnreachable(): void {
    if (!this.#cancel) this.#scheduleCheck(REPORT_AFTER_MS);
  }

  /** Called when every partition has a reachable owner. */
  onReachable(): void {
    if (this.#reportedAt.size === 0) return;
    this.#reportedAt.clear();
    this.#deps.observe({ type: 'server-answers', server: this.#service.name });
  }

  stop(): void {
    this.#cancel?.();
  }

  #scheduleCheck(delay: number): void {
    this.#cancel = this.#deps.clock.schedule(delay, () => {
      this.#cancel = undefined;
      const since = this.#service.unreachableSince;
      if (since === undefined) return;
      const left = since + REPORT_AFTER_MS - this.#deps.clock.now();
      if (left <= 0) this.#report();
      this.#scheduleCheck(left > 0 ? left : REPORT_AFTER_MS);
    });
  }

  #report(): void {
    const now = this.#deps.clock.now();
    for (const [error, at] of this.#reportedAt)
      if (now - at >= REPEAT_INTERVAL_MS) this.#reportedAt.delete(error);
    const error = this.#service.unreachable().message;
    if (this.#reportedAt.has(error)) return;
    this.#reportedAt.set(error, now);
    this.#deps.observe({ type: 'server-trouble', server: this.#service.name, error });
  }
}
