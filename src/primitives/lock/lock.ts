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
   * finish. Whole seconds up to an hour, 0 by default. Use the same value in all programs; see `docs/locks.md`.
   */
  readonly lockDelay?: Duration;
}

export interface AcquireOptions {
  /** How long to wait at most, such as `'30s'`. By default, and with `Infinity`, there is no limit. */
  readonly timeout?: Duration;
  /** Stops the wait. */
  readonly signal?: AbortSignal;
  /**
   * If true, a call inside `run()` of the same lock shares the outer hold instead of failing with `REENTRANT`. False by
   * default.
   */
  readonly reentrant?: boolean;
  /**
   * Whether the wait fails with `DEADLOCK` if it is part of a deadlock. False by default: then only a warning is
   * logged. Set it only if the caller keeps its other locks until the wait ends: see `docs/deadlocks.md`.
   */
  readonly detectDeadlock?: DetectDeadlock;
  /**
   * How long the lock may be held, such as `'10m'`. Then `signal` aborts with `EXPIRED`, and the lock goes to the next
   * waiter, even if the work continues. By default there is no limit. If the lock is held for over a second, this costs
   * one PUT.
   */
  readonly atMost?: Duration;
  /**
   * Who wants the lock and why, such as `{ change: 'CHG-4711' }`, for `leasehold describe`. At most 256 characters as
   * JSON, in which a space counts as 6. When the lock is handed over within a process, the next caller's metadata
   * appears only if it holds the lock for over a second, which costs one PUT.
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
   * @param acquired - holds that the same call has acquired, and releases if it fails
   */
  acquireWhileHolding(acquired: readonly Held[], options: AcquireOptions): Promise<Held> {
    return untilHeld(this.#backend, options, this.#requestOf(options, acquired));
  }

  /**
   * Takes the lock if it is free. Resolves with undefined if it is taken. If the holder seems to be dead, the call
   * waits for up to one TTL to be sure, and then for the holder's `lockDelay`.
   *
   * @throws LeaseholdError as {@link Lock.acquire}, except `TIMEOUT` and `DEADLOCK`; also `API_UNREACHABLE`
   */
  async tryAcquire(options: TryOptions = {}): Promise<Held | undefined> {
    return tryHold(this.#backend, options, this.#requestOf(options));
  }

  /**
   * Asks the current holders to release the lock: their `held.releaseRequested` aborts. They decide whether to do it.
   * See `docs/locks.md`.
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
   * Returns the hold of an enclosing `run()` call on this lock, for a reentrant call to share. Undefined if there is
   * none.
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
      `lock ${this.name} is already held by an enclosing run(), so this call would wait for itself: pass the outer hold along, or set reentrant: true`,
    );
  }

  /**
   * Throws for a write lock inside a read lock of the same name, or the reverse, because the call would wait for
   * itself.
   */
  #checkOtherMode(enclosing: ReadonlyMap<unknown, Held> | undefined): void {
    if (!enclosing?.get(this.#otherModeKey)?.valid) return;
    throw new LeaseholdError(
      'DEADLOCK',
      `lock ${this.name} is held in the other mode by an enclosing run(), so this call would wait for itself: to write, take the write lock from the start or release the read lock first; to read after a write, use downgrade()`,
    );
  }
}

/** The hold of a reentrant call. It mirrors the outer hold, but releasing it does nothing. */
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
