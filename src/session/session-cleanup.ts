import type { Announcer } from '../kube/lease/announcer.ts';
import { compareAndSwap, type Backoff } from '../kube/lease/compare-and-swap.ts';
import type { LeaseApi } from '../kube/lease/lease-api.ts';
import { RetryPolicy } from '../kube/lease/retry-policy.ts';
import type { Outcome } from '../kube/outcome.ts';
import { errorOf } from '../kube/status-error.ts';
import { Urgency } from '../kube/transport/urgency.ts';
import { microTime, type Lease } from '../protocol/lease.ts';
import { asRevoked, isSessionRevoked } from '../protocol/session-lease.ts';
import { isAborted, unlessAborted } from '../util/abort.ts';
import { pause } from '../util/clock.ts';
import type { Deps } from '../util/deps.ts';
import { sessionTimes, type Session } from './session.ts';

const LIMITS = { lane: 'heartbeats', deadline: 3_000 } as const;
/** As long as the slowest write under which a session with the default TTL survives. `close()` waits for it. */
const WRITE_LIMITS = { ...LIMITS, deadline: 6_000 };
/**
 * The maximum number of tries to delete the Lease of an ended session, with one try per TTL. If all tries fail, the
 * operator deletes the Lease.
 */
const MAX_DELETE_ATTEMPTS = 10;
const MAX_TRIES = 5;

interface ShutdownSignals {
  /** Aborts when `close()` is called. */
  readonly closing: AbortSignal;
  /** Aborts after that, when all work under the locks has stopped. */
  readonly drained: AbortSignal;
}

/** Deletes or revokes the sessions of this process that accept no more attempts. */
export class SessionCleanup {
  readonly #api: LeaseApi;
  readonly #deps: Deps;
  readonly #announcer: Announcer;
  readonly #closing: AbortSignal;
  readonly #drained: AbortSignal;

  constructor(api: LeaseApi, deps: Deps, announcer: Announcer, signals: ShutdownSignals) {
    this.#api = api;
    this.#deps = deps;
    this.#announcer = announcer;
    this.#closing = signals.closing;
    this.#drained = signals.drained;
  }

  /**
   * Waits until all locks of the session are released. For a lost session, waits until the TTL is over instead. That
   * gives the application time to stop the work that the locks protect. `close()` ends either wait early, but for an
   * expired session only after all work has stopped.
   */
  async untilUnused(session: Session): Promise<void> {
    const { clock } = this.#deps;
    await unlessAborted(unlessAborted(session.untilIdle(), session.signal), this.#closing);
    if (!session.valid) {
      const until = session.validUntil + sessionTimes(session.ttl).margin;
      const signal = session.isDeleted || session.isRevoked ? this.#closing : this.#drained;
      await pause(clock, Math.max(0, until - clock.now()), signal);
    }
  }

  /**
   * Deletes the session's Lease. If a lock may still refer to the session, revokes the session now and deletes the
   * Lease one TTL later.
   */
  async remove(session: Session): Promise<void> {
    // The deletion or revocation below uses compare-and-swap, so it is safe even if a renewal is still pending.
    await session.end();
    const left = await this.#removeOrRevoke(session, session.lease);
    const deleted = left === undefined;
    // If someone else deleted the session, locks may still refer to the session. So do not report the session's end to
    // the supervisor yet. If this process dies, the supervisor can then release those locks without waiting a TTL.
    const isReferenced = session.isDeleted && !session.idle;
    if (!isReferenced) this.#announceEnd(session, left);
    this.#deps.observe({ type: 'session-ended', session: session.name, deleted });
    if (left ?? isReferenced) void this.#deleteLater(session, left ?? session.lease);
  }

  /** Deletes a session one TTL after its revocation, when all observers have seen the revocation. */
  async #deleteLater(session: Session, lease: Lease): Promise<void> {
    const signal = this.#closing;
    let left: Lease | undefined = lease;
    for (let round = 0; left && round < MAX_DELETE_ATTEMPTS; round += 1) {
      await pause(this.#deps.clock, session.ttl * 1_000, signal);
      if (isAborted(signal)) return;
      left = await this.#removeOrRevoke(session, left, isSessionRevoked(left));
      this.#announceEnd(session, left);
    }
  }

  #announceEnd({ name }: Session, left: Lease | undefined): void {
    if (!left || isSessionRevoked(left)) this.#announcer.sessionEnded(name);
  }

  /**
   * Deletes the session. Revokes the session instead if a lock may still contain one of the session's entries, or if a
   * delayed request may still add one.
   *
   * @param lease - the last known state of the session's Lease
   * @param isOld - whether the session has been revoked for a TTL, so that all observers have seen the revocation
   * @returns the revoked Lease, the last known Lease if the write failed, or undefined if the Lease is gone
   */
  async #removeOrRevoke(session: Session, lease: Lease, isOld = false): Promise<Lease | undefined> {
    const { clock } = this.#deps;
    const shutdownSignal = this.#closing;
    const urgency = Urgency.unlimitedWhile(() => !shutdownSignal.aborted);
    const retries = { urgency, retriedUntil: shutdownSignal };
    const backOff = (): Promise<void> | undefined =>
      shutdownSignal.aborted ? undefined : this.#api.waitOutBackoff(urgency, shutdownSignal);
    const get = async (name: string): Promise<Outcome<Lease>> => {
      await backOff();
      return this.#api.get(name, { ...LIMITS, ...retries });
    };
    const api = { ...this.#api, get };
    const writeLimits = { ...WRITE_LIMITS, ...retries };
    const retryPolicy = RetryPolicy.silent({ api, clock }, session.name);
    const backoff: Backoff = {
      onFailure: (failure, action) => {
        // Do not retry reads during shutdown. If an API server outage caused the session's loss, retries would block
        // `close()` until the outage ends.
        if (shutdownSignal.aborted && action === 'read')
          throw errorOf(failure, `read ${session.name}`);
        return retryPolicy.onFailure(failure, action);
      },
      onConflict: () => retryPolicy.onConflict(),
      reset: () => retryPolicy.reset(),
    };
    const backingOff = backOff();
    if (backingOff) await backingOff;
    // If the outage lasts, start with a read, whose timeout delays `close()` less than that of a write.
    const known = backingOff && this.#api.outage() ? undefined : { lease };
    let left = lease;
    let tries = 0;
    const context = { api, clock, retryPolicy: backoff, shutdownSignal, timeoutMs: Infinity };
    return compareAndSwap<Lease | undefined>(context, session.name, known, (found) => {
      if (found?.metadata.uid !== session.uid) return { result: undefined };
      left = found;
      // Limit the number of tries. The API server may serve reads while all writes fail, and this loop would then never
      // end.
      tries += 1;
      if (tries > MAX_TRIES) return { result: found };
      if (session.settled || (isOld && isSessionRevoked(found))) {
        return { write: () => api.remove(found, writeLimits), done: () => undefined };
      }
      if (isSessionRevoked(found)) return { result: found };
      const revoked = asRevoked(found, microTime(clock.wall()));
      return {
        write: () => api.replace(revoked, writeLimits),
        done: (response) => response as Lease,
      };
    }).catch(() => left);
  }
}
