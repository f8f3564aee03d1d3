import type { AsyncResource } from 'node:async_hooks';
import { versionOf } from '../../protocol/lease.ts';
import type { StateRecord } from '../../protocol/state.ts';
import { LeaseholdError } from '../../util/errors.ts';
import type { StateKind } from './state-lease.ts';

export interface Pending<Operation, Result> {
  readonly operation: Operation;
  /** That of its caller. */
  readonly context: AsyncResource;
  /** Whether a caller that gives up after the operation was sent still waits for its outcome. */
  readonly isSeenThrough: boolean;
  /** Whether the API server may have stored a write that contains it, or may still do so. */
  isSent: boolean;
  /** Why the caller has given up. Then the operation is not sent again. */
  givenUp: Error | undefined;
  isOver: boolean;
  resolve(result: Result): void;
  reject(error: unknown): void;
}

/** The next state, and the functions that answer the callers once it is stored. */
interface Applied<State> {
  readonly state: State;
  readonly settle: readonly (() => void)[];
}

interface Doubt<Operation, Result> {
  readonly sequence: number;
  /** The record that it replaces. The API server stores it on top of this version or never. */
  readonly on: StateRecord;
  readonly members: readonly Pending<Operation, Result>[];
}

/**
 * The operations that one write contains, and earlier writes of them whose outcome is unknown. At most one of these
 * writes was stored. As long as any of them may still be, the next write replaces the same version. It leaves out the
 * operations whose callers have given up, and may contain none.
 */
export class Batch<State, Operation, Result> {
  readonly #kind: StateKind<State, Operation, Result>;
  #members: Pending<Operation, Result>[] = [];
  #doubts: Doubt<Operation, Result>[] = [];

  constructor(kind: StateKind<State, Operation, Result>) {
    this.#kind = kind;
  }

  get isInDoubt(): boolean {
    return this.#doubts.length > 0;
  }

  /** Whether all callers have their answers, and no write can still take effect. */
  get isOver(): boolean {
    return !this.isInDoubt && this.#members.every(({ isOver }) => isOver);
  }

  /**
   * Adds waiting operations and removes those that are over.
   *
   * @returns whether any was added
   */
  take(waiting: Pending<Operation, Result>[]): boolean {
    this.#members = this.#members.filter(({ isOver }) => !isOver);
    const most = this.#kind.isAlone ? 1 : Number.POSITIVE_INFINITY;
    const added = waiting.splice(0, most - this.#members.length).filter(({ isOver }) => !isOver);
    this.#members.push(...added);
    return added.length > 0;
  }

  get wanted(): readonly Pending<Operation, Result>[] {
    return this.#members.filter(({ isOver, givenUp }) => !isOver && !givenUp);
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

  /** A write of the wanted operations is sent. {@link written} or {@link notWritten} follows once its outcome is known. */
  sending(sequence: number, on: StateRecord): void {
    const members = this.wanted;
    for (const member of members) member.isSent = true;
    this.#doubts.push({ sequence, on, members });
  }

  /** The last write was stored, so no earlier one can be. */
  written(): void {
    this.#doubts = [];
    this.#answerUnsent();
  }

  /** That write was not stored, and never will be. */
  notWritten(sequence: number): void {
    this.#doubts = this.#doubts.filter((doubt) => doubt.sequence !== sequence);
    this.#answerUnsent();
  }

  /**
   * Finds out from the record which writes were stored, and answers the callers of their operations.
   *
   * @param record - undefined if there is no Lease
   */
  learn(record: StateRecord | undefined, writer: string, name: string): void {
    const own = record?.applied.get(writer);
    for (const doubt of this.#doubts) {
      const isDone = own?.sequence === doubt.sequence;
      const from = isDone ? this.#kind.recall(own.from) : undefined;
      if (from !== undefined) {
        for (const tell of this.applyTo(from, doubt.members).settle) tell();
        this.written();
        return;
      }
      const why = isDone
        ? 'what the record says of it cannot be read'
        : lostTrack(doubt.on, record);
      if (why === undefined) continue;
      for (const member of doubt.members) member.reject(unknownOutcome(name, why));
    }
    // A server whose cache is behind may return an older version.
    this.#doubts = this.#doubts.filter(
      ({ on }) => record?.uid === on.uid && versionOf(record.lease) <= versionOf(on.lease),
    );
    this.#answerUnsent();
  }

  reject(name: string, error: unknown): void {
    const isUnknown = (error as { code?: unknown }).code === 'UNKNOWN_OUTCOME';
    for (const member of this.#members) {
      const isDoubtful = !isUnknown && member.isSent;
      member.reject(isDoubtful ? unknownOutcome(name, 'it was given up', error) : error);
    }
  }

  /** Answers callers that have given up, if no write with their operation can still be stored. */
  #answerUnsent(): void {
    for (const member of this.#members) {
      member.isSent = this.#doubts.some(({ members }) => members.includes(member));
      if (member.givenUp && !member.isSent) member.reject(member.givenUp);
    }
  }
}

/** The API server may have stored a write of this call. */
export function unknownOutcome(name: string, why: string, cause?: unknown): LeaseholdError {
  return new LeaseholdError(
    'UNKNOWN_OUTCOME',
    `whether Lease ${name} was changed by this call is not known (${why}): look before you call again`,
    { cause },
  );
}

/** Why nobody can find out whether a write on top of `on` was stored; undefined if the record shows it. */
function lostTrack(on: StateRecord, record: StateRecord | undefined): string | undefined {
  if (record?.uid !== on.uid) return 'it was deleted while a write was on its way';
  if (record.forgotten <= on.writes) return undefined;
  return 'too many others have written since an answer was lost';
}
