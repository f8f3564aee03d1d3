import type { Leasehold } from '../../client/leasehold.ts';
import { isTemporaryError } from '../../kube/status-error.ts';
import type { HeldAll } from '../../primitives/hold/held-all.ts';
import type { LockAll } from '../../primitives/hold/lock-all.ts';
import type { Obstacle } from '../../primitives/lock/expiring/overdue-holders.ts';
import type { RetryQueue } from '../../primitives/lock/expiring/retry-queue.ts';
import { pause } from '../../util/clock.ts';
import { isError, isLeaseholdError, LeaseholdError, textOf } from '../../util/errors.ts';
import { confirmEnd, endMetadata, firstEnd, type StatedEnd } from './stated-end.ts';

/** How long a call waits for the API server, beyond its retries. A Redis client queues its commands too. */
const MAX_OUTAGE_MS = 60_000;
/** Prevents a busy loop if a try cannot remove a holder that has been proven dead. */
const OVERDUE_RETRY_MS = 250;
/** A slower read suggests that the retries have passed in a stall of the API server. */
const STALL_MS = 1_000;

/**
 * Programs read a failure as "another process does the work". So a call that cannot tell waits for the API server, or
 * for the proof of a death, and then starts its own retries again.
 *
 * @param timeout - the time of the call's own retries, in milliseconds
 * @returns undefined if a holder has one of the locks
 * @throws LeaseholdError for any other failure
 */
export function acquireUnlessHeld(
  client: Leasehold,
  locks: LockAll,
  timeout: number,
  end: StatedEnd,
): Promise<HeldAll | undefined> {
  return new AcquireCall(client, locks, timeout, end).run();
}

class AcquireCall {
  readonly #client: Leasehold;
  readonly #locks: LockAll;
  readonly #timeout: number;
  readonly #end: StatedEnd;
  /** The ids of overdue entries whose sessions were renewed during this call. */
  readonly #alive = new Set<string>();
  #deadline: number;
  #wasOverdue = false;
  #isInOutage = false;
  #retries: RetryQueue | undefined;

  constructor(client: Leasehold, locks: LockAll, timeout: number, end: StatedEnd) {
    this.#client = client;
    this.#locks = locks;
    this.#timeout = timeout;
    this.#end = end;
    this.#deadline = client.clock.now() + timeout + MAX_OUTAGE_MS;
  }

  async run(): Promise<HeldAll | undefined> {
    try {
      for (;;) {
        const found = await this.#attempt().catch((error: unknown) => this.#backOff(error));
        if (found === 'holder') return undefined;
        if (typeof found === 'object') return found;
        if (found === undefined) continue;
        if (this.#isPastDeadline) throw timedOut(found);
        if (found === 'overdue holder') await this.#waitForOverdueHolders();
      }
    } finally {
      this.#retries?.leave();
    }
  }

  get #isPastDeadline(): boolean {
    return this.#client.clock.now() >= this.#deadline;
  }

  /** Uses the call's own retries, and then finds out why they have failed. */
  async #attempt(): Promise<HeldAll | Obstacle> {
    const held = await this.#acquire();
    const found = held ? await this.#confirm(held) : await this.#findObstacle();
    this.#endOutage();
    return found;
  }

  async #acquire(): Promise<HeldAll | undefined> {
    const timeout = this.#timeout;
    const metadata = endMetadata(this.#client, firstEnd(this.#client, this.#end));
    // Each wait would start with the shortest backoff, so only tries are sent until the API server responds.
    if (timeout === 0 || this.#isInOutage) {
      const held = await this.#locks.tryAcquire({ metadata });
      if (held || timeout === 0) return held;
      this.#endOutage();
    }
    return this.#locks.acquire({ metadata, timeout }).catch(unlessTimedOut);
  }

  async #confirm(held: HeldAll): Promise<HeldAll | 'none'> {
    const { expiringLocks } = this.#client;
    try {
      if (await confirmEnd(this.#client, held, this.#end)) return held;
    } catch (error) {
      void expiringLocks.discard(held, this.#deadline);
      throw error;
    }
    // The next attempt would mistake a remaining entry for a holder.
    await expiringLocks.discard(held, this.#deadline);
    return 'none';
  }

  async #findObstacle(): Promise<Obstacle> {
    const { clock } = this.#client;
    const { overdueHolders } = this.#client.expiringLocks;
    const { names } = this.#locks;
    const isSingleTry = this.#timeout === 0;
    if (isSingleTry && names.some((name) => overdueHolders.isHeldHere(name))) return 'holder';
    const sentAt = clock.now();
    const found = await Promise.all(
      names.map((name) => overdueHolders.obstacle(name, this.#alive)),
    );
    if (found.includes('holder'))
      return !isSingleTry && clock.now() - sentAt > STALL_MS ? 'none' : 'holder';
    if (found.includes('overdue holder')) return 'overdue holder';
    // The holder that has refused a single try has finished since. Another try could repeat its work.
    return isSingleTry ? 'holder' : 'none';
  }

  async #waitForOverdueHolders(): Promise<void> {
    const { clock, expiringLocks, ttlMs } = this.#client;
    // A death takes a TTL to prove, which may be longer than an outage is tolerated.
    if (this.#wasOverdue) await pause(clock, OVERDUE_RETRY_MS);
    else this.#deadline += ttlMs;
    this.#wasOverdue = true;
    const waits = this.#locks.names.map((name) =>
      expiringLocks.overdueHolders.wait(name, this.#deadline),
    );
    for (const id of (await Promise.all(waits)).flat()) this.#alive.add(id);
  }

  /** Throws if the error is permanent, or lasts until the deadline. */
  async #backOff(error: unknown): Promise<undefined> {
    if (!isTransient(error)) throw error;
    this.#isInOutage = true;
    this.#retries ??= this.#client.expiringLocks.joinRetryQueue(this.#locks);
    if (!this.#isPastDeadline && (await this.#retries.waitForTurn(error, this.#deadline))) return;
    // A call with retries ends as a wait does, although its last attempt was a try.
    if (this.#timeout === 0 || !isTemporaryError(error)) throw error;
    throw new LeaseholdError('TIMEOUT', textOf(error), { cause: error });
  }

  #endOutage(): void {
    if (this.#isInOutage) this.#retries?.reset();
    this.#isInOutage = false;
  }
}

/** Rethrows the error, unless it is a timeout that no failed request has caused. */
function unlessTimedOut(error: unknown): undefined {
  let cause = error;
  while (isLeaseholdError(cause, 'TIMEOUT') && isError(cause.cause)) cause = cause.cause;
  if (!isLeaseholdError(cause, 'TIMEOUT')) throw error;
  return undefined;
}

/** `LOST` means that the session has expired between the grants of two locks. */
function isTransient(error: unknown): boolean {
  return (
    isTemporaryError(error) || isLeaseholdError(error, 'TIMEOUT') || isLeaseholdError(error, 'LOST')
  );
}

function timedOut(obstacle: Obstacle): LeaseholdError {
  const cause =
    obstacle === 'none'
      ? 'the API server has not granted it in time: check its health and latency'
      : 'its holder seems dead, but the session has not expired yet: try again later';
  return new LeaseholdError('TIMEOUT', cause);
}
