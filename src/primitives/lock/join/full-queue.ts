import type { LeaseView } from '../../../kube/lease/lease-view.ts';
import type { Entry } from '../../../protocol/entry.ts';
import type { LockRecord } from '../../../protocol/record.ts';
import type { LockTarget } from '../context.ts';

/** A process with this many waiters ahead stays out of the queue, and retries later. */
export const MAX_WAITERS = 64;
/** The average delay before rejoining a full queue. It is multiplied by a random factor from 0.5 to 1.5. */
const REJOIN_DELAY_MS = 15_000;
/** The guard's limits for the entries of one principal in a lock. */
const MAX_PER_PRINCIPAL = { waiters: 8, holders: 32 };

export function isAtPrincipalLimit(record: LockRecord, principal: string | undefined): boolean {
  return (
    countOf(record.queue, principal) >= MAX_PER_PRINCIPAL.waiters ||
    countOf(record.holders, principal) >= MAX_PER_PRINCIPAL.holders
  );
}

/** The views on which the guard has enforced those limits. Without a guard, a Pod has a principal but no limit. */
const limitedViews = new WeakSet<LeaseView>();

/** Whether other processes of this principal may be waiting outside the queue, where no holder sees them. */
export function mayKeepOthersOut(
  view: LeaseView,
  record: LockRecord,
  principal: string | undefined,
): boolean {
  return limitedViews.has(view) && isAtPrincipalLimit(record, principal);
}

function countOf(entries: readonly Entry[], principal = ''): number {
  return entries.filter(({ text }) => `${text} `.includes(` principal=${principal} `)).length;
}

/**
 * Keeps a waiter out of a full queue, because every write sends the whole queue to the watches of the waiters. Only its
 * position counts. If the length counted, processes that have just released the lock would take every free slot.
 */
export class FullQueue {
  readonly #target: LockTarget;
  #rejoinAt = 0;
  /** The version of the record on which the guard last rejected an entry for the limits of one principal. */
  #limitedAtVersion: bigint | undefined;

  constructor(target: LockTarget) {
    this.#target = target;
  }

  get rejoinInMs(): number {
    return Math.max(0, this.#rejoinAt - this.#target.context.deps.clock.now());
  }

  onJoined(): void {
    this.#rejoinAt = 0;
  }

  onPrincipalLimit({ version, queue }: LockRecord): void {
    this.#limitedAtVersion = version;
    limitedViews.add(this.#target.view);
    this.stayOut(queue.length, { limit: 'principal' });
  }

  /** Whether the waiter must stay out because the guard has rejected it for its principal's limits. */
  get isPrincipalLimited(): boolean {
    return this.#limitedAtVersion !== undefined;
  }

  /**
   * Lifts that limit if the principal has room again. Until the delay ends, a free slot is not enough, because all such
   * waiters would then send a write at every handover.
   */
  updatePrincipalLimit(record: LockRecord, principal: string | undefined): void {
    if (this.#limitedAtVersion === undefined || isAtPrincipalLimit(record, principal)) return;
    const isDrained =
      record.version > this.#limitedAtVersion && countOf(record.queue, principal) === 0;
    if (this.rejoinInMs > 0 && !isDrained) return;
    this.#limitedAtVersion = undefined;
    this.#rejoinAt = 0;
  }

  stayOut(waiting: number, cause?: { limit: 'principal' }): void {
    if (this.rejoinInMs > 0) return;
    const { deps } = this.#target.context;
    this.#rejoinAt = deps.clock.now() + REJOIN_DELAY_MS * (0.5 + deps.random());
    deps.observe({ type: 'queue-full', lock: this.#target.name.original, waiting, ...cause });
  }
}
