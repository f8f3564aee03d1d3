import type { Parts } from '../../util/parts.ts';
import type { Service } from './service.ts';

/** Shorter outages are not reported: failover after a server crash rarely takes longer. */
const PATIENCE_MS = 5_000;
/** Interval for repeating the same error. API server errors use the same interval. */
const TELL_AGAIN_MS = 5 * 60_000;

/** Reports when callers are waiting for an unreachable lock service, and when the service is reachable again. */
export class Silence {
  readonly #service: Service;
  readonly #parts: Parts;
  /** When each error message was last reported. */
  readonly #told = new Map<string, number>();
  #cancel: (() => void) | undefined;

  constructor(service: Service) {
    this.#service = service;
    this.#parts = service.context.parts;
  }

  /** Called when a caller starts waiting while no server is reachable. */
  begin(): void {
    if (!this.#cancel) this.#lookIn(PATIENCE_MS);
  }

  /** Called when every partition has a reachable owner. */
  over(): void {
    if (this.#told.size === 0) return;
    this.#told.clear();
    this.#parts.observe({ type: 'server-answers', server: this.#service.name });
  }

  stop(): void {
    this.#cancel?.();
  }

  #lookIn(delay: number): void {
    this.#cancel = this.#parts.clock.schedule(delay, () => {
      this.#cancel = undefined;
      const since = this.#service.unansweredSince;
      if (since === undefined) return;
      const left = since + PATIENCE_MS - this.#parts.clock.now();
      if (left <= 0) this.#tell();
      this.#lookIn(left > 0 ? left : PATIENCE_MS);
    });
  }

  #tell(): void {
    const now = this.#parts.clock.now();
    for (const [error, at] of this.#told) if (now - at >= TELL_AGAIN_MS) this.#told.delete(error);
    const error = this.#service.unreachable().message;
    if (this.#told.has(error)) return;
    this.#told.set(error, now);
    this.#parts.observe({ type: 'server-trouble', server: this.#service.name, error });
  }
}
