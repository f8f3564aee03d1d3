import { ReleaseWait } from '../callbacks/release-wait.ts';
import type { TaskTracker } from '../callbacks/task-tracker.ts';
import { CallbackScope } from '../callbacks/callback-scope.ts';
import type { Deps } from '../util/deps.ts';
import { ShutdownProxy } from './shutdown-proxy.ts';

/** How long locks stay usable after a signal that the application handles. A Pod has 30 s by default. */
const DRAIN_MS = 20_000;
/** How long `close()` waits for aborted `run()` callbacks before it emits a `close-waits` event. */
const CLOSE_WARNING_MS = 5_000;
/** How long a signal that will end the process waits for the release of what `acquire()` has returned. */
const RELEASE_WAIT_MS = 5_000;

/** After a `handled-signal`, a listener of the application keeps the process running. */
export type CloseCause = 'call' | 'signal' | 'handled-signal';

/** What a client does in each phase of its shutdown. */
export interface ShutdownHooks {
  /** Ends elections, jobs, shards and groups. Locks stay usable. */
  drain(): Promise<unknown>;
  /** Aborts all work, and releases its holds. */
  stopWork(): Promise<unknown>;
  /** Ends the sessions, and closes the connections. */
  disconnect(): Promise<void>;
  /** Stops waiting for dead holders. */
  skipRecovery(): void;
  /** Whether this process has a session or a term, which others would have to wait for if it exited now. */
  isUsingLeases(): boolean;
  /** Waits until this client and all others that are closing in this process have closed, so that it can exit. */
  readonly untilAllClosed?: ((closed: Promise<void>) => Promise<unknown>) | undefined;
}

/**
 * The lifecycle of a client.
 *
 * ```text
 * open ── a signal that the application handles ──> draining
 *   │                                                  │ close(), an idle process, or DRAIN_MS
 *   └──── close(), or any other signal ─────────────> closing ──> closed
 * ```
 */
export class Shutdown {
  /** Called at each request to close, before any hold is aborted. A listener may close the client itself. */
  readonly listeners = new Set<(cause: CloseCause) => void>();
  readonly releaseWait = new ReleaseWait();
  readonly proxy: ShutdownProxy;
  readonly #deps: Pick<Deps, 'clock' | 'observe'>;
  readonly #tasks: TaskTracker;
  readonly #hooks: ShutdownHooks;
  readonly #closing = new AbortController();
  readonly #drained: PromiseWithResolvers<unknown> = Promise.withResolvers();
  readonly #closed: PromiseWithResolvers<void> = Promise.withResolvers();
  #state: 'open' | 'draining' | 'closing' | 'closed' = 'open';

  constructor(deps: Pick<Deps, 'clock' | 'observe'>, tasks: TaskTracker, hooks: ShutdownHooks) {
    this.#deps = deps;
    this.#tasks = tasks;
    this.#hooks = hooks;
    this.proxy = new ShutdownProxy(deps.clock);
  }

  /** Whether the client is closing or closed, and so rejects calls. */
  get isClosing(): boolean {
    return this.#state === 'closing' || this.#state === 'closed';
  }

  /** Aborts when the client begins to close. */
  get signal(): AbortSignal {
    return this.#closing.signal;
  }

  /** Resolves when the client has closed. */
  get closed(): Promise<void> {
    return this.#closed.promise;
  }

  /** Whether an exit at this moment would make other processes wait for a TTL. */
  get isExitPremature(): boolean {
    return this.#state !== 'closed' && this.#hooks.isUsingLeases();
  }

  /** Keeps {@link close} from waiting for dead holders, because the process was asked to terminate. */
  skipRecovery(): void {
    this.#hooks.skipRecovery();
  }

  /**
   * Starts the shutdown after a signal that the application handles, whose requests may still need locks. Resolves when
   * elections, jobs, shards and groups have ended. The client closes later.
   */
  async drain(): Promise<void> {
    if (this.isClosing) return this.close('handled-signal');
    if (this.#state === 'open') {
      this.#state = 'draining';
      this.skipRecovery();
      const close = (): void => void this.close('handled-signal');
      void this.closed.then(this.#deps.clock.schedule(DRAIN_MS, close, { unref: true }));
      this.releaseWait.start();
      this.proxy.delayUntil(this.#drained.promise);
      this.#drained.resolve(this.#hooks.drain());
    }
    await this.#drained.promise;
  }

  /** See `Leasehold.close()`. After a signal, the application may not have stopped its work yet. */
  close(cause: CloseCause): Promise<void> {
    for (const listener of this.listeners) listener(cause);
    // The caller of `close()` may be the holder, so a call never waits for a release.
    if (cause === 'call') this.releaseWait.end();
    else this.skipRecovery();
    if (!this.isClosing) {
      this.#state = 'closing';
      // A rejection must not end the process just when the client releases the remaining holds.
      const maxDelayMs = cause === 'signal' ? RELEASE_WAIT_MS + 1_000 : undefined;
      this.proxy.delayUntil(this.#hooks.untilAllClosed?.(this.closed) ?? this.closed, maxDelayMs);
      if (cause !== 'call') this.releaseWait.start();
      this.#closed.resolve(CallbackScope.outside(() => this.#close()));
    }
    if (cause === 'signal') this.#limitReleaseWait();
    return this.#tasks.untilClosed(this.closed);
  }

  async #close(): Promise<void> {
    this.#closing.abort();
    const cancelWarning = this.#deps.clock.schedule(CLOSE_WARNING_MS, () => {
      const work = [...new Set([...this.#tasks.names, ...this.releaseWait.names])];
      if (work.length === 0) return;
      this.#deps.observe({ type: 'close-waits', work, waitedMs: CLOSE_WARNING_MS });
    });
    await this.#hooks.stopWork();
    cancelWarning();
    await this.#hooks.disconnect();
    this.#state = 'closed';
  }

  /** The process ends when the client has closed. Until its callbacks have ended, unreleased work could continue too. */
  #limitReleaseWait(): void {
    const end = (): void => void this.#tasks.idle().then(() => this.releaseWait.end());
    void this.closed.then(this.#deps.clock.schedule(RELEASE_WAIT_MS, end));
  }
}
