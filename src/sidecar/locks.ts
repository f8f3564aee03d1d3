import { linked } from '../util/abort.ts';
import { atMostOf, milliseconds, type Duration } from '../util/duration.ts';
import { LeaseholdError, invalid } from '../util/errors.ts';
import { lockDelaySeconds } from '../protocol/lock-delay.ts';
import type { Held, Leasehold, Lock, Metadata, Semaphore } from '../index.ts';
import { asHold, heldAtMost } from '../primitives/hold/hold.ts';
import { JobClock } from '../primitives/schedule/job-clock.ts';
import type { ClaimSpec } from './claim.ts';

/** The timeout for the write that stores when the `atLeast` interval ends. */
const STORE_TIMEOUT_MS = 10_000;
/** The time that a request gets to take a free lock, even if its `wait` is shorter. */
const FIRST_TRY_MS = 1_000;

export interface LockAddress {
  readonly name: string;
  /** The service name of the lock servers. Undefined if the lock is stored in a Lease. */
  readonly service?: string;
}

/** Parameters of the HTTP operation `acquire`. */
export interface LockRequest extends LockAddress {
  readonly wait: Duration;
  readonly metadata?: Metadata;
  readonly mode?: 'read' | 'write';
  readonly permits?: number;
  readonly atMost?: Duration;
  readonly atLeast?: Duration;
  readonly lockDelay?: Duration;
}

/**
 * Returns a unique, readable key for the lock. A lock name can be any text, but keys cannot collide: the service name
 * comes last and has no spaces.
 */
export function lockOf({ name, service }: LockAddress): string {
  return service === undefined ? `lock ${name}` : `served lock ${name} on lock server ${service}`;
}

/** Acquires locks, read-write locks and semaphore permits for the sidecar's client programs. */
export class Locks {
  readonly #leasehold: Leasehold;
  readonly #wallClock: JobClock;

  constructor(leasehold: Leasehold) {
    this.#leasehold = leasehold;
    this.#wallClock = new JobClock(leasehold.clock);
  }

  lock(address: LockAddress): Lock {
    return this.#backend(address).lock(address.name);
  }

  /** @throws LeaseholdError `INVALID_ARGUMENT` */
  claimSpec(request: LockRequest): ClaimSpec {
    const { name, mode, permits, metadata } = request;
    const timeout = milliseconds(request.wait, 'wait');
    const atMost = atMostOf(request.atMost);
    const atLeast = atLeastOf(request, timeout, atMost);
    const lockDelay = (lockDelaySeconds(request.lockDelay) ?? 0) * 1_000;
    if (mode && permits !== undefined)
      throw invalid('set the parameter mode or the parameter permits, not both');
    const backend = this.#backend(request);
    const lock =
      permits === undefined
        ? backend.readWriteLock(name, { lockDelay })[mode ?? 'write']
        : backend.semaphore(name, { permits, lockDelay });
    const acquire = async (signal: AbortSignal): Promise<Held> => {
      const requestedAt = this.#leasehold.clock.now();
      const options = { signal, ...(metadata && { metadata }) };
      const held = await (timeout > 0
        ? this.#wait(lock, timeout, options)
        : lock.tryAcquire(options));
      if (!held) throw new LeaseholdError('TIMEOUT', `somebody else holds ${lockOf(request)}`);
      try {
        if (atLeast !== undefined) await this.#reserve(request, atLeast, requestedAt, signal);
      } catch (error) {
        await held.release();
        throw error;
      }
      // Start the `atMost` timer only now. Otherwise the API requests in `#reserve()` would use up part of the client's
      // time with the lock.
      return heldAtMost(asHold(held), atMost);
    };
    const requestedMode = permits === undefined ? (mode ?? 'write') : `${permits} permits`;
    return { lock: lockOf(request), mode: requestedMode, lockDelayMs: lockDelay, acquire };
  }

  /** Waits for the lock. A short wait starts with a try, so that the API server's latency does not use it up. */
  async #wait(
    lock: Lock | Semaphore,
    timeout: number,
    options: { readonly signal: AbortSignal; readonly metadata?: Metadata },
  ): Promise<Held> {
    if (timeout < FIRST_TRY_MS) {
      const limit = new AbortController();
      const cancel = this.#leasehold.clock.schedule(FIRST_TRY_MS, () => limit.abort());
      const { signal, unlink } = linked([options.signal, limit.signal]);
      try {
        const held = await lock.tryAcquire({ ...options, signal });
        if (held) return held;
      } catch (error) {
        if (!limit.signal.aborted) throw error;
      } finally {
        cancel();
        unlink();
      }
    }
    // With a plain number, the library's error would give advice on units that is wrong for other languages.
    return lock.acquire({ ...options, timeout: `${Math.ceil(timeout)}ms` });
  }

  /**
   * Implements `atLeast`, the minimum time between two acquisitions. Checks that the previous holder's interval has
   * passed, and stores the end of the new interval. The caller must hold the lock.
   *
   * A separate counter stores the end as Unix time in ms. The lock cannot store this time, because the lock is released
   * when the holder's Pod ends.
   *
   * @throws LeaseholdError `TIMEOUT` if the previous holder's `atLeast` has not passed
   */
  async #reserve(
    address: LockAddress,
    atLeast: number,
    requestedAt: number,
    signal: AbortSignal,
  ): Promise<void> {
    const { name, service } = address;
    const prefix = service === undefined ? 'at-least-of-' : `at-least-on-${service}/`;
    const counter = this.#leasehold.counter(prefix + name);
    const sentAt = this.#leasehold.clock.now();
    const status = await counter.status({ signal });
    const reservedUntil = Number(status.state);
    if (reservedUntil === 0 && atLeast === 0) return;
    // Get the API server's time from a status. A status has that time only if its Lease exists. So use the lock's
    // status if the counter does not exist yet.
    const { serverTime } =
      reservedUntil === 0 ? await this.lock(address).status({ signal }) : status;
    this.#wallClock.sync(Date.parse(serverTime), sentAt);
    // Count from the request, because a takeover from a dead holder delays the grant by a TTL. The interval would then
    // cover the next tick, and a second request of the same tick could outwait it.
    const start = this.#wallClock.now() - (this.#leasehold.clock.now() - requestedAt);
    if (start >= reservedUntil) {
      if (atLeast === 0) return;
      const options = { signal, timeout: STORE_TIMEOUT_MS };
      if (await counter.compareAndSet(reservedUntil, Math.ceil(start + atLeast), options)) return;
    }
    const message = `${lockOf(address)} is still reserved: the minimum hold time (atLeast) of its last holder has not passed`;
    throw new LeaseholdError('TIMEOUT', message);
  }

  #backend({ service }: LockAddress): Pick<Leasehold, 'lock' | 'readWriteLock' | 'semaphore'> {
    return service === undefined ? this.#leasehold : this.#leasehold.server(service);
  }
}

function atLeastOf(request: LockRequest, wait: number, atMost = Infinity): number | undefined {
  if (request.atLeast === undefined) return undefined;
  const atLeast = milliseconds(request.atLeast, 'atLeast');
  if (wait > 0) throw invalid('atLeast needs wait=0');
  if (request.mode === 'read' || request.permits !== undefined) {
    throw invalid(
      'the parameter atLeast works only with an exclusive lock: leave out mode=read and permits',
    );
  }
  if (atLeast > atMost) throw invalid('atLeast must not be longer than atMost');
  return atLeast;
}
