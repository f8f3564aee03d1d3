import { isAborted } from '../../../util/abort.ts';
import { pause } from '../../../util/clock.ts';
import type { Lease } from '../../../protocol/lease.ts';
import { isBlank, isSession, revokerOf } from '../../../protocol/session-lease.ts';
import { REVOKER } from '../../../kube/lease/lease-api.ts';
import { isMissing } from '../../../kube/outcome.ts';
import { sessionState } from '../../../session/session-state.ts';
import type { Context } from '../../context.ts';
import {
  sessionOf,
  type IndexedEntry,
  type SessionRef,
  type StuckQueue,
  type Turn,
} from '../../cache/lock-store.ts';
import { RateLimit } from '../../work-queue.ts';
import { lockRef, type PodRef, type Report, type StuckBehind } from '../../events/report.ts';

/** A wait that is worth an Event. Most waits take milliseconds. */
const LONG_WAIT_MS = 1_000;
/**
 * Part of the TTL for which a lock is held at least if it ends by revocation: the last renewal is
 * at most a third of the TTL before the grant.
 */
const LEAST_HOLD = 2 / 3;
const LOOK_EVERY_MS = 15_000;
/** When a queue is reported again if it is still stuck. */
const REMIND_MS = 3_600_000;
/** These reads serve reports only, so they may take their time. */
const READS = { burst: 20, perSecond: 5 };
const MOST_PENDING = 100;

type Ended = Extract<Turn, { type: 'ended' }>;
type Ending = Pick<Extract<Report, { type: 'lost' }>, 'how' | 'by'>;

const ENDED: Ending = { how: 'ended', by: REVOKER.supervisor };

/**
 * Reports what the watch of the locks shows: grants after a long wait, locks that their holders
 * lost, and queues that do not move. Most holds end by a release and need no request. In case of
 * doubt it reads the holder's session, a few times a second at most.
 */
export class Teller {
  readonly #parts: Context;
  readonly #rate: RateLimit;
  /** How many ended holds are to be looked into. */
  #pending = 0;
  #lastLook = Promise.resolve();
  /** By stuck queue: when to report it again. */
  readonly #told = new Map<string, number>();

  constructor(parts: Context) {
    this.#parts = parts;
    this.#rate = new RateLimit(parts.clock, READS);
  }

  async run(signal: AbortSignal): Promise<void> {
    this.#parts.turnover.subscribe((turn) => {
      if (turn.type === 'granted') this.#granted(turn);
      else this.#ended(turn, signal);
    }, signal);
    await this.#lookForStuck(signal);
    await this.#lastLook;
  }

  #granted({ lock, entry, waitedMs = 0 }: Extract<Turn, { type: 'granted' }>): void {
    if (waitedMs < LONG_WAIT_MS) return;
    const pod = this.#podNamed(lock.namespace, entry);
    const { session } = entry;
    this.#parts.report({ type: 'acquired', ...lockRef(lock), session, pod, waitedMs });
  }

  #ended(turn: Ended, signal: AbortSignal): void {
    if (!isWorthALook(turn) || this.#parts.settler.isKnownDead(sessionOfTurn(turn))) return;
    // Reports are not essential, so the rest is dropped.
    if (this.#pending >= MOST_PENDING) return;
    this.#pending += 1;
    this.#lastLook = this.#lastLook.then(async () => {
      this.#pending -= 1;
      await this.#rate.turn(signal);
      if (!signal.aborted) await this.#lookInto(turn);
    });
  }

  async #lookInto(turn: Ended): Promise<void> {
    const { settler, report } = this.#parts;
    const session = sessionOfTurn(turn);
    // Its death may have been proven meanwhile. Then it has been reported with the proof.
    if (settler.isKnownDead(session)) return;
    // The supervisor has usually deleted the session, and its write proves enough.
    const isSigned = foreignWriterOf(turn) === REVOKER.supervisor;
    const lease = isSigned ? undefined : await this.#sessionLease(session);
    const ending = isSigned ? ENDED : lease && (await this.#endingOf(turn, lease));
    if (!ending) return;
    const { before, after } = turn;
    report({
      type: 'lost',
      ...ending,
      ...lockRef(before),
      session,
      pod: lease ? ownerOf(lease) : this.#podNamed(before.namespace, turn.entry),
      holders: after?.holders ?? [],
    });
  }

  /** How the hold ended and who ended it. Undefined after a release, or if it is reported elsewhere. */
  async #endingOf(turn: Ended, session: Lease): Promise<Ending | undefined> {
    const { before, after } = turn;
    if (isBlank(session)) {
      const by = revokerOf(session);
      if (by === undefined) return undefined;
      if (by === REVOKER.waiter) return { how: 'expired', by };
      if (by === REVOKER.supervisor) return ENDED;
      // The owner itself, or a command of leasehold that writes its own Event.
      return by.startsWith('leasehold') ? undefined : { how: 'stolen', by };
    }
    const writer = foreignWriterOf(turn);
    if (writer !== undefined) return { how: 'stolen', by: writer };
    if (isTakenOut(turn)) return { how: 'stolen', by: '' };
    // Leasehold never deletes a lock that a living process waits for.
    if (!isDeletedWhileAwaited(turn)) return undefined;
    const [next] = before.queue;
    if (after || !next) return undefined;
    const waiter = await this.#sessionLease(sessionOf(before, next));
    return waiter && !isBlank(waiter) ? { how: 'stolen', by: '' } : undefined;
  }

  async #lookForStuck(signal: AbortSignal): Promise<void> {
    const { clock, stuck } = this.#parts;
    while (!signal.aborted) {
      const now = clock.now();
      for (const [key, until] of this.#told) if (until <= now) this.#told.delete(key);
      for (const queue of [...stuck.all()]) {
        if (isAborted(signal)) return;
        const { lock } = queue;
        const [next] = lock.queue;
        const key = [lock.uid, next?.id, ...lock.holders.map(({ id }) => id)].join(' ');
        if (!next || this.#told.has(key)) continue;
        if (await this.#tellStuck(queue, next, signal)) this.#told.set(key, now + REMIND_MS);
      }
      await pause(clock, LOOK_EVERY_MS, signal);
    }
  }

  /** @returns false if the holder's session could not be read */
  async #tellStuck(
    { lock, standsMs }: StuckQueue,
    next: IndexedEntry,
    signal: AbortSignal,
  ): Promise<boolean> {
    const [holder] = lock.holders;
    let behind: StuckBehind = lock.isUnreadable ? 'unreadable' : 'nobody';
    if (holder) {
      await this.#rate.turn(signal);
      const read = await this.#parts.apiOf(lock.namespace).get(holder.session);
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
    this.#parts.report({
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
    const read = await this.#parts.apiOf(namespace).get(name);
    if (read.kind !== 'done') return undefined;
    return read.body.metadata.uid === uid && isSession(read.body) ? read.body : undefined;
  }

  /**
   * Finds the Pod by the name of the session, which starts with the Pod's name. That needs no
   * request and is good enough for a report. It fails if the session had to shorten the name.
   */
  #podNamed(namespace: string, { session }: IndexedEntry): PodRef | undefined {
    const name = session.replace(/-[0-9a-f]{8}$/, '');
    const pod = this.#parts.pods.named(namespace, name);
    return pod && { name: pod.name, uid: pod.uid };
  }
}

/** Whether the hold may have ended without a release. */
function isWorthALook(turn: Ended): boolean {
  const { after, entry, heldMs = Infinity } = turn;
  if (foreignWriterOf(turn) !== undefined) return true;
  if (isTakenOut(turn) || isDeletedWhileAwaited(turn)) return true;
  // If waiters revoke a dead holder, the lock goes to one of them. If the lock is gone, it was released.
  return after !== undefined && heldMs >= LEAST_HOLD * entry.ttl * 1_000;
}

/**
 * Whether somebody removed the holder by hand. Leasehold would have granted the lock to the next
 * waiter in the same write. The server does not record who only removes fields.
 */
function isTakenOut({ after, isAfterGap }: Ended): boolean {
  if (!after || isAfterGap || after.isUnreadable) return false;
  const [next] = after.queue;
  return after.holders.length === 0 && next !== undefined && !next.isNewer;
}

function isDeletedWhileAwaited({ before, after, isAfterGap }: Ended): boolean {
  return after === undefined && before.queue.length > 0 && !isAfterGap;
}

/** The field manager of the write that ended the hold, unless it is a holder or waiter. */
function foreignWriterOf({ before, after }: Ended): string | undefined {
  if (!after || after.foreignWrite === before.foreignWrite) return undefined;
  return after.foreignWrite?.split(' ')[0];
}

function sessionOfTurn({ before, entry }: Ended): SessionRef {
  return sessionOf(before, entry);
}

function ownerOf({ metadata }: Lease): PodRef | undefined {
  const [owner] = metadata.ownerReferences ?? [];
  return owner?.kind === 'Pod' ? { name: owner.name, uid: owner.uid } : undefined;
}
