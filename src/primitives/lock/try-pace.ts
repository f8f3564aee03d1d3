import type { Failure } from '../../kube/outcome.ts';
import { guardSaysWait } from '../../kube/principal.ts';
import { errorOf } from '../../kube/status-error.ts';
import type { Pace } from '../../kube/lease/compare-and-swap.ts';
import type { LockTarget } from './context.ts';

/** The initial backoff after a conflict. It doubles on each retry, with full jitter. */
const FIRST_REST_MS = 20;
const MOST_REST_MS = 1_000;

/** The backoff of `tryAcquire`. Retries only while the record keeps changing, and fails immediately on other errors. */
export class TryPace implements Pace {
  /**
   * Whether the guard denied a write because it does not yet see that the holders are dead. The lock then counts as
   * taken.
   */
  isHeldOff = false;
  readonly #target: LockTarget;
  #rest = FIRST_REST_MS;
  #seen: bigint | undefined;
  #unanswered: Failure | undefined;

  constructor(target: LockTarget) {
    this.#target = target;
  }

  /** Call this before each decision. Throws if a write got no response and the record is unchanged. */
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
    // Nothing to reset: each instance is used for one `tryAcquire`.
  }
}
