import type { Clock } from '../../util/clock.ts';
import type { LeaseholdError } from '../../util/errors.ts';
import type { LockTarget } from './context.ts';

/** A try outlasts the replacement of dead connections, and fails as late as on a lock server. */
const FAIL_AFTER_MS = 5_000;
const CHECK_EVERY_MS = 1_000;

/**
 * Returns a signal that aborts with the cause if a try is stuck on errors. A fixed timeout would not do: a try also
 * waits for slow writes, and up to a TTL for the proof of a death.
 */
export function abortWhenFailing(
  clock: Clock,
  cause: () => LeaseholdError | undefined,
  afterMs = FAIL_AFTER_MS,
): { readonly signal: AbortSignal; readonly cancel: () => void } {
  const failing = new AbortController();
  const check = (): void => {
    const error = cause();
    if (error) failing.abort(error);
    else cancel = clock.schedule(CHECK_EVERY_MS, check);
  };
  let cancel = clock.schedule(afterMs, check);
  return { signal: failing.signal, cancel: () => cancel() };
}

/** What this process is doing with an exclusive lock. */
export type LocalUse = 'none' | 'acquiring' | 'holding' | 'releasing';

/**
 * The tries that cannot start, because this process is acquiring or releasing the same exclusive lock. That alone does
 * not show that the lock is taken, so they wait for evidence or for their turn.
 */
export class BlockedTries {
  readonly #target: LockTarget;
  readonly #use: () => LocalUse;
  readonly #waiting = new Set<(isTaken: boolean) => void>();

  constructor(target: LockTarget, use: () => LocalUse) {
    this.#target = target;
    this.#use = use;
  }

  /** Resolves with true if the lock is taken, and with false when the try may start or `signal` has aborted. */
  isTaken(signal: AbortSignal): Promise<boolean> {
    const { view } = this.#target;
    if (this.#use() === 'holding' || (view.watching && this.#isTakenByRecord()))
      return Promise.resolve(true);
    return new Promise((resolve) => {
      const settle = (isTaken: boolean): void => {
        unsubscribe();
        signal.removeEventListener('abort', giveUp);
        this.#waiting.delete(settle);
        resolve(isTaken);
      };
      const giveUp = (): void => settle(false);
      const unsubscribe = view.subscribe(() => {
        if (this.#isTakenByRecord()) settle(true);
      });
      signal.addEventListener('abort', giveUp);
      this.#waiting.add(settle);
    });
  }

  /** Call this whenever the {@link LocalUse} may have changed. */
  update(): void {
    if (this.#waiting.size === 0) return;
    if (this.#use() === 'none') this.settleAll(false);
    else if (this.#use() === 'holding' || this.#isTakenByRecord()) this.settleAll(true);
  }

  settleAll(isTaken: boolean): void {
    for (const settle of this.#waiting) settle(isTaken);
  }

  #isTakenByRecord(): boolean {
    const { context, view } = this.#target;
    return (
      this.#use() === 'acquiring' && !context.api.outage() && view.state()?.lease !== undefined
    );
  }
}
