import { isAwaited } from '../util/abort.ts';
import {
  addSharedListener,
  hasDirectListener,
  removeSharedListener,
} from '../util/abort-listeners.ts';

const declaredDrains = new WeakSet<AbortSignal>();

/** For leasehold's own callbacks, which know that the abort of their signal leaves no unsafe request in flight. */
export function declareDrain(signal: AbortSignal): void {
  declaredDrains.add(signal);
}

/**
 * Tells a drain from a callback that may have caught the error of an aborted request. In a drain, the callback waits
 * with `untilAborted`, and nothing else listens to its signal at the abort.
 */
export class SignalWatch {
  readonly signal: AbortSignal;
  #hadListener = false;

  /** Create it before the callback gets the signal, because most listeners remove themselves when they run. */
  constructor(signal: AbortSignal) {
    this.signal = signal;
    addSharedListener(signal, this.#onAbort);
  }

  /** Whether the signal has aborted, and the callback has not drained. */
  get isInterrupted(): boolean {
    const { signal } = this;
    if (signal.reason === undefined || declaredDrains.has(signal)) return false;
    return this.#hadListener || !isAwaited(signal);
  }

  stop(): void {
    removeSharedListener(this.signal, this.#onAbort);
  }

  readonly #onAbort = (): void => {
    this.#hadListener = hasDirectListener(this.signal);
  };
}
