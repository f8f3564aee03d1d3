import { recordIn } from '../protocol/record.ts';
import { linked } from '../util/abort.ts';
import { pause } from '../util/clock.ts';
import type { Entry } from '../protocol/entry.ts';
import { CHALLENGE_ANNOTATION, microTime, type Lease } from '../protocol/lease.ts';
import { crashDelayFor } from '../protocol/crash-delay.ts';
import { lockDelayOf } from '../protocol/lock-delay.ts';
import { REVOKER } from '../kube/lease/lease-api.ts';
import { isConflict, isMissing, type LeaseOutcome } from '../kube/outcome.ts';
import { errorOf, unlessNotFound } from '../kube/status-error.ts';
import { deleteRevokedSession, belongsTo, settleLock } from '../session/revoke.ts';
import { compareAndSwap, type CasContext } from '../kube/lease/compare-and-swap.ts';
import { RetryPolicy } from '../kube/lease/retry-policy.ts';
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

/**
 * How long to wait before reading a Lease again. By then, the API server has processed any request that the process
 * sent just before it died.
 */
const REREAD_DELAY_MS = 100;
/** The maximum retry backoff. It is short because other processes are waiting. */
const MAX_BACKOFF_MS = 500;
/**
 * The supervisor releases a dead session's locks before it revokes the session. If releasing takes longer than this,
 * the supervisor revokes the session without waiting further.
 */
const MAX_HEAD_START_MS = 50;

/**
 * Returns how many ms after the death of its process a session may be passed to {@link reclaim}. A lock server counts
 * the crash delay itself, from the revocation.
 */
export function crashDelayOfSession({ attempts, ttl, crashDelayMs }: DeadSession): number {
  const isInLease = attempts.some(({ lock }) => lock !== NO_LEASE);
  return isInLease ? crashDelayFor(ttl * 1_000, crashDelayMs) : 0;
}

/** Returns how many ms after the death of its process a term may be passed to {@link giveUpTerm}. */
export function crashDelayOfTerm({ crashDelayMs }: AnnouncedTerm): number {
  return crashDelayFor(Infinity, crashDelayMs);
}

/**
 * Releases the locks of a dead process, and revokes its session. The steps, in order:
 *
 * - Releases the locks first, because other processes are waiting for them. Each lock needs one GET and one write. The
 *   GET is skipped if the process left a copy of the lock's Lease.
 * - Revokes the session with a merge patch that has no `resourceVersion`. Any delayed renewal then fails with a
 *   conflict.
 * - If a lock's Lease had no entry for the process, reads that Lease again a little later. The request that adds the
 *   entry may still have been in flight.
 * - Deletes the session if all entries were found and no entry has a lock-delay. Otherwise the session stays revoked.
 *
 * @param signal - stops retries
 * @throws LeaseholdError if any step failed. The steps that do not depend on the failed step have still run
 */
export async function reclaim(
  casContext: CasContext,
  session: DeadSession,
  signal: AbortSignal,
): Promise<Reclaimed> {
  const { api, clock } = casContext;
  const settleAfterRead = (lock: string, read: Read): Promise<LockResult> =>
    readAndSettle(casContext, session, lock, read, signal);
  const settleFirst = async (lock: string): Promise<LockResult> => {
    const { seen } =
      session.attempts.find((attempt) => attempt.lock === lock && attempt.seen) ?? {};
    const atOnce = seen ? await settleOne(casContext, session, seen) : NOT_IN_LOCK;
    return atOnce.attempts.length > 0
      ? atOnce
      : settleAfterRead(lock, (name) => api.getCached(name));
  };
  // Release the locks before sending any other request, because other processes are waiting for them.
  const settled = new AbortController();
  const named = session.attempts.filter(({ lock }) => lock !== NO_LEASE);
  const settling = Promise.allSettled(locksOf(named).map(settleFirst));
  void settling.then(() => settled.abort());
  const headStart = linked([signal, settled.signal]);
  await pause(clock, MAX_HEAD_START_MS, headStart.signal);
  headStart.unlink();
  const [revoked] = await Promise.allSettled([revoke(casContext, session, signal)]);
  const first = await settling;
  const revokedLease = valueOf(revoked);
  const results = first.map(valueOf);
  const missed = attemptsNotFound(named, results);
  if (missed.length > 0) {
    await pause(clock, REREAD_DELAY_MS, signal);
    const again = await Promise.allSettled(
      locksOf(missed).map((lock) => settleAfterRead(lock, (name) => api.get(name))),
    );
    results.push(...again.map(valueOf));
  }
  const isNeeded =
    results.some(({ isDelayed }) => isDelayed) ||
    attemptsNotFound(missed, results).length > 0 ||
    // Keep the session's Lease if the process used lock servers. The servers have to see that the session is revoked.
    named.length < session.attempts.length;
  if (revokedLease && !isNeeded) await deleteRevokedSession(casContext, revokedLease);
  const found = results.filter(({ attempts }) => attempts.length > 0);
  return { locks: found.length, passedOn: found.filter(({ passedOn }) => passedOn).length };
}

/** @returns the revoked session; undefined if it no longer exists */
async function revoke(
  casContext: CasContext,
  { name, uid }: DeadSession,
  signal: AbortSignal,
): Promise<Lease | undefined> {
  const { api, clock } = casContext;
  const send = (): Promise<LeaseOutcome> =>
    api.patch(
      name,
      {
        metadata: { uid, annotations: { [CHALLENGE_ANNOTATION]: null } },
        spec: { holderIdentity: '', renewTime: microTime(clock.wall()) },
      },
      // Use the connections that are reserved for heartbeats, so that this request does not queue behind the reads of
      // many locks.
      { lane: 'heartbeats', fieldManager: REVOKER.supervisor },
    );
  const retryPolicy = RetryPolicy.silent(casContext, name, MAX_BACKOFF_MS);
  const outcome = await retryPolicy.retry(send, 'revoke', signal);
  if (outcome.kind === 'done') return outcome.body;
  if (isMissing(outcome) || isConflict(outcome)) return undefined;
  throw errorOf(outcome, `revoke session ${name}`);
}

type Read = (lock: string) => Promise<LeaseOutcome>;

interface LockResult {
  /** The IDs of the session's attempts that were in the lock. */
  readonly attempts: readonly string[];
  readonly passedOn: boolean;
  /** Whether the lock stays held until its lock-delay has passed. */
  readonly isDelayed: boolean;
}

const NOT_IN_LOCK: LockResult = { attempts: [], passedOn: false, isDelayed: false };

async function readAndSettle(
  casContext: CasContext,
  session: DeadSession,
  lock: string,
  read: Read,
  signal: AbortSignal,
): Promise<LockResult> {
  const retryPolicy = RetryPolicy.silent(casContext, lock, MAX_BACKOFF_MS);
  const outcome = unlessNotFound(
    await retryPolicy.retry(() => read(lock), 'read', signal),
    `lock ${lock}`,
  );
  if (!outcome) return NOT_IN_LOCK;
  return settleOne(casContext, session, outcome.body);
}

/** Removes the session's holder and waiter entries from the lock, if there are any. */
async function settleOne(
  casContext: CasContext,
  session: DeadSession,
  lease: Lease,
): Promise<LockResult> {
  const record = recordIn(lease);
  if (!record) return NOT_IN_LOCK;
  const isOwnEntry = belongsTo(session);
  // Do not remove entries with a lock-delay, because the supervisor exits before the delay ends. The waiters remove
  // those entries later.
  const isDead = (entry: Entry): boolean => isOwnEntry(entry) && lockDelayOf(entry) === 0;
  const held = record.holders.some(isDead);
  const isDelayed = record.holders.some((entry) => isOwnEntry(entry) && !isDead(entry));
  const attempts = [...record.holders, ...record.queue].filter(isOwnEntry).map(({ id }) => id);
  if (attempts.length === 0) return NOT_IN_LOCK;
  const { holders } = await settleLock(casContext, record, isDead, REVOKER.supervisor);
  return { attempts, passedOn: held && holders.length > 0, isDelayed };
}

function locksOf(attempts: readonly AnnouncedAttempt[]): string[] {
  return [...new Set(attempts.map(({ lock }) => lock))];
}

function attemptsNotFound(
  attempts: readonly AnnouncedAttempt[],
  results: readonly LockResult[],
): AnnouncedAttempt[] {
  const seen = new Set(results.flatMap((look) => look.attempts));
  return attempts.filter(({ id }) => !seen.has(id));
}

function valueOf<T>(result: PromiseSettledResult<T>): T {
  if (result.status === 'rejected') throw result.reason as Error;
  return result.value;
}

/**
 * Releases the election Lease of a leader whose process has died. Uses the process's copy of the Lease, or reads the
 * Lease if there is no copy. Sends one PUT if the Lease still shows the dead leader's term.
 *
 * If the Lease does not show that term, the request that starts the term may still be in flight. The Lease is then read
 * again a little later.
 *
 * @param signal - stops retries
 * @returns whether this call released the Lease
 * @throws LeaseholdError if the Lease could not be read or written
 */
export async function giveUpTerm(
  casContext: CasContext,
  term: LastTerm,
  signal: AbortSignal,
): Promise<boolean> {
  const { api, clock } = casContext;
  const { election } = term;
  const retryPolicy = RetryPolicy.silent(casContext, election, MAX_BACKOFF_MS);
  const readIfInTerm = async (read: () => Promise<LeaseOutcome>): Promise<Lease | undefined> => {
    const found = unlessNotFound(
      await retryPolicy.retry(read, 'read', signal),
      `election ${election}`,
    );
    return found && isInTerm(term, found.body) ? found.body : undefined;
  };
  const { seen } = term;
  let found =
    seen && isInTerm(term, seen) ? seen : await readIfInTerm(() => api.getCached(election));
  if (!found) {
    await pause(clock, REREAD_DELAY_MS, signal);
    found = await readIfInTerm(() => api.get(election));
  }
  if (!found) return false;
  return compareAndSwap<boolean>(casContext, election, { lease: found }, (lease, inDoubt) => {
    if (!lease || !isInTerm(term, lease)) return { result: inDoubt };
    return {
      write: () => api.replace(released(lease, microTime(clock.wall()), 'ended')),
      done: () => true,
    };
  });
}

/**
 * Whether the Lease still shows this leadership term. The identity and `acquireTime` together identify a term uniquely.
 */
function isInTerm({ identity, acquireTime }: AnnouncedTerm, { spec }: Lease): boolean {
  return spec?.holderIdentity === identity && spec.acquireTime === acquireTime && !spec.strategy;
}
