import { FORMAT_VERSION, type Entry } from '../../protocol/entry.ts';
import { UNWANTED } from '../../util/abort.ts';
import { LeaseholdError } from '../../util/errors.ts';
import type { Lease } from '../../protocol/lease.ts';
import type { LeaseName } from '../../protocol/lease-name.ts';
import { parseRecord, type LockRecord } from '../../protocol/record.ts';
import { settle } from '../../protocol/settle.ts';
import { change, type Decision } from '../../kube/lease/compare-and-swap.ts';
import { LeaseView } from '../../kube/lease/lease-view.ts';
import { RetryPolicy } from '../../kube/lease/retry-policy.ts';
import { isConflict, type Outcome } from '../../kube/outcome.ts';
import { errorOf, unlessNotFound } from '../../kube/status-error.ts';
import { checkNoConflictingSpec, hasConflictingSpec } from './spec-conflict.ts';
import type { Attempt, Grant, LockContext, LockTarget } from './context.ts';
import { locateAttempt } from './attempt-position.ts';
import { createWithinQuota } from './create-within-quota.ts';
import { release } from './release.ts';
import { TryBackoff } from './try-backoff.ts';
import { directGrant, writeSettlement } from './writes.ts';

/**
 * How many times `tryAcquire()` tries to take an exclusive lock. Each try removes all entries that are proven dead. So
 * if all tries fail, live processes are competing for the lock.
 */
const MAX_ROUNDS = 4;

/**
 * Takes the lock if it is free, without joining the queue. A lock whose holder is dead counts as free, so a client that
 * never waits can still recover it. See `DeathDetector.provenDeadNow()` for how long that may take.
 *
 * @param onAttempt - called with the attempt before its first request
 */
export async function tryOnce(
  target: LockTarget,
  signal: AbortSignal | undefined,
  data: string | undefined,
  onAttempt: (attempt: Attempt) => void,
): Promise<Grant | undefined> {
  const session = await target.context.sessions.current(signal, { failsFast: true });
  if (!session) throw aborted();
  const attempt = session.newAttempt(target.name.lease, data);
  onAttempt(attempt);
  // For shared locks and semaphores, retry without a limit. A conflict with another process does not mean that the lock
  // is unavailable.
  const maxRounds = target.spec.mode === 'exclusive' ? MAX_ROUNDS : Number.POSITIVE_INFINITY;
  try {
    for (let round = 0; round < maxRounds && !signal?.aborted; round += 1) {
      const found =
        (await createOnce(target, attempt, signal)) ??
        (await tryExistingLease(target, attempt, signal));
      if (found === 'taken') break;
      if (found === 'again') continue;
      if (session.valid) return found;
      // The lock was granted, but the session is lost. If the session was deleted, release the lock. Otherwise the
      // entry stays until other processes find the session dead.
      attempt.leave();
      if (session.isDeleted) await release(target, attempt);
      return undefined;
    }
  } catch (error) {
    await giveUp(target, attempt);
    throw error;
  }
  await giveUp(target, attempt);
  if (signal?.aborted) throw aborted();
  return undefined;
}

function aborted(): LeaseholdError {
  return new LeaseholdError('ABORTED', 'tryAcquire was aborted');
}

async function createOnce(
  target: LockTarget,
  attempt: Attempt,
  signal: AbortSignal | undefined,
): Promise<Grant | undefined> {
  const created = await createWithinQuota(target, attempt, signal);
  if (!('failure' in created)) return created;
  const { failure } = created;
  const isDoubtful = failure.kind === 'unknown' && failure.sent;
  if (isDoubtful) attempt.doubtful = true;
  if (!isConflict(failure) && !isDoubtful) {
    throw errorOf(failure, `create lock ${target.name.lease}`);
  }
  unlessNotFound(await target.view.read(), `lock ${target.name.lease}`);
  const found = locateAttempt(target.view, attempt);
  if (found.kind === 'holding') return { attempt, version: found.version, how: 'created' };
  // The Lease does not exist, so the lock is free. But the CREATE failed, so report that error.
  if (failure.kind === 'unknown' && found.kind === 'missing') {
    throw errorOf(failure, `create lock ${target.name.lease}`);
  }
  return undefined;
}

/**
 * The result of one try. `again` means that the lock may be free now, because it was released or its holders were dead.
 */
type RoundResult = Grant | 'again' | 'taken';

/**
 * Handles a lock whose Lease exists: adds this attempt to the holders if the mode allows it, and otherwise removes dead
 * entries.
 */
async function tryExistingLease(
  target: LockTarget,
  attempt: Attempt,
  signal: AbortSignal | undefined,
): Promise<RoundResult> {
  const { context, spec, view } = target;
  const backoff = new TryBackoff(target);
  let hasSettled = false;
  const granted = (): Grant | undefined => {
    const found = locateAttempt(view, attempt);
    if (found.kind !== 'holding') return undefined;
    return { attempt, version: found.version, how: 'granted' };
  };
  const decide = async (lease: Lease | undefined): Promise<Decision<RoundResult>> => {
    backoff.checkProgress();
    const grant = granted();
    // `hasSettled` here means that the write to remove dead entries was not confirmed. Another process may have been
    // faster. That does not mean that the lock is taken, so return `again`.
    if (grant || !lease || hasSettled || signal?.aborted) return { result: grant ?? 'again' };
    const record = parseRecord(lease);
    if (hasConflictingSpec(target, record)) await checkNoConflictingSpec(target, record, signal);
    const joining = directGrant(target, attempt, record);
    if (joining) {
      const write = async (): Promise<Outcome<unknown>> => {
        const outcome = await writeSettlement(target, record, joining);
        if (outcome.kind === 'unknown' && outcome.sent) attempt.doubtful = true;
        return outcome;
      };
      // After the write, check that this attempt is a holder, because another process may already have removed the new
      // entry.
      return { write, done: () => granted() ?? 'again' };
    }
    if (await isHeldByLiveHolders(target, record, signal)) return { result: 'taken' };
    const settlement = settle(record, context.deaths.isDead, attempt.id);
    if (settlement.action === 'none') return { result: 'taken' };
    hasSettled = true;
    // Removing the dead holders may grant the lock to a waiter. An exclusive lock is then unavailable to this attempt.
    const mayBeFree = settlement.action === 'delete' || record.hasFinalizers;
    const result = mayBeFree || spec.mode !== 'exclusive' ? 'again' : 'taken';
    return { write: () => writeSettlement(target, record, settlement), done: () => result };
  };
  const { clock } = context.deps;
  try {
    return await change(
      { view, clock, backoff, timeoutMs: Infinity, shutdownSignal: signal },
      decide,
    );
  } catch (error) {
    if (backoff.isDeniedByGuard) return 'taken';
    throw error;
  }
}

/**
 * Whether live holders keep the lock taken. A holder counts as live unless it is proven dead. If a holder is dead, or
 * there is none, also checks the waiters, so that the next write can remove dead waiters too.
 */
async function isHeldByLiveHolders(
  target: LockTarget,
  record: LockRecord,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  const { deaths, sessions } = target.context;
  // There may be hundreds of readers, and one live reader is enough to know that the lock is taken.
  const reader = record.holders.find((one) => one.mode === 'shared' && !sessions.ownerOf(one));
  const hasLiveReader =
    reader && record.holders.length > 1 && (await deaths.seemsAlive(reader, signal));
  if (hasLiveReader) return true;
  const isDead = (entry: Entry): Promise<boolean> => isProvenDead(target, entry, signal);
  const dead = await Promise.all(record.holders.map(isDead));
  if (dead.length > 0 && !dead.includes(true)) return true;
  await Promise.all(record.queue.map(isDead));
  return false;
}

/**
 * Whether the entry is proven stale. An entry is stale if its process is dead, or if it is left over from an ended
 * attempt of this process.
 */
async function isProvenDead(
  { context, name, spec }: LockTarget,
  entry: Entry,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  if (entry.version > FORMAT_VERSION || context.sessions.isCurrentEntry(entry)) return false;
  context.sessions.abandonStaleEntries([entry]);
  const waitSignal = spec.callerRecovers ? AbortSignal.abort(UNWANTED) : signal;
  return context.deaths.provenDeadNow(entry, name.original, signal, waitSignal);
}

async function giveUp(target: LockTarget, attempt: Attempt): Promise<void> {
  if (attempt.doubtful) await release(target, attempt);
  else attempt.gone();
}

/** A long timeout, because proving that a process is dead may take a full TTL. */
const REMOVE_TIMEOUT_MS = 60_000;

/**
 * Removes the entries of dead processes from a lock. Waiters normally do this, but a lock that is only used in shared
 * mode has no waiters. Sends one GET for the lock, one GET for the session of each other holder, and one write if a
 * holder is dead.
 */
export async function removeDead(
  context: LockContext,
  name: LeaseName,
  signal: AbortSignal,
): Promise<void> {
  const { api, deps } = context;
  const { clock } = deps;
  const view = new LeaseView(api, name.lease, deps);
  const target = { context, name, spec: { mode: 'exclusive' }, view } as const;
  const backoff = RetryPolicy.silent({ api, clock }, name.lease);
  await change<undefined>(
    { view, clock, backoff, signal, timeoutMs: REMOVE_TIMEOUT_MS },
    async (lease) => {
      const record = lease && parseRecord(lease);
      const entries = [...(record?.holders ?? []), ...(record?.queue ?? [])];
      await Promise.all(entries.map((entry) => isProvenDead(target, entry, signal)));
      const settlement = record && settle(record, context.deaths.isDead);
      if (!settlement || signal.aborted || settlement.action === 'none')
        return { result: undefined };
      return { write: () => writeSettlement(target, record, settlement), done: () => undefined };
    },
  );
}
