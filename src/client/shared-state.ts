import type { BarrierContext } from '../primitives/state/arrival.ts';
import { barrierKind } from '../primitives/state/barrier-kind.ts';
import { Barrier, leaveAll, type BarrierOptions } from '../primitives/state/barrier.ts';
import { invalid } from '../util/errors.ts';
import { COUNTER, Counter } from '../primitives/state/counter.ts';
import { isLatchCount, Latch, latchKind, type LatchOptions } from '../primitives/state/latch.ts';
import type { Deadline } from '../primitives/state/deadline.ts';
import type { StateContext } from '../primitives/state/state-cell.ts';
import { States } from '../primitives/state/states.ts';
import { numberText } from '../util/arguments.ts';

/**
 * The maximum number of parties of a barrier. Each party needs an annotation, and all annotations must fit into one
 * Lease.
 */
const MAX_PARTIES = 500;

/** The counters, latches and barriers of one process in one namespace. */
export class SharedState {
  readonly #context: BarrierContext;
  readonly #states: States;
  readonly #waiting = new Map<Deadline, Promise<void>>();

  constructor(context: BarrierContext & StateContext) {
    this.#context = context;
    this.#states = new States(context);
  }

  counter(name: string): Counter {
    const cell = this.#states.cell(name, 'counter', COUNTER);
    return new Counter(name, cell);
  }

  latch(name: string, { count }: LatchOptions): Latch {
    if (!isLatchCount(count)) {
      throw invalid(
        `the count of a latch must be from 1 to 1,000,000,000, not ${numberText(count)}`,
      );
    }
    const cell = this.#states.cell(name, `latch ${count}`, latchKind(name, count));
    return new Latch(name, count, cell);
  }

  barrier(name: string, { parties }: BarrierOptions): Barrier {
    if (!Number.isInteger(parties) || parties < 1 || parties > MAX_PARTIES) {
      throw invalid(`a barrier must have 1 to ${MAX_PARTIES} parties, not ${numberText(parties)}`);
    }
    const cell = this.#states.cell(name, `barrier ${parties}`, barrierKind(name, parties));
    return new Barrier(name, parties, this.#context, cell, this.#waiting);
  }

  /** Rejects all waiting calls. If a call was waiting at a barrier, the barrier breaks for all other parties too. */
  async close(): Promise<void> {
    await leaveAll(this.#waiting);
    await this.#states.close();
  }
}
