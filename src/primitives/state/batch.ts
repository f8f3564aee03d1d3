import type { AsyncResource } from 'node:async_hooks';
import { versionOf } from '../../protocol/lease.ts';
import type { StateRecord } from '../../protocol/state.ts';
import type { Deque } from '../../util/deque.ts';
import { LeaseholdError } from '../../util/errors.ts';
import type { StateKind } from './state-lease.ts';

export interface PendingOperation<Operation, Result> {
  readonly operation: Operation;
  /** The async context of the caller. */
  readonly context: AsyncResource;
  /** Whether the call still waits for the outcome of its write if it is canceled after the write was sent. */
  readonly awaitsOutcome: boolean;
  /** From this time on, the operation does not back off for a crowd. */
  readonly urgentAt: number;
  /** True if a write with this operation may have been stored, or may still be stored later. */
  isSent: boolean;
  /** The reason why the caller gave up. If set, the operation is not sent again. */
  cancelReason: Error | undefined;
  isOver: boolean;
  resolve(result: Result): void;
  reject(error: unknown): void;
}

/**
 * The result of applying a batch of operations. `state` is the new state. The `settle` callbacks deliver the results to
 * the callers after that state is stored.
 */
interface Applied<State> {
  readonly state: State;
  readonly settle: readonly (() => void)[];
}

interface UnconfirmedWrite<Operation, Result> {
  readonly sequence: number;
  /** The version of the Lease that the write replaces. The write conflicts with any other version. */
  readonly on: StateRecord;
  readonly members: readonly PendingOperation<Operation, Result>[];
}

/**
 * A group of operations that are written in one PUT. Also tracks earlier tries of that PUT whose responses were lost.
 * While an earlier try may still be stored, each retry uses the same resourceVersion. So at most one try succeeds. A
 * retry omits the operations of callers that have given up, and may contain no operations.
 */
export class Batch<State, Operation, Result> {
  readonly #kind: StateKind<State, Operation, Result>;
  #members: PendingOperation<Operation, Result>[] = [];
  #unconfirmed: UnconfirmedWrite<Operation, Result>[] = [];

  constructor(kind: StateKind<State, Operation, Result>) {
    this.#kind = kind;
  }

  get isInDoubt(): boolean {
    return this.#unconfirmed.length > 0;
  }

  /** Whether all callers have their results, and no write can still take effect. */
  get isOver(): boolean {
    return !this.isInDoubt && this.#members.every(({ isOver }) => isOver);
  }

  /**
   * Adds waiting operations to the batch and removes finished ones.
   *
   * @returns whether any operation was added
   */
  take(waiting: Deque<PendingOperation<Operation, Result>>): boolean {
    this.#members = this.#members.filter(({ isOver }) => !isOver);
    const limit = this.#kind.needsOwnWrite ? 1 : Number.POSITIVE_INFINITY;
    const before = this.#members.length;
    while (this.#members.length < limit) {
      const next = waiting.shift();
      if (!next) break;
      this.#members.push(next);
    }
    return this.#members.length > before;
  }

  get wanted(): readonly PendingOperation<Operation, Result>[] {
    return this.#members.filter(({ isOver, cancelReason }) => !isOver && !cancelReason);
  }

  applyTo(before: State, members = this.wanted): Applied<State> {
    let state = before;
    const settle = members.map((member) => {
      try {
        const step = this.#kind.apply(state, member.operation);
        ({ state } = step);
        return () => member.resolve(step.result);
      } catch (error) {
        return () => member.reject(error);
      }
    });
    return { state, settle };
  }

  /**
   * Records that a write of the batch's pending operations is being sent. Call {@link written} or {@link notWritten}
   * once its outcome is known.
   */
  sending(sequence: number, on: StateRecord): void {
    const members = this.wanted;
    for (const member of members) member.isSent = true;
    this.#unconfirmed.push({ sequence, on, members });
  }

  /**
   * Records that a write was stored. The batch's other unconfirmed writes used the same resourceVersion, so they can no
   * longer succeed.
   */
  written(): void {
    this.#unconfirmed = [];
    this.#rejectCanceled();
  }

  /** Records that the write with this sequence number was not stored, and never will be. */
  notWritten(sequence: number): void {
    this.#unconfirmed = this.#unconfirmed.filter((write) => write.sequence !== sequence);
    this.#rejectCanceled();
  }

  /**
   * Determines from the record which writes were stored, and reports the results to the callers.
   *
   * @param record - undefined if there is no Lease
   */
  learn(record: StateRecord | undefined, writer: string, name: string): void {
    const own = record?.applied.get(writer);
    for (const write of this.#unconfirmed) {
      const isDone = own?.sequence === write.sequence;
      const from = isDone ? this.#kind.recall(own.from) : undefined;
      if (from !== undefined) {
        for (const notify of this.applyTo(from, write.members).settle) notify();
        this.written();
        return;
      }
      const why = isDone
        ? 'the stored result of the write cannot be parsed'
        : whyUnknown(write.on, record);
      if (why === undefined) continue;
      for (const member of write.members) member.reject(unknownOutcome(name, why));
    }
    // A write can still be stored unless the Lease has a newer version. An older version proves nothing, because it may
    // come from an API server with a stale cache.
    this.#unconfirmed = this.#unconfirmed.filter(
      ({ on }) => record?.uid === on.uid && versionOf(record.lease) <= versionOf(on.lease),
    );
    this.#rejectCanceled();
  }

  reject(name: string, error: unknown): void {
    const isUnknown = (error as { code?: unknown }).code === 'UNKNOWN_OUTCOME';
    for (const member of this.#members) {
      const isDoubtful = !isUnknown && member.isSent;
      member.reject(isDoubtful ? unknownOutcome(name, 'the call was interrupted', error) : error);
    }
  }

  /** Rejects each canceled call as soon as its operation can no longer be stored. */
  #rejectCanceled(): void {
    const sent = new Set(this.#unconfirmed.flatMap(({ members }) => members));
    for (const member of this.#members) {
      member.isSent = sent.has(member);
      if (member.cancelReason && !member.isSent) member.reject(member.cancelReason);
    }
  }
}

/** The error for a call whose write may or may not have been stored. */
export function unknownOutcome(name: string, why: string, cause?: unknown): LeaseholdError {
  return new LeaseholdError(
    'UNKNOWN_OUTCOME',
    `it is unknown whether this call changed Lease ${name} (${why}): read the state before you retry`,
    { cause },
  );
}

/**
 * Returns the reason why the outcome of a write cannot be determined, or undefined if it can. `on` is the record that
 * the write was based on, and `record` is the current record.
 */
function whyUnknown(on: StateRecord, record: StateRecord | undefined): string | undefined {
  if (record?.uid !== on.uid) return 'the Lease was deleted while a write was in flight';
  if (record.forgotten <= on.writes) return undefined;
  return 'too many other clients have written since the response was lost';
}
