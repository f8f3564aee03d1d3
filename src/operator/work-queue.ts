import { unlessAborted } from '../util/abort.ts';
import type { Clock } from '../util/clock.ts';
import { Wakeup } from '../util/wakeup.ts';

/** The base delay of the exponential backoff. Eight retries take about a minute in total. */
const FIRST_RETRY_MS = 125;
const MAX_RETRIES = 8;

interface WorkQueueOptions<Value> {
  /** Returns the key of a value. A new value replaces a queued value with the same key. Defaults to `String`. */
  readonly keyOf?: (value: Value) => string;
  /**
   * Assigns a value to a lane, which is a partition of the queue. Each lane processes one batch at a time, with all of
   * its queued values. Lanes run concurrently. Defaults to `String`.
   */
  readonly laneOf?: (value: Value) => string;
  /** How many times a failed item is retried before it is dropped. */
  readonly maxRetries?: number;
}

/** A work queue like client-go's: it deduplicates values, can delay them, and retries failures with backoff. */
export class WorkQueue<Value> {
  readonly #clock: Clock;
  readonly #keyOf: (value: Value) => string;
  readonly #laneOf: (value: Value) => string;
  readonly #maxRetries: number;
  readonly #pending = new Map<string, Value>();
  readonly #tries = new Map<string, number>();
  readonly #delayed = new Map<string, { readonly at: number; readonly cancel: () => void }>();
  readonly #wakeup = new Wakeup();
  #signal: AbortSignal | undefined;

  constructor(clock: Clock, options: WorkQueueOptions<Value> = {}) {
    this.#clock = clock;
    this.#keyOf = options.keyOf ?? String;
    this.#laneOf = options.laneOf ?? String;
    this.#maxRetries = options.maxRetries ?? MAX_RETRIES;
  }

  add(value: Value): void {
    this.#pending.set(this.#keyOf(value), value);
    this.#wakeup.wake();
  }

  /**
   * Passes the queued values to `work` in batches until the signal aborts. To get retries, call {@link done} for each
   * value.
   */
  async run(signal: AbortSignal, work: (values: readonly Value[]) => Promise<void>): Promise<void> {
    this.#signal = signal;
    const lanes = new Map<string, Promise<void>>();
    const runLane = async (lane: string): Promise<void> => {
      for (let values; (values = this.#take(lane)).length > 0;) await work(values);
      lanes.delete(lane);
    };
    while (!signal.aborted) {
      for (const value of this.#pending.values()) {
        const lane = this.#laneOf(value);
        if (!lanes.has(lane)) lanes.set(lane, runLane(lane));
      }
      await unlessAborted(this.#wakeup.wait(), signal);
    }
    for (const { cancel } of this.#delayed.values()) cancel();
    this.#delayed.clear();
    await Promise.all(lanes.values());
  }

  #take(lane: string): readonly Value[] {
    if (this.#signal?.aborted) return [];
    const values = [...this.#pending.values()].filter((value) => this.#laneOf(value) === lane);
    for (const value of values) this.#pending.delete(this.#keyOf(value));
    return values;
  }

  /** Records the result of processing a value. A failed value is requeued with backoff, up to the retry limit. */
  done(value: Value, isDone: boolean): void {
    const key = this.#keyOf(value);
    const tries = (this.#tries.get(key) ?? 0) + 1;
    if (isDone || tries > this.#maxRetries) {
      this.#tries.delete(key);
      return;
    }
    this.#tries.set(key, tries);
    this.addAfter(value, FIRST_RETRY_MS * 2 ** Math.min(tries, MAX_RETRIES));
  }

  /** Adds the value after `delay` milliseconds, unless it is already scheduled for an earlier time. */
  addAfter(value: Value, delay: number): void {
    // The queue has stopped because this replica no longer leads. Drop the value: the next leader reconciles
    // everything.
    if (this.#signal?.aborted) return;
    const key = this.#keyOf(value);
    const at = this.#clock.now() + delay;
    const delayed = this.#delayed.get(key);
    if (delayed && delayed.at <= at) return;
    delayed?.cancel();
    const cancel = this.#clock.schedule(delay, () => {
      this.#delayed.delete(key);
      // If a value with this key was queued during the delay, keep that value, because it is newer.
      if (!this.#pending.has(key)) this.add(value);
    });
    this.#delayed.set(key, { at, cancel });
  }
}
