import type { Deps } from '../util/deps.ts';

/** A session that has not been renewed since this process first saw its present heartbeat. */
export interface Silence {
  readonly lock: string;
  readonly since: number;
  readonly ttlMs: number;
}

/** Emits `session-silent` for the session of another process, at most once between two of its renewals. */
export class SilenceReporter {
  readonly #deps: Deps;
  readonly #session: string;
  #reportedSince: number | undefined;
  #cancelTimer: (() => void) | undefined;

  constructor(deps: Deps, session: string) {
    this.#deps = deps;
    this.#session = session;
  }

  /** Reports the silence after a read, if it is suspiciously long or a caller is about to wait for its end. */
  onRead(silence: Silence, isAwaited: boolean): void {
    if (isAwaited || this.#untilOverdue(silence) <= 0) this.#report(silence);
  }

  /** Reports the silence when it becomes suspiciously long, unless a failed watch explains it. */
  onWatched(silence: Silence, watch: { readonly synced: boolean }): void {
    this.stop();
    this.#cancelTimer = this.#deps.clock.schedule(Math.max(0, this.#untilOverdue(silence)), () => {
      if (watch.synced) this.#report(silence);
    });
  }

  stop(): void {
    this.#cancelTimer?.();
  }

  /** A live process renews at least three times per TTL. */
  #untilOverdue({ since, ttlMs }: Silence): number {
    return since + ttlMs / 2 - this.#deps.clock.now();
  }

  #report({ lock, since, ttlMs }: Silence): void {
    const { clock, observe } = this.#deps;
    const unseenMs = clock.now() - since;
    if (since === this.#reportedSince || unseenMs >= ttlMs) return;
    this.#reportedSince = since;
    const expiresInMs = ttlMs - unseenMs;
    observe({ type: 'session-silent', session: this.#session, lock, unseenMs, expiresInMs });
  }
}
