import { holderOfEntry, reservationOwner } from '../../../diagnosis/holder/holder.ts';
import type { CasContext } from '../../../kube/lease/compare-and-swap.ts';
import { LeaseView } from '../../../kube/lease/lease-view.ts';
import { acquire } from '../../../primitives/lock/acquire.ts';
import { abortedError } from '../../../primitives/lock/acquisition.ts';
import type { Attempt, Grant, LockContext, LockTarget } from '../../../primitives/lock/context.ts';
import { describeHolders, heldBy, heldByReservation } from '../../../primitives/lock/held-by.ts';
import { release } from '../../../primitives/lock/release.ts';
import { tryOnce } from '../../../primitives/lock/try-once.ts';
import { reservedSession } from '../../../protocol/edited-reservation.ts';
import type { Entry } from '../../../protocol/entry.ts';
import { FENCE_SCALE } from '../../../protocol/fence.ts';
import type { LeaseName } from '../../../protocol/lease-name.ts';
import { recordIn, type LockRecord } from '../../../protocol/record.ts';
import {
  byGrantOrder,
  isEndless,
  reservationMetadata,
  reservationOf,
  type Reservation,
} from '../../../protocol/reservation.ts';
import { isSessionRevoked } from '../../../protocol/session-lease.ts';
import { linked } from '../../../util/abort.ts';
import { pause } from '../../../util/clock.ts';
import { invalid, isLeaseholdError, LeaseholdError } from '../../../util/errors.ts';
import { checkAdmission, convert, discard } from './conversion.ts';
import { readRecord, readRuns, type Run } from './runs.ts';
import { eventWithMessage, type Message } from '../../../util/message.ts';

/** The poll interval while another run of the owner is between its grant and its conversion. */
const POLL_MS = 500;

export interface ReserveRequest {
  readonly name: LeaseName;
  readonly owner: string;
  readonly reason?: string | undefined;
  /** Set for a semaphore: its total number of permits, of which the reservation takes one. */
  readonly permits?: number | undefined;
  readonly isSingleTry?: boolean;
  /** Ends the wait. It has no effect once the conversion has been sent. */
  readonly signal?: AbortSignal | undefined;
  /** Receives a function that describes the holder for which the call waits, from cached state only. */
  readonly onStart?: (describeWait: () => Message | undefined) => void;
}

export type ReserveResult =
  /** `existing`: another run of the owner has made the reservation. */
  | { readonly kind: 'created' | 'existing'; readonly reservation: Reservation }
  /** The single try has failed, or the signal has aborted. */
  | { readonly kind: 'taken'; readonly heldBy: Message | undefined }
  /** Somebody has ended this run, or its session has expired. */
  | { readonly kind: 'lost' };

/**
 * Waits for the lock like any client, and then makes the session endless.
 *
 * @param context - of a client with a `reservationIdentity()`, which is used for nothing else
 * @throws LeaseholdError `UNKNOWN_OUTCOME`. After any other error, this call has reserved nothing
 */
export function reserve(context: LockContext, request: ReserveRequest): Promise<ReserveResult> {
  return new ReserveCall(context, request).run();
}

class ReserveCall {
  readonly #request: ReserveRequest;
  readonly #target: LockTarget;
  readonly #cas: CasContext;
  /** Ends the wait when the owner has the lock by another run, or when the session of this run has ended. */
  readonly #obsolete = new AbortController();
  #attempt: Attempt | undefined;
  #hasReportedWait = false;
  #hasExpired = false;
  /** The last result of a read that has bypassed the view. */
  #record: LockRecord | undefined;

  constructor(context: LockContext, request: ReserveRequest) {
    const { api, deps } = context;
    const { name, permits: of } = request;
    this.#request = request;
    this.#cas = { api, clock: deps.clock };
    this.#target = {
      context,
      name,
      spec:
        of === undefined
          ? { mode: 'exclusive' }
          : { mode: 'permit', weight: 1, of, mustKeepLimit: true },
      view: new LeaseView(api, name.lease, deps),
    };
  }

  async run(): Promise<ReserveResult> {
    this.#request.onStart?.(() => this.#describeWait());
    try {
      const existing = await this.#findExisting();
      if (existing) return existing;
      await this.#checkAdmission();
      const grant = await this.#acquire();
      if (grant) return (await this.#findExisting(grant.attempt)) ?? (await this.#convert(grant));
      await this.#withdraw();
      // The API server may still be unreachable, and `unreserve` may have cancelled this run meanwhile.
      if (this.#hasExpired) return { kind: 'lost' };
      const isLost = this.#obsolete.signal.aborted;
      return (await this.#findExisting()) ?? (isLost ? { kind: 'lost' } : this.#taken());
    } catch (error) {
      if (isLeaseholdError(error, 'ABORTED')) return this.#taken();
      throw error;
    } finally {
      await this.#withdraw();
      this.#target.view.stopWatch();
    }
  }

  #taken(): ReserveResult {
    return { kind: 'taken', heldBy: heldBy(this.#target, { namesRelease: true }) };
  }

  #describeWait(): Message | undefined {
    const record = recordIn(this.#target.view.state()?.lease) ?? this.#record;
    return record && describeHolders(record, this.#target, { isWaiting: true, namesRelease: true });
  }

  /**
   * Looks for the owner's reservation. While an earlier run of the owner holds the lock, waits until that run has been
   * converted or revoked. So an owner never keeps two permits of a semaphore.
   *
   * @param own - the attempt of this run, if it is a holder
   */
  async #findExisting(own?: Attempt): Promise<ReserveResult | undefined> {
    const { name, owner, signal } = this.#request;
    for (;;) {
      const record = await readRecord(this.#cas, name.lease);
      this.#record = record;
      const holders = record?.holders.toSorted(byGrantOrder) ?? [];
      const position = own ? holders.findIndex(({ id }) => id === own.id) : holders.length;
      if (position === -1) return { kind: 'lost' };
      const runs = await readRuns(this.#cas, holders.slice(0, position), owner);
      const earlier = runs.filter(({ session }) => !isSessionRevoked(session));
      const reserved = earlier.find(({ session }) => isEndless(session));
      if (reserved) return { kind: 'existing', reservation: this.#checked(reserved) };
      if (signal?.aborted) throw abortedError();
      if (earlier.length === 0) return undefined;
      const why = this.#reportShortened(earlier);
      if (why !== undefined && this.#request.isSingleTry) return { kind: 'taken', heldBy: why };
      for (const { entry } of earlier)
        await this.#target.context.deaths.provenDeadNow(entry, name.original, signal);
      await pause(this.#cas.clock, POLL_MS, signal);
    }
  }

  /** Describes a reservation that an edit has given a TTL. The wait for it lasts longer than that for an unfinished run. */
  #reportShortened(runs: readonly Run[]): Message | undefined {
    const { api, deps } = this.#target.context;
    const { name, owner, isSingleTry } = this.#request;
    for (const { entry, session } of runs) {
      const fields = reservationOwner(reservedSession(session), { entry, lock: name.lease });
      const holder = holderOfEntry(entry, fields);
      if (holder.kind !== 'reservation' || (session.spec?.leaseDurationSeconds ?? 0) <= entry.ttl)
        continue;
      const why = heldByReservation(holder, api.namespace);
      const about = { lock: name.original, attempt: entry.id, waitedMs: 0, reservedBy: owner };
      if (!isSingleTry && !this.#hasReportedWait)
        deps.observe(eventWithMessage({ type: 'long-wait', ...about, why: why.text }, why));
      this.#hasReportedWait = true;
      return why;
    }
    return undefined;
  }

  /** Throws unless the run's reservation is of the requested kind. One permit must not pass for the whole lock. */
  #checked({ entry, session }: Run): Reservation {
    const { name, owner, permits } = this.#request;
    const reserved = `${owner} has already reserved lock ${name.original}`;
    if (entry.of !== permits) {
      const how = entry.of === undefined ? 'without --permits' : `with --permits ${entry.of}`;
      throw invalid(`${reserved} ${how}: repeat the command that way, or unreserve the lock first`);
    }
    const reservation = reservationOf(session);
    if (reservation) return reservation;
    throw new LeaseholdError(
      'UNREADABLE_RECORD',
      `${reserved}, but the token in session ${entry.session} cannot be read: unreserve the lock first`,
    );
  }

  async #checkAdmission(): Promise<void> {
    const { signal, isSingleTry: failsFast = false } = this.#request;
    const session = await this.#target.context.sessions.current(signal, { failsFast });
    if (!session) throw abortedError();
    await checkAdmission(this.#cas, session.lease, this.#reservation(0n));
  }

  /** Returns undefined if the single try has failed, or if the wait has become obsolete. */
  async #acquire(): Promise<Grant | undefined> {
    const { owner, reason, isSingleTry } = this.#request;
    const { context, view } = this.#target;
    const data = reservationMetadata(owner, reason);
    const onAttempt = (attempt: Attempt): void => this.#onAttempt(attempt);
    if (isSingleTry) return tryOnce(this.#target, this.#request.signal, data, onAttempt);
    const isOfOwner = (entry: Entry): boolean =>
      context.deaths.reservationOf(entry)?.owner === owner;
    const checkHolders = (): void => {
      if (recordIn(view.state()?.lease)?.holders.some(isOfOwner)) this.#obsolete.abort();
    };
    const { signal, unlink } = linked([this.#request.signal, this.#obsolete.signal]);
    const cleanups = [unlink, view.subscribe(checkHolders), context.deaths.subscribe(checkHolders)];
    context.sessions.watch();
    try {
      return await acquire(this.#target, signal, data, { onAttempt });
    } catch (error) {
      if (this.#obsolete.signal.aborted && isLeaseholdError(error, 'ABORTED')) return undefined;
      throw error;
    } finally {
      for (const cleanup of cleanups) cleanup();
    }
  }

  /**
   * A waiter would queue again with a new session, and so reserve the lock after `unreserve` has ended its run. An expiry
   * ends the run too, because a run that is cut off cannot see its revocation.
   */
  #onAttempt(attempt: Attempt): void {
    this.#attempt = attempt;
    const { session } = attempt;
    session.signal.addEventListener('abort', () => {
      this.#hasExpired = !session.isRevoked && !session.isDeleted;
      this.#obsolete.abort();
    });
  }

  async #convert({ attempt: { session }, version }: Grant): Promise<ReserveResult> {
    // From here on, neither this call nor the client's `close()` may release the lock.
    this.#attempt = undefined;
    await this.#target.context.sessions.detach(session);
    const reservation = this.#reservation(version);
    const isReserved = await convert(this.#cas, session.lease, reservation);
    return isReserved ? { kind: 'created', reservation } : { kind: 'lost' };
  }

  #reservation(version: bigint): Reservation {
    const { name, owner, reason } = this.#request;
    const fencingToken = String(version * FENCE_SCALE);
    return { lock: name.lease, owner, reason: reason || null, fencingToken };
  }

  /** Removes the entry of this run, unless the conversion has taken it over. */
  async #withdraw(): Promise<void> {
    const attempt = this.#attempt;
    this.#attempt = undefined;
    if (attempt?.state === 'current') await release(this.#target, attempt);
    // A waiter that `unreserve` has removed may have joined again before it noticed the revocation.
    if (attempt?.session.isRevoked) await discard(this.#cas, attempt.session.lease, attempt.lease);
  }
}
