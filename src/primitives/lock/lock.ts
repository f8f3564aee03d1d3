import type { Duration } from '../../util/duration.ts';
import { LeaseholdError } from '../../util/errors.ts';
import type { Metadata } from '../../protocol/metadata.ts';
import type { Mode } from '../../protocol/mode.ts';
import type { Status, StatusOptions } from '../../protocol/status.ts';
import type { Ended } from '../../util/work-result.ts';
import type { Held } from './held.ts';
import { enclosingHolds, runInside } from './run-inside.ts';
import { tryHold, untilHeld, type DetectDeadlock, type LockBackend } from './until-held.ts';

export interface LockOptions {
  /**
   * If the holder dies, the lock stays taken for this long, so that requests which the holder had already sent can
   * finish. Whole seconds up to an hour, 0 by default. Use the same value in all programs.
   */
  readonly lockDelay?: Duration;
}

export interface AcquireOptions {
  /** How long to wait at most, such as `'30s'`. By default, and with `Infinity`, there is no limit. */
  readonly timeout?: Duration;
  /** Stops the wait. */
  readonly signal?: AbortSignal;
  /**
   * If true, acquiring a lock inside a `run()` call on the same lock succeeds immediately. If false (the default), such
   * a nested call fails with `REENTRANT`.
   */
  readonly reentrant?: boolean;
  /**
   * Whether the wait fails with `DEADLOCK` if it is part of a deadlock. If false (the default), a deadlock only logs a
   * warning. Set this option only if the caller keeps its other locks until the wait ends: see `docs/guides/deadlocks.md`.
   */
  readonly detectDeadlock?: DetectDeadlock;
  /**
   * How long the lock may be held, such as `'10m'`. After that time, `signal` aborts with `EXPIRED`, and the lock goes
   * to the next waiter, even if the work continues. By default there is no limit. This option costs one PUT if the lock
   * is held for over a second.
   */
  readonly atMost?: Duration;
  /**
   * The purpose of the request, such as `{ change: 'CHG-4711' }`, for `leasehold describe`. The JSON may have at most
   * 256 characters, and a space counts as 6. If the lock passes between callers in one process, the new caller's
   * metadata is written after one second. That write costs one PUT.
   */
  readonly metadata?: Metadata;
}

export interface ReleaseRequest {
  /** The reason for the request, shown to the holder and in its log. At most 256 characters. */
  readonly reason?: string;
}

export type TryOptions = Pick<AcquireOptions, 'signal' | 'reentrant' | 'atMost' | 'metadata'>;

/**
 * A lock between processes, granted in the order of arrival. If the holder dies, the next waiter gets it after a TTL.
 * Create it with {@link Leasehold.lock}.
 */
export class Lock {
  readonly name: string;
  /** @internal The key under which {@link enclosingHolds} stores a hold of this lock. */
  readonly holdKey: string;
  /** The `holdKey` of the same lock in the opposite mode: the read lock for a write lock, and the reverse. */
  readonly #otherModeKey: string;
  readonly #backend: LockBackend;

  /**
   * @internal
   * @param where - a string that is unique to this lock within the process
   */
  constructor(name: string, mode: Mode, backend: LockBackend, where: string) {
    this.name = name;
    this.#backend = backend;
    this.holdKey = `${mode} ${where}`;
    this.#otherModeKey = `${mode === 'exclusive' ? 'shared' : 'exclusive'} ${where}`;
  }

  /**
   * Holds the lock while `work` runs, and releases it afterwards.
   *
   * `work` should stop when `signal` aborts: another process can get the lock soon.
   *
   * @example
   * ```ts
   * await leasehold.lock('invoices').run(async ({ signal, fence }) => {
   *   await sendInvoices({ signal, fence });
   * });
   * ```
   * @throws what `work` throws; LeaseholdError `LOST` if the lock was lost while `work` ran; and the errors of
   * {@link Lock.acquire}
   */
  async run<T>(
    work: ((held: Held) => T | Promise<T>) & Ended<T>,
    options: AcquireOptions = {},
  ): Promise<T> {
    return this.#backend.tasks.run(`lock ${this.name}`, async () => {
      const held = await this.acquire(options);
      try {
        return await runInside(new Map([[this.holdKey, held]]), () => work(held));
      } finally {
        await held.release();
      }
    });
  }

  /**
   * Waits for the lock. Release it with {@link Held.release}, or declare it with `await using`.
   *
   * @throws LeaseholdError `TIMEOUT`, `ABORTED`, `REENTRANT`, `DEADLOCK`, `CLOSED`, `INVALID_ARGUMENT`,
   * `FOREIGN_LEASE`, `UNREADABLE_RECORD`, `PERMITS_DISAGREE`, `FORBIDDEN`, `NAMESPACE_NOT_FOUND`,
   * `NAMESPACE_TERMINATING` or `API_ERROR`. Retries while the API server cannot be reached.
   */
  async acquire(options: AcquireOptions = {}): Promise<Held> {
    return await this.acquireWhileHolding([], options);
  }

  /**
   * @internal
   * @param acquired - the locks that the same `lockAll()` call has already acquired; that call releases them on failure
   */
  acquireWhileHolding(acquired: readonly Held[], options: AcquireOptions): Promise<Held> {
    return untilHeld(this.#backend, options, this.#requestOf(options, acquired));
  }

  /**
   * Takes the lock if it is free. Resolves with undefined if the lock is already held. If the holder seems dead, the
   * call waits up to one TTL to confirm the death. The call then also waits for the holder's `lockDelay`.
   *
   * @throws LeaseholdError as {@link Lock.acquire}, except `TIMEOUT` and `DEADLOCK`; also `API_UNREACHABLE`, within about
   * 5 s if the API server does not respond
   */
  async tryAcquire(options: TryOptions = {}): Promise<Held | undefined> {
    return tryHold(this.#backend, options, this.#requestOf(options));
  }

  /**
   * Asks the current holders to release the lock: their `held.releaseRequested` aborts. Each holder decides whether to release.
   * See `docs/reference/locks.md`.
   *
   * @returns the number of holders: 0 if the lock is free
   * @throws LeaseholdError `INVALID_ARGUMENT`, `FOREIGN_LEASE`, `FORBIDDEN`, `NAMESPACE_NOT_FOUND`, `API_UNREACHABLE`
   * or `API_ERROR`
   */
  async requestRelease(request: ReleaseRequest = {}): Promise<number> {
    return this.#backend.requestRelease(request.reason);
  }

  /**
   * Returns the holders and waiters of the lock. The result may already be outdated when it arrives: use it for
   * display, and {@link Lock.tryAcquire} for decisions.
   *
   * Sends one GET for the lock, and one for the session of each process that holds it or waits. For a lock on a lock
   * server, a request to that server replaces the first GET.
   *
   * @example
   * ```ts
   * const { held, holders, waiting } = await leasehold.lock('invoices').status();
   * console.log(held ? `${holders[0]?.process} has it, ${waiting} wait` : 'free');
   * ```
   * @throws LeaseholdError `ABORTED`, `CLOSED`, `FOREIGN_LEASE`, `FORBIDDEN`, `API_UNREACHABLE`, `SERVER_UNREACHABLE`
   * or `API_ERROR`
   */
  async status(options: StatusOptions = {}): Promise<Status> {
    return this.#backend.status(options);
  }

  #requestOf({ reentrant = false }: TryOptions, acquired: readonly Held[] = []) {
    return { what: `lock ${this.name}`, outer: () => this.#outer(reentrant), acquired };
  }

  /**
   * If an enclosing `run()` call already holds this lock, returns a handle that shares the lock with that call.
   * Otherwise returns undefined.
   *
   * @throws LeaseholdError `REENTRANT` instead of sharing, unless `reentrant` is set; `DEADLOCK` if an enclosing call
   *   holds the lock in the opposite mode
   */
  #outer(reentrant: boolean): Held | undefined {
    const enclosing = enclosingHolds.getStore();
    const outer = enclosing?.get(this.holdKey);
    if (!outer?.valid) {
      this.#checkOtherMode(enclosing);
      return undefined;
    }
    if (reentrant) return reentrantHold(outer);
    throw new LeaseholdError(
      'REENTRANT',
      `lock ${this.name} is already held by an enclosing run(), so this call would wait for itself: reuse the lock of the outer run(), or set reentrant: true`,
    );
  }

  /**
   * Throws if an enclosing `run()` call holds this lock in the opposite mode (read or write). Acquiring the lock would
   * then deadlock.
   */
  #checkOtherMode(enclosing: ReadonlyMap<unknown, Held> | undefined): void {
    if (!enclosing?.get(this.#otherModeKey)?.valid) return;
    throw new LeaseholdError(
      'DEADLOCK',
      `lock ${this.name} is held in the other mode by an enclosing run(), so this call would wait for itself: to write, take the write lock from the start or release the read lock first; to read after a write, use downgrade()`,
    );
  }
}

/**
 * Creates the handle for a reentrant call. The handle mirrors the state of `outer`, but its `release()` does nothing.
 */
function reentrantHold(outer: Held): Held {
  const release = (): Promise<void> => Promise.resolve();
  return {
    name: outer.name,
    fence: outer.fence,
    get valid() {
      return outer.valid;
    },
    get validFor() {
      return outer.validFor;
    },
    get signal() {
      return outer.signal;
    },
    get releaseRequested() {
      return outer.releaseRequested;
    },
    release,
    [Symbol.asyncDispose]: release,
  };
}
