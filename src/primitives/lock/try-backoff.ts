import type { Failure } from '../../kube/outcome.ts';
import { isTemporaryGuardDenial } from '../../kube/principal.ts';
import { errorOf } from '../../kube/status-error.ts';
import type { Backoff } from '../../kube/lease/compare-and-swap.ts';
import type { LockTarget } from './context.ts';

/** The initial backoff after a conflict. It doubles on each retry, with full jitter. */
const INITIAL_BACKOFF_MS = 20;
const MAX_BACKOFF_MS = 1_000;

/**
 * The backoff of `tryAcquire()`. Retries a write only if the Lease has changed meanwhile, and fails immediately on
 * other errors.
 */
export class TryBackoff implements Backoff {
  /**
   * Whether the guard (admission policy) denied the removal of dead holders, because the guard does not yet see them as
   * dead. `tryAcquire()` then reports the lock as taken.
   */
  isDeniedByGuard = false;
  readonly #target: LockTarget;
  #backoffMs = INITIAL_BACKOFF_MS;
  #lastVersion: bigint | undefined;
  #unconfirmedWrite: Failure | undefined;

  constructor(target: LockTarget) {
    this.#target = target;
  }

  /** Throws if the last write got no response and the Lease has not changed since. Call it before each try. */
  checkProgress(): void {
    const { view, name } = this.#target;
    if (this.#unconfirmedWrite && view.version === this.#lastVersion) {
      throw errorOf(this.#unconfirmedWrite, `write lock ${name.lease}`);
    }
    this.#unconfirmedWrite = undefined;
    this.#lastVersion = view.version;
  }

  onFailure(failure: Failure, action: string): number {
    if (action === 'write' && failure.kind === 'unknown') {
      this.#unconfirmedWrite = failure;
      return this.onConflict();
    }
    this.isDeniedByGuard = failure.kind === 'refused' && isTemporaryGuardDenial(failure.message);
    throw errorOf(failure, `${action} lock ${this.#target.name.lease}`);
  }

  onConflict(): number {
    const delay = this.#backoffMs * this.#target.context.deps.random();
    this.#backoffMs = Math.min(MAX_BACKOFF_MS, this.#backoffMs * 2);
    return delay;
  }

  reset(): void {
    // Nothing to reset: each instance is used for one `tryAcquire()` call.
  }
}
