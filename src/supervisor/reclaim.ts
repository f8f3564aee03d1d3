import { recordIn } from '../protocol/record.ts';
import { linked } from '../util/abort.ts';
import { pause } from '../util/clock.ts';
import type { Entry } from '../protocol/entry.ts';
import { CHALLENGE_ANNOTATION, microTime, type Lease } from '../protocol/lease.ts';
import { lockDelayOf } from '../protocol/lock-delay.ts';
import { REVOKER } from '../kube/lease/lease-api.ts';
import { isConflict, isMissing, type LeaseOutcome } from '../kube/outcome.ts';
import { errorOf, foundBy } from '../kube/status-error.ts';
import { bury, isOf, settleLock } from '../admin/repair/revoke.ts';
import { compareAndSwap, type Workshop } from '../kube/lease/compare-and-swap.ts';
import { Trouble } from '../kube/lease/trouble.ts';
import { NO_LEASE, type AnnouncedSession, type AnnouncedTerm } from '../kube/lease/announcer.ts';
import type { AnnouncedAttempt, LastTerm } from './announcements.ts';
import { released } from '../protocol/election-lease.ts';

export interface DeadSession extends AnnouncedSession {
  readonly attempts: readonly AnnouncedAttempt[];
}

export interface Reclaimed {
  /** Number of locks from which the session was removed. */
  readonly locks: number;
  /** How many of those locks now have a new holder. */
  readonly passedOn: number;
}

/** After this delay, a request that the process sent just before it died has been stored or rejected. */
const LATE_LOOK_MS = 100;
/** The maximum retry backoff. It is short because other processes are waiting. */
const MOST_RETRY_MS = 500;
/** The session is revoked after this time, even if its locks are not settled yet. */
const LONGEST_HEAD_START_MS = 50;

/**
 * Settles the locks of a dead process's session, and revokes the session. The locks come first, because other processes
 * are waiting for them. Each lock takes one write, preceded by a GET unless the process left a copy of the record. The
 * revocation is a merge patch without a `resourceVersion`, which makes a late renewal conflict.
 *
 * If an attempt is not in its lock, its request may still be in flight, so the lock is read again a little later. The
 * session is deleted if every attempt was found and none has a lock-delay. Otherwise it remains, revoked.
 *
 * @param signal - stops retries
 * @throws LeaseholdError if any step failed; the independent steps have still run
 */
export async function reclaim(
  workshop: Workshop,
  session: DeadSession,
  signal: AbortSignal,
): Promise<Reclaimed> {
  const { api, clock } = workshop;
  const look = (lock: string, read: Read): Promise<Look> =>
    readAndSettle(workshop, session, lock, read, signal);
  const lookFirst = async (lock: string): Promise<Look> => {
    const { seen } =
      session.attempts.find((attempt) => attempt.lock === lock && attempt.seen) ?? {};
    const atOnce = seen ? await settleOne(workshop, session, seen) : NOTHING;
    return atOnce.attempts.length > 0 ? atOnce : look(lock, (name) => api.getCached(name));
  };
  // Settle the locks before sending anything else, because other processes are waiting for them.
  const settled = new AbortController();
  const named = session.attempts.filter(({ lock }) => lock !== NO_LEASE);
  const looking = Promise.allSettled(locksOf(named).map(lookFirst));
  void looking.then(() => settled.abort());
  const headStart = linked([signal, settled.signal]);
  await pause(clock, LONGEST_HEAD_START_MS, headStart.signal);
  headStart.unlink();
  const [revoked] = await Promise.allSettled([revoke(workshop, session, signal)]);
  const first = await looking;
  const blank = valueOf(revoked);
  const looks = first.map(valueOf);
  const missed = unseen(named, looks);
  if (missed.length > 0) {
    await pause(clock, LATE_LOOK_MS, signal);
    const again = await Promise.allSettled(
      locksOf(missed).map((lock) => look(lock, (name) => api.get(name))),
    );
    looks.push(...again.map(valueOf));
  }
  const isNeeded =
    looks.some(({ isDelayed }) => isDelayed) ||
    unseen(missed, looks).length > 0 ||
    // If the session used lock servers, keep it, so that they can see that it is revoked.
    named.length < session.attempts.length;
  if (blank && !isNeeded) await bury(workshop, blank);
  const found = looks.filter(({ attempts }) => attempts.length > 0);
  return { locks: found.length, passedOn: found.filter(({ passedOn }) => passedOn).length };
}

/** @returns the revoked session; undefined if it no longer exists */
async function revoke(
  workshop: Workshop,
  { name, uid }: DeadSession,
  signal: AbortSignal,
): Promise<Lease | undefined> {
  const { api, clock } = workshop;
  const send = (): Promise<LeaseOutcome> =>
    api.patch(
      name,
      {
        metadata: { uid, annotations: { [CHALLENGE_ANNOTATION]: null } },
        spec: { holderIdentity: '', renewTime: microTime(clock.wall()) },
      },
      // Use the heartbeat lane, so that this request does not queue behind the reads of many locks.
      { lane: 'heartbeats', fieldManager: REVOKER.supervisor },
    );
  const trouble = Trouble.silent(workshop, name, MOST_RETRY_MS);
  const outcome = await trouble.retry(send, 'revoke', signal);
  if (outcome.kind === 'done') return outcome.body;
  if (isMissing(outcome) || isConflict(outcome)) return undefined;
  throw errorOf(outcome, `revoke session ${name}`);
}

type Read = (lock: string) => Promise<LeaseOutcome>;

interface Look {
  /** The IDs of the session's attempts that were in the lock. */
  readonly attempts: readonly string[];
  readonly passedOn: boolean;
  /** Whether the lock stays held until its lock-delay has passed. */
  readonly isDelayed: boolean;
}

const NOTHING: Look = { attempts: [], passedOn: false, isDelayed: false };

async function readAndSettle(
  workshop: Workshop,
  session: DeadSession,
  lock: string,
  read: Read,
  signal: AbortSignal,
): Promise<Look> {
  const trouble = Trouble.silent(workshop, lock, MOST_RETRY_MS);
  const outcome = foundBy(await trouble.retry(() => read(lock), 'read', signal), `lock ${lock}`);
  if (!outcome) return NOTHING;
  return settleOne(workshop, session, outcome.body);
}

/** Removes the session's entries from the lock, if it has any. */
async function settleOne(workshop: Workshop, session: DeadSession, lease: Lease): Promise<Look> {
  const record = recordIn(lease);
  if (!record) return NOTHING;
  const isIts = isOf(session);
  // Leave entries with a lock-delay to the waiters, because the supervisor exits before the delay ends.
  const isDead = (entry: Entry): boolean => isIts(entry) && lockDelayOf(entry) === 0;
  const held = record.holders.some(isDead);
  const isDelayed = record.holders.some((entry) => isIts(entry) && !isDead(entry));
  const attempts = [...record.holders, ...record.queue].filter(isIts).map(({ id }) => id);
  if (attempts.length === 0) return NOTHING;
  const { holders } = await settleLock(workshop, record, isDead, REVOKER.supervisor);
  return { attempts, passedOn: held && holders.length > 0, isDelayed };
}

function locksOf(attempts: readonly AnnouncedAttempt[]): string[] {
  return [...new Set(attempts.map(({ lock }) => lock))];
}

function unseen(attempts: readonly AnnouncedAttempt[], looks: readonly Look[]): AnnouncedAttempt[] {
  const seen = new Set(looks.flatMap((look) => look.attempts));
  return attempts.filter(({ id }) => !seen.has(id));
}

function valueOf<T>(result: PromiseSettledResult<T>): T {
  if (result.status === 'rejected') throw result.reason as Error;
  return result.value;
}

/**
 * Releases the election Lease of a leader whose process has died. Sends one GET, unless the process left a copy of the
 * Lease, and one PUT if the Lease is still in that term. Otherwise the request that starts the term may still be in
 * flight, so it sends another GET a little later.
 *
 * @param signal - stops retries
 * @returns whether this call released the Lease
 * @throws LeaseholdError if the Lease could not be read or written
 */
export async function giveUpTerm(
  workshop: Workshop,
  term: LastTerm,
  signal: AbortSignal,
): Promise<boolean> {
  const { api, clock } = workshop;
  const { election } = term;
  const trouble = Trouble.silent(workshop, election, MOST_RETRY_MS);
  const look = async (read: () => Promise<LeaseOutcome>): Promise<Lease | undefined> => {
    const found = foundBy(await trouble.retry(read, 'read', signal), `election ${election}`);
    return found && isIn(term, found.body) ? found.body : undefined;
  };
  const { seen } = term;
  let found = seen && isIn(term, seen) ? seen : await look(() => api.getCached(election));
  if (!found) {
    await pause(clock, LATE_LOOK_MS, signal);
    found = await look(() => api.get(election));
  }
  if (!found) return false;
  return compareAndSwap<boolean>(workshop, election, { lease: found }, (lease, inDoubt) => {
    if (!lease || !isIn(term, lease)) return { result: inDoubt };
    return {
      write: () => api.replace(released(lease, microTime(clock.wall()), 'ended')),
      done: () => true,
    };
  });
}

/** Whether the Lease is still in this term. No other process writes the same identity with the same `acquireTime`. */
function isIn({ identity, acquireTime }: AnnouncedTerm, { spec }: Lease): boolean {
  return spec?.holderIdentity === identity && spec.acquireTime === acquireTime && !spec.strategy;
}
