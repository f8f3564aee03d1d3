import { withUntil } from '../../protocol/metadata.ts';
import { recordIn, type LockRecord } from '../../protocol/record.ts';
import { settle } from '../../protocol/settle.ts';
import { inBackground, pause } from '../../util/clock.ts';
import type { Hold } from '../hold/hold.ts';
import type { Attempt, LockTarget } from './context.ts';
import { CYCLE, MetadataBatch } from './metadata-batch.ts';
import { updateMetadata } from './own-entry.ts';

/** The delay before changed metadata is written. Nothing is written if the caller releases the lock sooner. */
const DELAY_MS = 1_000;
/** The patches of this many holders leave enough gaps for a compare-and-swap by chance. */
const FEW_HOLDERS = 10;
/** The average delay per holder while a grant is due, because skewed clocks or a slow API server can close the gap. */
const YIELD_PER_HOLDER_MS = 100;
/** A holder skips no slot this close to its published limit, so that the hold never looks overdue. */
const MIN_PUBLISHED_LEFT_MS = 3_000;

/**
 * Keeps the metadata of a holder entry up to date. It changes when the lock passes between callers in one process, and
 * when `atMost` or `extend()` sets an expiry.
 */
export class MetadataPublisher {
  readonly #target: LockTarget;
  readonly #attempt: Attempt;
  #data: string | undefined;
  #update: { readonly hold: Hold; readonly cancellation: AbortController } | undefined;
  /** The expiry in the last write for each hold, in Unix time. */
  #written: WeakMap<Hold, number> | undefined;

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
    void inBackground(this.#target.context.deps.clock, () =>
      this.#write(hold, cancellation.signal),
    );
  }

  stop(): void {
    this.#update?.cancellation.abort();
    this.#update = undefined;
  }

  async #write(hold: Hold, signal: AbortSignal): Promise<void> {
    for (;;) {
      const batch = await this.#delay(hold, signal);
      let data = this.#data;
      let expiry = hold.publishedExpiry;
      const latest = (): string | undefined => {
        expiry = hold.publishedExpiry;
        return (data = this.#data);
      };
      if (!signal.aborted)
        await updateMetadata(this.#target, this.#attempt.id, latest, signal, batch?.patch);
      if (signal.aborted) return;
      if (expiry !== undefined) (this.#written ??= new WeakMap()).set(hold, expiry);
      if (data === this.#data) break;
    }
    this.#update = undefined;
  }

  /**
   * The patches of `extend()` never lose a conflict, so a steady stream of them would starve every compare-and-swap.
   * One of many holders therefore waits for the slot of a batch, which this returns.
   */
  async #delay(hold: Hold, signal: AbortSignal): Promise<MetadataBatch | undefined> {
    const { clock, random } = this.#target.context.deps;
    const writtenExpiry = this.#written?.get(hold);
    if (writtenExpiry === undefined || this.#holders <= FEW_HOLDERS) {
      await pause(clock, DELAY_MS, signal);
      return undefined;
    }
    const batch = MetadataBatch.of(this.#target);
    const yieldMs = this.#holders * YIELD_PER_HOLDER_MS * (0.5 + random());
    const since = clock.now();
    const maySkip = (): boolean => {
      const isGrowing = (hold.publishedExpiry ?? 0) > writtenExpiry;
      if (!isGrowing || writtenExpiry - clock.wall() < MIN_PUBLISHED_LEFT_MS) return false;
      const waitedMs = clock.now() - since;
      // Using every other slot keeps the patches as far apart as they would be without the gap.
      return waitedMs <= CYCLE.lengthMs || (waitedMs < yieldMs && this.#isGrantDue);
    };
    do await batch.nextSlot(signal);
    while (!signal.aborted && maySkip());
    return batch;
  }

  get #isGrantDue(): boolean {
    const { view, context } = this.#target;
    const record = view.synced ? this.#record : undefined;
    const settlement = record && settle(record, context.deaths.isDead);
    return settlement?.action === 'write' && settlement.granted.length > 0;
  }

  get #holders(): number {
    return this.#record?.holders.length ?? 0;
  }

  get #record(): LockRecord | undefined {
    return recordIn(this.#target.view.state()?.lease);
  }
}
