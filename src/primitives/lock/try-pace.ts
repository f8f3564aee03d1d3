import type { Failure } from '../../kube/outcome.ts';
import { guardSaysWait } from '../../kube/principal.ts';
import { errorOf } from '../../kube/status-error.ts';
import type { Pace } from '../../kube/lease/compare-and-swap.ts';
import type { LockTarget } from './context.ts';

/** After a conflict with others who came at the same time, doubled each time; a random part of it. */
const FIRST_REST_MS = 20;
const MOST_REST_MS = 1_000;

/** A try goes on only while the record changes. It does not wait for the end of any trouble. */
export class TryPace implements Pace {
  /** Whether the guard has refused a write, as it does not see yet that others are dead. Until then they hold. */
  isHeldOff = false;
  readonly #target: LockTarget;
  #rest = FIRST_REST_MS;
  #seen: bigint | undefined;
  #unanswered: Failure | undefined;

  constructor(target: LockTarget) {
    this.#target = target;
  }

  /** Call it before each decision. Throws if a write got no answer and the record is still the same. */
  looks(): void {
    const { view, name } = this.#target;
    if (this.#unanswered && view.version === this.#seen) {
      throw errorOf(this.#unanswered, `write lock ${name.lease}`);
    }
    this.#unanswered = undefined;
    this.#seen = view.version;
  }

  met(failure: Failure, action: string): number {
    if (action === 'write' && failure.kind === 'unknown') {
      this.#unanswered = failure;
      return this.conflict();
    }
    this.isHeldOff = failure.kind === 'refused' && guardSaysWait(failure.message);
    throw errorOf(failure, `${action} lock ${this.#target.name.lease}`);
  }

  conflict(): number {
    const delay = this.#rest * this.#target.context.parts.random();
    this.#rest = Math.min(MOST_REST_MS, this.#rest * 2);
    return delay;
  }

  over(): void {
    // It is used for one try.
  }
}
