import { isAborted, unlessAborted } from '../../../util/abort.ts';
import type { Clock } from '../../../util/clock.ts';
import { Wakeup } from '../../../util/wakeup.ts';
import { RateLimiter } from '../../rate-limiter.ts';

/** With this rate, a failed node with 500 sessions takes 4 s. */
const RATE = { burst: 100, perSecond: 100 };
/** Concurrent revocations per namespace, so that a namespace whose writes hang or fail does not delay the others. */
const CONCURRENCY = 8;
/**
 * Sessions whose locks have waiters go first. To prevent starvation, every tenth slot goes to the oldest revocation if
 * it has been queued for a minute.
 */
const STARVATION_MS = 60_000;
const SLOTS_PER_STARVED = 10;

/** The task of revoking one session. `run` must not reject. */
interface Revocation {
  readonly namespace: string;
  /**
   * When the longest wait for the session's locks began, by the waiter's wall clock. Infinity if there are no waiters.
   */
  readonly awaitedSince: number;
  readonly run: () => Promise<boolean>;
}

interface QueuedRevocation extends Revocation {
  /** By our clock. */
  readonly addedAt: number;
  readonly end: (isDone: boolean | undefined) => void;
}

/**
 * A rate-limited priority queue of revocations: the session whose locks have the oldest waiter goes first. The next
 * task is chosen only when a slot is free, because more urgent sessions may be added until then.
 */
export class RevocationQueue {
  readonly #clock: Clock;
  readonly #rate: RateLimiter;
  readonly #waiting = new Set<QueuedRevocation>();
  readonly #running = new Map<QueuedRevocation, Promise<void>>();
  readonly #wakeup = new Wakeup();
  #started = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#rate = new RateLimiter(clock, RATE);
  }

  /**
   * Queues a revocation. Requires {@link run} to be running.
   *
   * @returns its result; undefined if this replica lost leadership before it started
   */
  add(revocation: Revocation): Promise<boolean | undefined> {
    return new Promise((end) => {
      this.#waiting.add({ ...revocation, addedAt: this.#clock.now(), end });
      this.#wakeup.wake();
    });
  }

  /** Processes the queue until the signal aborts, then waits for the running revocations. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      while (!this.#next() && !isAborted(signal)) await unlessAborted(this.#wakeup.wait(), signal);
      await this.#rate.wait(signal);
      const task = isAborted(signal) ? undefined : this.#next();
      if (!task) continue;
      this.#started += 1;
      this.#waiting.delete(task);
      this.#running.set(task, this.#work(task));
    }
    for (const { end } of this.#waiting) end(undefined);
    this.#waiting.clear();
    await Promise.all(this.#running.values());
  }

  async #work(task: QueuedRevocation): Promise<void> {
    const isDone = await task.run();
    this.#running.delete(task);
    task.end(isDone);
    this.#wakeup.wake();
  }

  #next(): QueuedRevocation | undefined {
    const running = Map.groupBy(this.#running.keys(), ({ namespace }) => namespace);
    let oldest: QueuedRevocation | undefined;
    let mostUrgent: QueuedRevocation | undefined;
    for (const task of this.#waiting) {
      if ((running.get(task.namespace)?.length ?? 0) >= CONCURRENCY) continue;
      oldest ??= task;
      if (!mostUrgent || task.awaitedSince < mostUrgent.awaitedSince) mostUrgent = task;
    }
    if (!oldest || (this.#started + 1) % SLOTS_PER_STARVED !== 0) return mostUrgent;
    return this.#clock.now() - oldest.addedAt > STARVATION_MS ? oldest : mostUrgent;
  }
}
