import { pause, type Clock } from '../util/clock.ts';
import { Wakeup } from '../util/wakeup.ts';
import { DEFAULT_WORKERS, type Concurrency } from './concurrency.ts';
import { FairScheduler } from './fair-scheduler.ts';
import type { ControllerName, WorkMonitor } from './work-monitor.ts';
import { backoffDelay } from '../util/backoff.ts';

/** Eight retries take about a minute in total. */
const BACKOFF = { initialMs: 250, maxMs: 32_000 };
const MAX_RETRIES = 8;
/**
 * How long the queue processes a backlog before it yields to the event loop. A reconcile that sends no request never
 * yields, so thousands of them would delay the renewal of the operator's own election.
 */
const TIME_SLICE_MS = 10;

interface WorkQueueDeps {
  readonly clock: Clock;
  readonly monitor: WorkMonitor;
}

interface WorkQueueOptions<Value> {
  /** The label of the queue's metrics. */
  readonly controller: ControllerName;
  /** Namespaces take turns, and each gets only some of the workers. */
  readonly namespaceOf: (value: Value) => string;
  /** Returns the key of a value. A new value replaces a queued value with the same key. Defaults to `String`. */
  readonly keyOf?: (value: Value) => string;
  /**
   * Assigns a value to a lane, which is a part of one namespace. One worker at a time processes a lane, and gets all of
   * its queued values as a batch. Defaults to the key.
   */
  readonly laneOf?: (value: Value) => string;
  /** How many times a failed item is retried before it is dropped. */
  readonly maxRetries?: number;
  readonly workers?: Concurrency;
}

/** The queued values of one lane. */
interface Batch<Value> {
  readonly lane: string;
  readonly namespace: string;
  readonly queuedAt: number;
  /** By key. */
  readonly values: Map<string, Value>;
}

type Work<Value> = (values: readonly Value[]) => Promise<void>;

/**
 * A work queue like client-go's: it deduplicates values, can delay them, and retries failures with backoff. A value
 * uses no worker while it is delayed. Every operation takes constant time.
 */
export class WorkQueue<Value> {
  readonly #clock: Clock;
  readonly #monitor: WorkMonitor;
  readonly #options: Required<WorkQueueOptions<Value>>;
  /** By lane. */
  readonly #queued = new Map<string, Batch<Value>>();
  /** The lanes that have a worker. */
  readonly #busy = new Set<string>();
  /** The queued batches whose lane has no worker. */
  readonly #scheduler: FairScheduler<Batch<Value>>;
  readonly #tries = new Map<string, number>();
  readonly #delayed = new Map<string, { readonly at: number; readonly cancel: () => void }>();
  readonly #wakeup = new Wakeup();
  #depth = 0;
  #signal: AbortSignal | undefined;

  constructor({ clock, monitor }: WorkQueueDeps, options: WorkQueueOptions<Value>) {
    this.#clock = clock;
    this.#monitor = monitor;
    const {
      keyOf = String,
      laneOf = keyOf,
      maxRetries = MAX_RETRIES,
      workers = DEFAULT_WORKERS,
    } = options;
    this.#options = { ...options, keyOf, laneOf, maxRetries, workers };
    this.#scheduler = new FairScheduler(workers.total, workers.perNamespace);
  }

  get controller(): ControllerName {
    return this.#options.controller;
  }

  /** The number of values that wait for a worker. Delayed values do not count. */
  get depth(): number {
    return this.#depth;
  }

  add(value: Value): void {
    const { controller, keyOf } = this.#options;
    const { values } = this.#batchFor(value);
    const key = keyOf(value);
    if (!values.has(key)) {
      this.#depth += 1;
      this.#monitor.emit({ type: 'added', controller });
    }
    values.set(key, value);
    this.#wakeup.wake();
  }

  /**
   * Passes the queued values to `work` in batches until the signal aborts, and then waits for the running workers. To get
   * retries, call {@link done} for each value.
   */
  async run(signal: AbortSignal, work: Work<Value>): Promise<void> {
    this.#signal = signal;
    const workers = new Set<Promise<unknown>>();
    this.#monitor.queues.add(this);
    signal.addEventListener('abort', this.#wakeup.wake, { once: true });
    for (let sliceStart = this.#clock.now(); !signal.aborted;) {
      for (let batch; (batch = this.#scheduler.start());) {
        const worker: Promise<unknown> = this.#process(batch, work).then(() =>
          workers.delete(worker),
        );
        workers.add(worker);
      }
      const hasBacklog = this.#depth > 0;
      await this.#wakeup.wait();
      if (hasBacklog && this.#clock.now() - sliceStart < TIME_SLICE_MS) continue;
      if (hasBacklog) await pause(this.#clock, 0, signal);
      sliceStart = this.#clock.now();
    }
    this.#monitor.queues.delete(this);
    for (const { cancel } of this.#delayed.values()) cancel();
    this.#delayed.clear();
    await Promise.all(workers);
  }

  /** Records the result of processing a value. A failed value is requeued with backoff, up to the retry limit. */
  done(value: Value, isDone: boolean): void {
    const { controller, keyOf, maxRetries } = this.#options;
    this.#monitor.emit({ type: 'result', controller, isDone });
    const key = keyOf(value);
    const tries = (this.#tries.get(key) ?? 0) + 1;
    if (isDone || tries > maxRetries) {
      this.#tries.delete(key);
      return;
    }
    this.#tries.set(key, tries);
    this.#monitor.emit({ type: 'retried', controller });
    this.addAfter(value, backoffDelay(BACKOFF, tries - 1));
  }

  /** Adds the value after `delay` milliseconds, unless it is already scheduled for an earlier time. */
  addAfter(value: Value, delay: number): void {
    // The queue has stopped because this replica no longer leads. Drop the value: the next leader reconciles
    // everything.
    if (this.#signal?.aborted) return;
    const { keyOf, laneOf } = this.#options;
    const key = keyOf(value);
    const at = this.#clock.now() + delay;
    const delayed = this.#delayed.get(key);
    if (delayed && delayed.at <= at) return;
    delayed?.cancel();
    const cancel = this.#clock.schedule(delay, () => {
      this.#delayed.delete(key);
      // If a value with this key was queued during the delay, keep that value, because it is newer.
      if (!this.#queued.get(laneOf(value))?.values.has(key)) this.add(value);
    });
    this.#delayed.set(key, { at, cancel });
  }

  #batchFor(value: Value): Batch<Value> {
    const lane = this.#options.laneOf(value);
    const queued = this.#queued.get(lane);
    if (queued) return queued;
    const namespace = this.#options.namespaceOf(value);
    const values = new Map<string, Value>();
    const batch = { lane, namespace, queuedAt: this.#clock.now(), values };
    this.#queued.set(lane, batch);
    if (!this.#busy.has(lane)) this.#scheduler.add(batch);
    return batch;
  }

  async #process(batch: Batch<Value>, work: Work<Value>): Promise<void> {
    const { controller } = this.#options;
    const { lane, queuedAt, values } = batch;
    this.#busy.add(lane);
    this.#queued.delete(lane);
    this.#depth -= values.size;
    this.#monitor.emit({ type: 'dequeued', controller, waitedMs: this.#clock.now() - queuedAt });
    await this.#monitor.measure(controller, () => work([...values.values()]));
    this.#busy.delete(lane);
    const next = this.#queued.get(lane);
    if (next) this.#scheduler.add(next);
    this.#scheduler.finish(batch);
    this.#wakeup.wake();
  }
}
