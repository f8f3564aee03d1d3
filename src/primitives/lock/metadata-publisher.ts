import { withUntil } from '../../protocol/metadata.ts';
import { inBackground, pause } from '../../util/clock.ts';
import type { Hold } from '../hold/held.ts';
import type { Attempt, LockTarget } from './context.ts';
import { updateMetadata } from './own-entry.ts';

/** The delay before changed metadata is written. Nothing is written if the caller releases the lock sooner. */
const DELAY_MS = 1_000;

/**
 * Keeps the metadata of a holder entry up to date. It changes when the lock passes between callers in one process, and
 * when `atMost` or `extend()` sets an expiry.
 */
export class MetadataPublisher {
  readonly #target: LockTarget;
  readonly #attempt: Attempt;
  #data: string | undefined;
  #update: { readonly hold: Hold; readonly cancellation: AbortController } | undefined;

  constructor(target: LockTarget, attempt: Attempt) {
    this.#target = target;
    this.#attempt = attempt;
    this.#data = attempt.data;
  }

  /** A new caller restarts the delay. Changes of the same caller share a write, so frequent ones cannot postpone it. */
  publish(hold: Hold, given: string | undefined): void {
    const { publishedExpiry } = hold;
    const data = publishedExpiry === undefined ? given : withUntil(given, publishedExpiry);
    if (data === this.#data) return;
    this.#data = data;
    if (this.#update?.hold === hold) return;
    this.stop();
    if (this.#attempt.state !== 'current') return;
    const cancellation = new AbortController();
    this.#update = { hold, cancellation };
    void inBackground(this.#target.context.deps.clock, () => this.#write(cancellation.signal));
  }

  stop(): void {
    this.#update?.cancellation.abort();
    this.#update = undefined;
  }

  async #write(signal: AbortSignal): Promise<void> {
    for (;;) {
      await pause(this.#target.context.deps.clock, DELAY_MS, signal);
      let data = this.#data;
      const latest = (): string | undefined => (data = this.#data);
      if (!signal.aborted) await updateMetadata(this.#target, this.#attempt.id, latest, signal);
      if (signal.aborted) return;
      if (data === this.#data) break;
    }
    this.#update = undefined;
  }
}
