import { abortListeners } from '../util/abort-listeners.ts';
import { isLeaseholdError, type LeaseholdError } from '../util/errors.ts';

/** A lock, term, job run or shard. Reading `valid` checks the clock, and aborts the work if the time has run out. */
export interface Protection {
  readonly valid: boolean;
  /** Starts the crash delay, because requests of work under this hold may still run: see `CallbackScope.runAll`. */
  onInterrupted?(): void;
}

/** How many signals of finished calls one source keeps in memory for their listeners. */
export const MAX_RETAINED_SIGNALS = 1_000;
/** A recount inspects all of these signals, so a full source repeats it only after this many calls. */
const CALLS_PER_RECOUNT = 100;

const reasons = new WeakSet<object>();

/** Whether leasehold has aborted some callback with this error. Nested work may reject with that of an enclosing one. */
export function isAbortReason(error: object): boolean {
  return reasons.has(error);
}

/** Returns the reason of a signal, if it is one by which leasehold has stopped a callback. */
export function stopReasonOf(signal: AbortSignal | undefined): LeaseholdError | undefined {
  const reason: unknown = signal?.reason;
  return isLeaseholdError(reason) && reasons.has(reason) ? reason : undefined;
}

/**
 * Aborts the signals that derive from it, and lets the garbage collector take the unused ones: a source may outlive
 * millions of them.
 *
 * Node keeps a result of `AbortSignal.any()` that has a listener until all its inputs are collected, even after the
 * abort. If the listener can reach an input, that is forever. So the input is private, and dropped at the end.
 */
export class AbortSource {
  #controller: AbortController | undefined;
  #reason: Error | undefined;
  #isSealed = false;
  #retained: Set<AbortSignal> | undefined;
  #callsAtLimit = 0;
  #protection: Protection | undefined;

  constructor(protection?: Protection) {
    this.#protection = protection;
  }

  /** Returns a function that checks the clock for each source. It keeps no hold in memory that has ended. */
  static clockCheckOf(sources: readonly AbortSource[]): () => void {
    return () => {
      // eslint-disable-next-line @typescript-eslint/no-unused-expressions -- the getter aborts expired work
      for (const source of sources) source.#protection?.valid;
    };
  }

  static signalOf(sources: readonly AbortSource[]): AbortSignal {
    const reason = sources.find(({ reason }) => reason)?.reason;
    if (reason) return AbortSignal.abort(reason);
    const signals = AbortSource.relevant(sources).map(
      (source) => (source.#controller ??= new AbortController()).signal,
    );
    const derived = AbortSignal.any(signals);
    // Until its first listener, Node only polls the inputs of this signal. It would miss the abort of a collected input.
    const listener = (): void => undefined;
    derived.addEventListener('abort', listener);
    derived.removeEventListener('abort', listener);
    return derived;
  }

  /** Returns a source that has aborted, or else those that still can. */
  static relevant(sources: readonly AbortSource[]): readonly AbortSource[] {
    const aborted = sources.find(({ reason }) => reason);
    return aborted ? [aborted] : sources.filter((source) => !source.#isSealed);
  }

  /** Whoever keeps this value keeps an abort visible to all derived signals. */
  get input(): unknown {
    return this.#controller;
  }

  get reason(): Error | undefined {
    return this.#reason;
  }

  /** Whether the limit of {@link countRetained} is reached by signals that still have a listener. */
  isFull(): boolean {
    const retained = this.#retained;
    if (!retained || retained.size < MAX_RETAINED_SIGNALS) return false;
    if (this.#callsAtLimit++ % CALLS_PER_RECOUNT > 0) return true;
    for (const signal of retained) if (!hasListener(signal)) retained.delete(signal);
    if (retained.size >= MAX_RETAINED_SIGNALS) return true;
    this.#callsAtLimit = 0;
    return false;
  }

  /** Counts the derived signal of a finished call, if a listener makes Node keep it until this source ends. */
  countRetained(signal: AbortSignal): void {
    if (!this.#isSealed && hasListener(signal)) (this.#retained ??= new Set()).add(signal);
  }

  abort(reason: Error): void {
    this.#reason ??= reason;
    if (this.#protection) reasons.add(reason);
    this.#controller?.abort(reason);
    this.seal();
  }

  /** Detaches the derived signals, because no abort will concern them any more. */
  seal(): void {
    this.#isSealed = true;
    this.#controller = undefined;
    this.#retained = undefined;
    this.#protection = undefined;
  }
}

function hasListener(signal: AbortSignal): boolean {
  return abortListeners(signal).length > 0;
}
