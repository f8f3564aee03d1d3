import { linked } from '../../util/abort.ts';
import type { Clock } from '../../util/clock.ts';
import { Wakeup } from '../../util/wakeup.ts';
import type { Urgency } from '../transport/urgency.ts';
import type { LeaseView } from './lease-view.ts';
import type { RetryPolicy } from './retry-policy.ts';

interface WaitOptions {
  /** Each of these ends the wait. */
  readonly signals: readonly (AbortSignal | undefined)[];
  /** Reports watch errors. Without it, the wait relies on polls for as long as the watch is rejected. */
  readonly retryPolicy?: RetryPolicy;
  readonly urgency?: Urgency;
}

/** One caller's wait for changes of a Lease. The view watches and polls the Lease until `stop()` is called. */
export class LeaseWait {
  readonly wakeup = new Wakeup();
  readonly signal: AbortSignal;
  readonly #view: LeaseView;
  readonly #clock: Clock;
  readonly #retryPolicy: RetryPolicy | undefined;
  readonly #cleanups: (() => void)[];

  constructor(view: LeaseView, clock: Clock, { signals, retryPolicy, urgency }: WaitOptions) {
    const { signal, unlink } = linked(signals);
    this.signal = signal;
    this.#view = view;
    this.#clock = clock;
    this.#retryPolicy = retryPolicy;
    signal.addEventListener('abort', this.wakeup.wake);
    this.#cleanups = [unlink, view.subscribe(this.wakeup.wake), view.retain(urgency)];
  }

  /**
   * Resolves when the Lease may have changed or the wait is aborted, and after `maxMs` at the latest.
   *
   * @throws LeaseholdError if the watch is rejected for good
   */
  async changed(maxMs = Infinity): Promise<void> {
    if (this.signal.aborted) return;
    const watchError = this.#retryPolicy?.checkWatch(this.#view);
    if (watchError) throw watchError;
    await this.wakeup.sleep(this.#clock, maxMs);
  }

  /**
   * Checks `condition` after each change until it has a result, and then stops the wait.
   *
   * @param recheckMs - for a condition that also depends on something besides the Lease
   * @returns undefined if the wait was aborted
   */
  async until<T>(
    condition: () => T | undefined | Promise<T | undefined>,
    recheckMs?: number,
  ): Promise<T | undefined> {
    try {
      while (!this.signal.aborted) {
        const result = await condition();
        if (result !== undefined) return result;
        await this.changed(recheckMs);
      }
      return undefined;
    } finally {
      this.stop();
    }
  }

  stop(): void {
    this.signal.removeEventListener('abort', this.wakeup.wake);
    // Drop the functions, which keep the caller's async context: the stack trace of an abort may keep this object.
    for (const cleanup of this.#cleanups.splice(0)) cleanup();
  }
}
