import type { Clock } from '../util/clock.ts';
import type { Liveness } from './liveness.ts';

/** The values of the metric label `controller`. */
export const CONTROLLERS = [
  'locks',
  'sessions',
  'terms',
  'lost-nodes',
  'leader-labels',
  'leader-expiry',
  'pod-locks',
  'pod-sessions',
  'pod-finalizers',
  'garbage-collection',
  'lock-events',
  'elections',
] as const;

export type ControllerName = (typeof CONTROLLERS)[number];

export type WorkEvent = { readonly controller: ControllerName } & (
  | { readonly type: 'added' | 'retried' | 'started' }
  | { readonly type: 'dequeued'; readonly waitedMs: number }
  | { readonly type: 'ended'; readonly tookMs: number }
  | { readonly type: 'result'; readonly isDone: boolean }
);

/** Observes the work queues and the reconciles of all controllers, for the metrics and the liveness probe. */
export class WorkMonitor {
  /** The work queues that are running. */
  readonly queues = new Set<{ readonly controller: ControllerName; readonly depth: number }>();
  readonly #clock: Clock;
  readonly #liveness: Liveness;
  readonly #listeners: ((event: WorkEvent) => void)[] = [];

  constructor(clock: Clock, liveness: Liveness) {
    this.#clock = clock;
    this.#liveness = liveness;
  }

  subscribe(listener: (event: WorkEvent) => void): void {
    this.#listeners.push(listener);
  }

  emit(event: WorkEvent): void {
    for (const listener of this.#listeners) listener(event);
  }

  /** Runs one reconcile, and reports its duration. */
  async measure<T>(controller: ControllerName, reconcile: () => Promise<T>): Promise<T> {
    const startedAt = this.#clock.now();
    const task = this.#liveness.begin(`a reconcile of the controller ${controller}`);
    this.emit({ type: 'started', controller });
    try {
      return await reconcile();
    } finally {
      task.end();
      this.emit({ type: 'ended', controller, tookMs: this.#clock.now() - startedAt });
    }
  }

  /**
   * Like {@link measure}, but also reports the result. For controllers without a work queue.
   *
   * @param reconcile - returns false if it has failed
   */
  async reconcile(controller: ControllerName, reconcile: () => Promise<boolean>): Promise<boolean> {
    const isDone = await this.measure(controller, reconcile);
    this.emit({ type: 'result', controller, isDone });
    return isDone;
  }
}
