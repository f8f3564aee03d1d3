/** A timer that fires this late shows that the process did not run. */
const MIN_PAUSE_MS = 1_000;

/**
 * Records what has happened since the last successful renewal, to explain an expiry. A paused process, a slow API
 * server and a rejected write look alike to the holder, but have different remedies.
 */
export class RenewalLog {
  /** How long the last successful renewal took, in milliseconds. */
  latencyMs = 0;
  #dueAt = Infinity;
  #pausedMs = 0;
  #firstSentAt: number | undefined;
  #lastError: string | undefined;

  /** Records that a timer will send the next request at `dueAt`. */
  scheduled(dueAt: number): void {
    this.#dueAt = dueAt;
  }

  sent(now: number): void {
    this.#pausedMs = Math.max(this.#pausedMs, now - this.#dueAt);
    this.#dueAt = Infinity;
    this.#firstSentAt ??= now;
  }

  failed(error: string): void {
    this.#lastError = error;
  }

  succeeded(latencyMs: number): void {
    this.latencyMs = latencyMs;
    this.#pausedMs = 0;
    this.#firstSentAt = undefined;
    this.#lastError = undefined;
  }

  causeOfExpiry(now: number): string {
    const pausedMs = Math.max(this.#pausedMs, now - this.#dueAt);
    if (pausedMs >= MIN_PAUSE_MS || (this.#firstSentAt === undefined && pausedMs > 0)) {
      return `this process did not run for at least ${seconds(pausedMs)}; check for a blocked event loop, CPU throttling or a paused machine`;
    }
    if (this.#lastError !== undefined) return this.#lastError;
    const waited = seconds(now - (this.#firstSentAt ?? now));
    const remedy = 'check the API server, etcd and admission webhooks, or use a longer TTL';
    return this.latencyMs >= MIN_PAUSE_MS
      ? `the API server is slow: one renewal took ${seconds(this.latencyMs)}, and the next got no response for ${waited}; ${remedy}`
      : `the API server sent no response for ${waited}; ${remedy}`;
  }
}

function seconds(milliseconds: number): string {
  return `${(milliseconds / 1_000).toFixed(1)} s`;
}
