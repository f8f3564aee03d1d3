import { isAborted, unlessAborted } from '../../../util/abort.ts';
import type { Clock } from '../../../util/clock.ts';
import { Wakeup } from '../../../util/wakeup.ts';
import { RateLimiter } from '../../rate-limiter.ts';

/** Rate limit for revocations. At this rate, revoking the 500 sessions of a failed node takes 4 s. */
const RATE = { burst: 100, perSecond: 100 };
/**
 * Maximum number of concurrent revocations per namespace, so that a namespace whose writes hang or fail does not delay
 * the others.
 */
const CONCURRENCY = 8;
/**
 * Sessions whose locks have waiters are revoked first, which could starve other sessions. So every tenth revocation
 * takes the oldest task in the queue, if that task has waited longer than this.
 */
const STARVATION_MS = 60_000;
const SLOTS_PER_STARVED = 10;

/** The task of revoking one session. `run` must not reject. */
interface Revocation {
  readonly namespace: string;
  /**
   * The earliest time at which a waiter began to wait for any lock of the session, by that waiter's wall clock.
   * Infinity if there are no waiters.
   */
  readonly awaitedSince: number;
  readonly run: () => Promise<boolean>;
}

interface QueuedRevocation extends Revocation {
  /** When the revocation was queued, by the operator's clock. */
  readonly addedAt: number;
  readonly end: (isDone: boolean | undefined) => void;
}

/**
 * A rate-limited priority queue of session revocations. The session whose locks have the oldest waiter goes first. The
 * queue chooses the next task only when the rate limit allows a start, because a more urgent task may arrive before
 * then.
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
   * @returns the result of the revocation; undefined if this replica stopped before the revocation started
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
