import type { RequestLimits } from '../../../kube/lease/lease-api.ts';
import type { Outcome } from '../../../kube/outcome.ts';
import type { LockRecord } from '../../../protocol/record.ts';
import { remainingQueue, type RecordUpdate } from '../../../protocol/settle.ts';
import type { Session } from '../../../session/session.ts';
import type { Attempt, LockTarget } from '../context.ts';
import { isAtPrincipalLimit, MAX_WAITERS } from './full-queue.ts';
import { hasConflictingSpec } from '../spec-conflict.ts';
import { markIfInDoubt, queueAnnotation, writeSettlement } from '../writes.ts';

/** An attempt that a release has added to the queue, or has tried to add. */
export interface Rejoined {
  readonly attempt: Attempt;
  /** The uid of the lock's Lease. */
  readonly uid: string;
  /** The change counter of the `LeaseView` when the write was sent. */
  readonly changes: number;
}

/**
 * Joins the queue in the write that releases the lock, for the next caller of this process. See "Rejoin" in
 * docs/protocol/locks.md#rejoin.
 */
export class Rejoin {
  readonly #target: LockTarget;
  readonly #session: Session;
  readonly #data: string | undefined;
  #result: Rejoined | undefined;
  #hasFailed = false;

  constructor(target: LockTarget, session: Session, data: string | undefined) {
    this.#target = target;
    this.#session = session;
    this.#data = data;
  }

  /** Must be passed to `acquire()` after the release, even if no caller waits any more. Nothing else ends the attempt. */
  get result(): Rejoined | undefined {
    return this.#result;
  }

  get hasFailed(): boolean {
    return this.#hasFailed;
  }

  /** False if the join must be a separate write. */
  isPossible(record: LockRecord): boolean {
    // Try only once. The new entry must not delay the release by repeated conflicts, or by a limit of the guard.
    if (this.#result || !this.#session.open) return false;
    // Leave the free slot of a full queue to the processes that wait outside.
    if (record.queue.length >= MAX_WAITERS) return false;
    if (isAtPrincipalLimit(record, this.#session.principal)) return false;
    return !hasConflictingSpec(this.#target, record);
  }

  /** Sends the release with the new queue entry. */
  async write(
    record: LockRecord,
    settlement: RecordUpdate,
    limits: RequestLimits,
  ): Promise<Outcome<unknown>> {
    const target = this.#target;
    const attempt = this.#session.newAttempt(target.name.lease, this.#data);
    this.#result = { attempt, uid: record.uid, changes: target.view.changes };
    const position = remainingQueue(record, settlement).length;
    const annotations = {
      ...settlement.annotations,
      ...queueAnnotation(target, attempt, record.version, position),
    };
    // A handover patch would not conflict with a concurrent join, which the new entry could then overtake.
    const outcome = await writeSettlement(target, record, { ...settlement, annotations }, limits);
    if (outcome.kind === 'done') {
      const lock = target.name.original;
      target.context.deps.observe({ type: 'waiting', lock, attempt: attempt.id, position });
    } else {
      markIfInDoubt(target, attempt, 'join', outcome);
      this.#hasFailed = true;
    }
    return outcome;
  }
}
