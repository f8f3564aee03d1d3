import { randomBytes } from 'node:crypto';
import { EventEmitter } from 'node:events';
import type { Leasehold } from '../../client/leasehold.ts';
import { isError, isLeaseholdError } from '../../util/errors.ts';
import { checkClockOnRead } from '../../callbacks/clock-check.ts';
import type { Ended } from '../../callbacks/work-result.ts';
import type { HeldAll } from '../../primitives/hold/held-all.ts';
import type { LockAll } from '../../primitives/hold/lock-all.ts';
import { outsideOfHolds } from '../../primitives/hold/run-inside.ts';
import { MAX_LOCK_DELAY } from '../../protocol/entry.ts';
import { MARGIN } from '../../protocol/validity.ts';
import { ExecutionError, ResourceLockedError, type ExecutionStats } from './errors.ts';
import { HeldResources, resourcesByLock, Lock } from './lock.ts';
import { maxWaitMs, mergeSettings, type Settings } from './settings.ts';

export interface ExecutionResult {
  readonly attempts: readonly Promise<ExecutionStats>[];
  /** When the operation started, in milliseconds since the epoch. */
  readonly start: number;
}

/** Aborts when the routine has to stop. `error` then has the reason. */
export type RedlockAbortSignal = AbortSignal & { error?: Error };

export interface RedlockUsingContext {
  lock: Lock;
  /**
   * How often the lock was extended. Always 0: the adapter holds the lock until the routine ends, so no extension is
   * needed.
   */
  extensions: number;
}

type Routine<T> = (signal: RedlockAbortSignal, context: RedlockUsingContext) => Promise<T>;

/** The same message as in redlock, because programs may match on it. */
const QUORUM_ERROR_MESSAGE =
  'The operation was unable to achieve a quorum during its retry window.';

/**
 * The API of redlock on the locks of leasehold. See `docs/guides/migrate.md#redlocks-api`.
 *
 * It emits `error` for each lock that it fails to acquire or loses. A listener is optional.
 *
 * @example
 * ```ts
 * import { connect } from 'leasehold';
 * import { Redlock } from 'leasehold/redlock';
 *
 * const redlock = new Redlock(await connect());
 * await redlock.using(['account-17', 'account-4'], 5_000, async (signal) => {
 *   if (signal.aborted) throw signal.error;
 * });
 * await redlock.quit();
 * ```
 */
export class Redlock extends EventEmitter {
  readonly clients: Set<Leasehold>;
  readonly settings: Required<Settings>;
  readonly #client: Leasehold;

  /** @param client - the result of `connect` */
  constructor(client: Leasehold, settings?: Settings) {
    super();
    if (typeof (client as Partial<Leasehold>).lockAll !== 'function') {
      throw new TypeError('new Redlock() takes what `await connect()` returns, not Redis clients');
    }
    // Add a no-op listener, because Node throws an emitted `error` event that has no listener.
    this.on('error', () => undefined);
    this.#client = client;
    this.clients = new Set([client]);
    this.settings = mergeSettings(settings);
  }

  /** Closes the client, see {@link Leasehold.close}. */
  async quit(): Promise<void> {
    await this.#client.close();
  }

  /**
   * Locks all of the resources. The lock is released after `duration` milliseconds, unless it is extended. Nobody else
   * gets it earlier, even if this process is cut off from the API server.
   *
   * @throws ExecutionError if the retry time from {@link Settings} runs out; LeaseholdError `INVALID_ARGUMENT` if
   *   `resources` is empty
   */
  async acquire(resources: string[], duration: number, settings?: Settings): Promise<Lock> {
    checkDuration(duration);
    const lockDelay = lockDelayFor(duration, this.#client.ttlMs);
    const locks = this.#client.lockAll(resources, { lockDelay });
    let held: HeldAll;
    try {
      held = await this.#acquireAll(locks, settings);
    } catch (error) {
      throw this.#emitFailure(this.#failure(resources, error));
    }
    const holding = new HeldResources(held, this.#client.clock, duration, (reason) => {
      this.emit('error', reason);
    });
    holding.keepOnSignals(this.#client, locks);
    return this.#createLock(holding, { resources, duration, settings });
  }

  /**
   * Releases the resources.
   *
   * @throws ExecutionError if they were no longer held: the lock was lost or had expired
   */
  async release(lock: Lock, _settings?: Settings): Promise<ExecutionResult> {
    const start = Date.now();
    lock.expiration = 0;
    if (!(await resourcesByLock.get(lock)?.release()))
      throw this.#emitFailure(this.#failure(lock.resources));
    return { attempts: [this.#vote()], start };
  }

  /**
   * Keeps the resources locked for `duration` milliseconds from now. Sends no request. Use the returned lock
   * afterwards.
   *
   * @throws ExecutionError if they are no longer held, or if a signal is closing the client of a lock from `acquire`
   */
  async extend(existing: Lock, duration: number, settings?: Settings): Promise<Lock> {
    checkDuration(duration);
    const holding = resourcesByLock.get(existing);
    if (!holding || existing.expiration < this.#client.clock.wall()) {
      throw new ExecutionError('Cannot extend an already-expired lock.', []);
    }
    if (holding.isDraining) {
      throw new ExecutionError(
        'Cannot extend a lock during shutdown: stop the work and release the lock.',
        [],
      );
    }
    holding.extend(duration);
    existing.expiration = 0;
    const { resources, value } = existing;
    return Promise.resolve(this.#createLock(holding, { resources, duration, settings, value }));
  }

  /**
   * Keeps the resources locked while `routine` runs, without a time limit. If `routine` throws, its signal aborts before
   * the release.
   *
   * @returns the result of `routine`
   * @throws the error of `routine`; ExecutionError if the lock cannot be acquired, or is lost while `routine` runs
   */
  async using<T>(
    resources: string[],
    duration: number,
    settings: Settings,
    routine?: Routine<T> & Ended<T>,
  ): Promise<T>;
  async using<T>(resources: string[], duration: number, routine: Routine<T> & Ended<T>): Promise<T>;
  async using<T>(
    resources: string[],
    duration: number,
    settingsOrRoutine: Settings | Routine<T>,
    optionalRoutine?: Routine<T>,
  ): Promise<T> {
    checkDuration(duration);
    const settings = typeof settingsOrRoutine === 'function' ? undefined : settingsOrRoutine;
    const routine = optionalRoutine ?? settingsOrRoutine;
    if (typeof routine !== 'function') throw new TypeError('using() needs a routine to run');
    const controller = new AbortController();
    const signal: RedlockAbortSignal = controller.signal;
    const onAbort = (reason: Error): void => {
      // `ABORTED` means that the routine has thrown, which is no failure of the lock.
      const hasThrown = isLeaseholdError(reason, 'ABORTED');
      const failure = hasThrown ? undefined : this.#failure(resources, reason);
      signal.error = failure ?? reason;
      // Abort before emitting the event, because a listener may throw.
      controller.abort();
      if (failure) this.#emitFailure(failure);
    };
    const locks = this.#client.lockAll(resources);
    let holding: HeldResources | undefined;
    try {
      return await locks.runHolding(
        () => this.#acquireAll(locks, settings),
        (held) => {
          holding = new HeldResources(held, this.#client.clock, undefined, onAbort);
          checkClockOnRead(signal, () => held.valid);
          const lock = this.#createLock(holding, { resources, duration, settings });
          return routine(signal, { lock, extensions: 0 });
        },
      );
    } catch (error) {
      if (!holding) throw this.#emitFailure(this.#failure(resources, error));
      // As in redlock, a loss takes precedence over the error of the routine.
      if (holding.isLost && signal.error instanceof ExecutionError) throw signal.error;
      throw error;
    }
  }

  async #acquireAll(locks: LockAll, settings: Settings | undefined): Promise<HeldAll> {
    const timeout = maxWaitMs(mergeSettings(settings, this.settings));
    // Disable leasehold's check against acquiring a lock that the caller already holds. Redlock has no such check, so a
    // routine may start other work that waits for the same lock.
    const held = await outsideOfHolds(() =>
      timeout === 0 ? locks.tryAcquire() : locks.acquire({ timeout }),
    );
    if (!held) throw lockedError(locks.names);
    return held;
  }

  #createLock(holding: HeldResources, { resources, duration, settings, value }: LockParams): Lock {
    const { driftFactor } = mergeSettings(settings, this.settings);
    const drift = Math.round(driftFactor * duration) + 2;
    const end = Math.floor(this.#client.clock.wall()) + duration - drift;
    const expiration = holding.hasExpiry ? end : Infinity;
    const name = value ?? randomBytes(16).toString('hex');
    const lock = new Lock(this, resources, name, [this.#vote()], expiration, settings);
    resourcesByLock.set(lock, holding);
    return lock;
  }

  /**
   * Builds the error that redlock throws for a failed operation.
   *
   * @param cause - the reason for the failure; undefined if the resources were locked, or no longer held
   */
  #failure(resources: readonly string[], cause?: unknown): ExecutionError {
    const error = isError(cause) && !isHeldByOther(cause) ? cause : lockedError(resources, cause);
    return new ExecutionError(QUORUM_ERROR_MESSAGE, [this.#vote(error)], { cause: error });
  }

  /** Emits the failure's cause as an `error` event, and returns the failure. */
  #emitFailure(failure: ExecutionError): ExecutionError {
    this.emit('error', failure.cause);
    return failure;
  }

  #vote(error?: Error): Promise<ExecutionStats> {
    return Promise.resolve({
      membershipSize: 1,
      quorumSize: 1,
      votesFor: new Set(error ? [] : [this.#client]),
      votesAgainst: new Map(error ? [[this.#client, error]] : []),
    });
  }
}

/** The parameters of an acquisition or extension. */
interface LockParams {
  readonly resources: string[];
  readonly duration: number;
  readonly settings: Settings | undefined;
  /** The value of the lock that is being extended. */
  readonly value?: string;
}

function checkDuration(duration: number): void {
  if (!Number.isInteger(duration)) {
    throw new TypeError('Duration must be an integer value in milliseconds.');
  }
  if (duration <= 0) throw new RangeError(`Duration must be positive: it is ${String(duration)}`);
}

/**
 * A lock of `acquire()` has no signal, so its holder relies on the duration even after its session is lost. The
 * lock-delay covers what the margin between a valid session and its takeover does not.
 */
function lockDelayFor(duration: number, ttlMs: number): number {
  const seconds = Math.ceil((duration - ttlMs * MARGIN) / 1_000);
  return Math.min(Math.max(0, seconds), MAX_LOCK_DELAY) * 1_000;
}

/** Whether a wait timed out because another process held the lock, rather than because of API server errors. */
function isHeldByOther(error: Error): boolean {
  let first = error;
  while (isError(first.cause)) first = first.cause;
  return isLeaseholdError(first, 'TIMEOUT');
}

function lockedError({ length }: readonly string[], cause?: unknown): ResourceLockedError {
  return new ResourceLockedError(
    `The operation was applied to: 0 of the ${String(length)} requested resources.`,
    { cause },
  );
}
