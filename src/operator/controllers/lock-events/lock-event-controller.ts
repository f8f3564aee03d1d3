import { REVOKER } from '../../../kube/lease/lease-api.ts';
import { isMissing } from '../../../kube/outcome.ts';
import type { Lease } from '../../../protocol/lease.ts';
import { isSessionRevoked, isSession, revokerOf } from '../../../protocol/session-lease.ts';
import { sessionState } from '../../../session/session-state.ts';
import { isAborted } from '../../../util/abort.ts';
import { pause } from '../../../util/clock.ts';
import type { HolderChange } from '../../cache/holder-changes.ts';
import { sessionOf, type CachedEntry, type SessionRef } from '../../cache/lock-store.ts';
import type { StuckQueue } from '../../cache/stuck-queues.ts';
import type { Context } from '../../context.ts';
import type { Controller } from '../controller.ts';
import { lockRef, type PodRef, type Report, type StuckBehind } from '../../events/report.ts';
import { RateLimiter } from '../../rate-limiter.ts';

/** A grant gets an Event only after a wait this long. Most waits take milliseconds. */
const LONG_WAIT_MS = 1_000;
/**
 * A hold that ends by revocation has lasted at least this fraction of the TTL, because the last renewal is at most a
 * third of the TTL before the grant.
 */
const MIN_HOLD_FRACTION = 2 / 3;
const STUCK_CHECK_INTERVAL_MS = 15_000;
/** A queue that is still stuck is reported again after this time. */
const REMIND_MS = 3_600_000;
/** These reads are only needed for reports, so their rate limit is low. */
const READ_RATE = { burst: 20, perSecond: 5 };
const MAX_PENDING = 100;

type EndedHold = Extract<HolderChange, { type: 'ended' }>;
type LossCause = Pick<Extract<Report, { type: 'lost' }>, 'how' | 'by'>;

const ENDED_BY_SUPERVISOR: LossCause = { how: 'ended', by: REVOKER.supervisor };

/**
 * Reports notable changes of locks: grants after a long wait, lost locks, and stuck queues. It never writes a Lease.
 * Most holds end with a release and need no request. If the cause is unclear, it reads the holder's session, a few
 * times per second at most.
 */
export class LockEventController implements Controller<EndedHold> {
  readonly #context: Context;
  readonly #rate: RateLimiter;
  /** How many ended holds are queued for {@link reconcile}. */
  #pending = 0;
  #lastReconcile = Promise.resolve();
  /** For each stuck queue, when to report it again. */
  readonly #remindAt = new Map<string, number>();

  constructor(context: Context) {
    this.#context = context;
    this.#rate = new RateLimiter(context.clock, READ_RATE);
  }

  async run(signal: AbortSignal): Promise<void> {
    this.#context.holderChanges.subscribe((change) => {
      if (change.type === 'granted') this.#onGranted(change);
      else this.#onEnded(change, signal);
    }, signal);
    await this.#pollStuckQueues(signal);
    await this.#lastReconcile;
  }

  #onGranted({ lock, entry, waitedMs = 0 }: Extract<HolderChange, { type: 'granted' }>): void {
    if (waitedMs < LONG_WAIT_MS) return;
    const pod = this.#podNamed(lock.namespace, entry);
    const { session } = entry;
    this.#context.report({ type: 'acquired', ...lockRef(lock), session, pod, waitedMs });
  }

  #onEnded(change: EndedHold, signal: AbortSignal): void {
    if (!mayBeLost(change) || this.#context.settler.isKnownDead(sessionOfHold(change))) return;
    // Reports are best effort, so drop them when the queue is full.
    if (this.#pending >= MAX_PENDING) return;
    this.#pending += 1;
    this.#lastReconcile = this.#lastReconcile.then(async () => {
      this.#pending -= 1;
      await this.#rate.wait(signal);
      if (!signal.aborted) await this.reconcile(change);
    });
  }

  /** Finds out why a hold ended, and reports it if the holder lost the lock. */
  async reconcile(change: EndedHold): Promise<void> {
    const { settler, report } = this.#context;
    const session = sessionOfHold(change);
    // The session may have been proven dead meanwhile. In that case the loss was already reported, with the proof.
    if (settler.isKnownDead(session)) return;
    // If the supervisor wrote the lock, that is evidence enough, and it has usually deleted the session.
    const isBySupervisor = foreignWriterOf(change) === REVOKER.supervisor;
    const lease = isBySupervisor ? undefined : await this.#sessionLease(session);
    const cause = isBySupervisor
      ? ENDED_BY_SUPERVISOR
      : lease && (await this.#lossCauseOf(change, lease));
    if (!cause) return;
    const { before, after } = change;
    report({
      type: 'lost',
      ...cause,
      ...lockRef(before),
      session,
      pod: lease ? ownerOf(lease) : this.#podNamed(before.namespace, change.entry),
      holders: after?.holders ?? [],
    });
  }

  /**
   * Returns how the hold ended and which client ended it. Undefined after a normal release, or if it is reported
   * elsewhere.
   */
  async #lossCauseOf(change: EndedHold, session: Lease): Promise<LossCause | undefined> {
    const { before, after } = change;
    if (isSessionRevoked(session)) {
      const by = revokerOf(session);
      if (by === undefined) return undefined;
      if (by === REVOKER.waiter) return { how: 'expired', by };
      if (by === REVOKER.supervisor) return ENDED_BY_SUPERVISOR;
      // Skip the session's owner, and leasehold commands, which write their own Event.
      return by.startsWith('leasehold') ? undefined : { how: 'stolen', by };
    }
    const writer = foreignWriterOf(change);
    if (writer !== undefined) return { how: 'stolen', by: writer };
    if (isRemovedByHand(change)) return { how: 'stolen', by: '' };
    // leasehold never deletes a lock that has a live waiter, so check whether the first waiter is alive.
    if (!isDeletedWhileAwaited(change)) return undefined;
    const [next] = before.queue;
    if (after || !next) return undefined;
    const waiter = await this.#sessionLease(sessionOf(before, next));
    return waiter && !isSessionRevoked(waiter) ? { how: 'stolen', by: '' } : undefined;
  }

  async #pollStuckQueues(signal: AbortSignal): Promise<void> {
    const { clock, stuck } = this.#context;
    while (!signal.aborted) {
      const now = clock.now();
      for (const [key, until] of this.#remindAt) if (until <= now) this.#remindAt.delete(key);
      for (const queue of [...stuck.all()]) {
        if (isAborted(signal)) return;
        const { lock } = queue;
        const [next] = lock.queue;
        const key = [lock.uid, next?.id, ...lock.holders.map(({ id }) => id)].join(' ');
        if (!next || this.#remindAt.has(key)) continue;
        if (await this.#reportStuck(queue, next, signal)) this.#remindAt.set(key, now + REMIND_MS);
      }
      await pause(clock, STUCK_CHECK_INTERVAL_MS, signal);
    }
  }

  /** @returns false if the holder's session could not be read */
  async #reportStuck(
    { lock, standsMs }: StuckQueue,
    next: CachedEntry,
    signal: AbortSignal,
  ): Promise<boolean> {
    const [holder] = lock.holders;
    let behind: StuckBehind = lock.isUnreadable ? 'unreadable' : 'nobody';
    if (holder) {
      await this.#rate.wait(signal);
      const read = await this.#context.apiOf(lock.namespace).get(holder.session);
      if (read.kind !== 'done' && !isMissing(read)) return false;
      behind = 'missing';
      if (read.kind === 'done') {
        const state = sessionState(read.body, read.serverTime, holder.sessionUid);
        if (state.state === 'blank') behind = 'blank';
        if (state.state === 'present') {
          behind = (state.renewedAgo ?? 0) > state.ttl ? 'silent' : 'alive';
        }
      }
    }
    this.#context.report({
      type: 'stuck',
      ...lockRef(lock),
      session: next.session,
      pod: this.#podNamed(lock.namespace, next),
      waiting: lock.queue.length,
      standsMs,
      behind,
      holder: holder?.session,
    });
    return true;
  }

  async #sessionLease({ namespace, name, uid }: SessionRef): Promise<Lease | undefined> {
    const read = await this.#context.apiOf(namespace).get(name);
    if (read.kind !== 'done') return undefined;
    return read.body.metadata.uid === uid && isSession(read.body) ? read.body : undefined;
  }

  /**
   * Finds the Pod by the name of the session, which starts with the Pod's name. That needs no
   * request and is good enough for a report. It fails if the session had to shorten the name.
   */
  #podNamed(namespace: string, { session }: CachedEntry): PodRef | undefined {
    const name = session.replace(/-[0-9a-f]{8}$/, '');
    const pod = this.#context.pods.findByName(namespace, name);
    return pod && { name: pod.name, uid: pod.uid };
  }
}

/** Whether the hold may have ended without a release. */
function mayBeLost(change: EndedHold): boolean {
  const { after, entry, heldMs = Infinity } = change;
  if (foreignWriterOf(change) !== undefined) return true;
  if (isRemovedByHand(change) || isDeletedWhileAwaited(change)) return true;
  // When waiters revoke a dead holder, one of them gets the lock. So a deleted lock was released normally.
  return after !== undefined && heldMs >= MIN_HOLD_FRACTION * entry.ttl * 1_000;
}

/**
 * Whether the holder's entry was removed by hand: leasehold would have granted the lock to the next waiter in the same
 * write. `managedFields` does not record a client that only removes fields.
 */
function isRemovedByHand({ after, isAfterGap }: EndedHold): boolean {
  if (!after || isAfterGap || after.isUnreadable) return false;
  const [next] = after.queue;
  return after.holders.length === 0 && next !== undefined && !next.isNewer;
}

function isDeletedWhileAwaited({ before, after, isAfterGap }: EndedHold): boolean {
  return after === undefined && before.queue.length > 0 && !isAfterGap;
}

/** The field manager of the write that ended the hold, unless it is a holder or waiter. */
function foreignWriterOf({ before, after }: EndedHold): string | undefined {
  if (!after || after.foreignWrite === before.foreignWrite) return undefined;
  return after.foreignWrite?.split(' ')[0];
}

function sessionOfHold({ before, entry }: EndedHold): SessionRef {
  return sessionOf(before, entry);
}

function ownerOf({ metadata }: Lease): PodRef | undefined {
  const [owner] = metadata.ownerReferences ?? [];
  return owner?.kind === 'Pod' ? { name: owner.name, uid: owner.uid } : undefined;
}
