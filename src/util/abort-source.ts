import { linked } from './abort.ts';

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

  static signalOf(sources: readonly AbortSource[]): AbortSignal {
    const reason = sources.find(({ reason }) => reason)?.reason;
    if (reason) return AbortSignal.abort(reason);
    const signals = AbortSource.relevant(sources).map(
      (source) => (source.#controller ??= new AbortController()).signal,
    );
    // jsdom has `any()` only since version 26.
    if (!Reflect.has(AbortSignal, 'any')) return linked(signals).signal;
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

  abort(reason: Error): void {
    this.#reason ??= reason;
    this.#controller?.abort(reason);
    this.seal();
  }

  /** Detaches the derived signals, because no abort will concern them any more. */
  seal(): void {
    this.#isSealed = true;
    this.#controller = undefined;
  }
}
