import { EXPIRING_FIELD } from '../../../protocol/expiry.ts';
import { UNWANTED } from '../../../util/abort.ts';
import { inBackground, pause } from '../../../util/clock.ts';
import { handlesOf } from '../../hold/handle.ts';
import type { HeldAll } from '../../hold/held-all.ts';
import { Hold } from '../../hold/hold.ts';
import type { LockAll } from '../../hold/lock-all.ts';
import type { ExclusiveSpec, LockContext } from '../context.ts';
import { HolderEntry } from '../holder-entry.ts';
import { ExpiringEntry, serverNow } from './expiring-entry.ts';
import { OverdueHolders } from './overdue-holders.ts';
import { RetryQueue } from './retry-queue.ts';

type LockAllFactory = (names: readonly string[], spec: ExclusiveSpec) => LockAll;

/**
 * Locks whose entries state when they end; see `protocol/expiry.ts`. This is the redlock adapter's only way to the
 * internals of locks, which do not know of the adapter.
 */
export class ExpiringLocks {
  readonly overdueHolders: OverdueHolders;
  readonly #context: LockContext;
  readonly #closing: AbortSignal;
  readonly #lockAll: LockAllFactory;
  readonly #entries = new WeakMap<HolderEntry, ExpiringEntry>();
  readonly #retryQueues = new Map<string, RetryQueue>();

  /** @param closing - aborts when the client begins to close */
  constructor(context: LockContext, closing: AbortSignal, lockAll: LockAllFactory) {
    this.overdueHolders = new OverdueHolders(context, closing);
    this.#context = context;
    this.#closing = closing;
    this.#lockAll = lockAll;
  }

  /**
   * Returns the locks. Pass their first end as the `metadata` of a call.
   *
   * @param lockDelay - in seconds
   */
  lockAll(names: readonly string[], lockDelay?: number): LockAll {
    const spec = { lockDelay, more: EXPIRING_FIELD, callerWritesData: true, callerRecovers: true };
    return this.#lockAll(names, spec);
  }

  /** Estimates the time by the API server's clock, in milliseconds since the epoch. */
  serverNow(): number {
    return serverNow(this.#context);
  }

  entriesOf(held: HeldAll): ExpiringEntry[] {
    return holdsOf(held).map(({ entry }) => {
      if (!(entry instanceof HolderEntry)) throw new TypeError('the lock is not in a Lease');
      const expiring = this.#entries.get(entry) ?? new ExpiringEntry(this.#context, entry);
      this.#entries.set(entry, expiring);
      return expiring;
    });
  }

  /** Returns the queue of the failed calls for these locks, which the caller must leave again. */
  joinRetryQueue({ names }: LockAll): RetryQueue {
    const key = JSON.stringify(names.toSorted());
    const queue =
      this.#retryQueues.get(key) ??
      new RetryQueue(this.#context, this.#closing, () => void this.#retryQueues.delete(key));
    this.#retryQueues.set(key, queue);
    queue.join();
    return queue;
  }

  /**
   * Releases locks that their caller has not got. If the session is lost, removes their entries when the API server
   * responds again.
   *
   * @param deadline - a monotonic time, after which the removal continues in the background
   */
  async discard(held: HeldAll, deadline: number): Promise<void> {
    const { clock } = this.#context.deps;
    const entries = this.entriesOf(held);
    const removed = new AbortController();
    const remove = async (): Promise<void> => {
      await held.release();
      await Promise.all(entries.map((entry) => entry.removeIfUnused(this.#closing)));
    };
    void inBackground(clock, () => remove().finally(() => removed.abort(UNWANTED)));
    await pause(clock, Math.max(0, deadline - clock.now()), removed.signal);
  }

  /** Whether one of the locks was lost, as opposed to released. */
  isLost(held: HeldAll): boolean {
    return holdsOf(held).some(({ loss }) => loss !== undefined);
  }
}

function holdsOf(held: HeldAll): readonly Hold[] {
  const holds = handlesOf(held);
  if (holds.length > 0 && holds.every((one) => one instanceof Hold)) return holds;
  throw new TypeError('the locks are not those of lockAll()');
}
