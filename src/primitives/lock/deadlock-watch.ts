import { AsyncResource } from 'node:async_hooks';
import {
  WaitGraph,
  cycleText,
  type ContendedLock,
  type Cycle,
  type SessionWait,
} from '../../protocol/deadlock.ts';
import { LeaseholdError } from '../../util/errors.ts';
import type { Entry } from '../../protocol/entry.ts';
import { NAME_ANNOTATION } from '../../protocol/lease.ts';
import type { LeaseName } from '../../protocol/lease-name.ts';
import { isSameResizing } from '../../protocol/permits.ts';
import { recordIn, type LockRecord } from '../../protocol/record.ts';
import { isSessionRevoked, isSession, abandonedAttempts } from '../../protocol/session-lease.ts';
import { waitsOf } from '../../protocol/waits.ts';
import type { Cohort } from './cohort.ts';
import type { LockContext, LockTarget } from './context.ts';
import type { HoldsDuringWait } from '../hold/backend.ts';

/** Without `detectDeadlock`, the interval between deadlock scans doubles each time, up to this many TTLs. */
const MAX_SCAN_INTERVAL_TTLS = 16;
/** The set of reported deadlocks is cleared when it reaches this size. */
const MAX_REPORTED_DEADLOCKS = 1_000;

/**
 * Detects deadlocks while a caller waits for one lock and holds others. Publishes the wait to other processes, and
 * scans for a cycle periodically. Warns once about each deadlock. Fails the wait if the caller has set `detectDeadlock`
 * and the deadlock is proven.
 */
export function watchDeadlocks(
  cohort: Cohort,
  holding: readonly HoldsDuringWait[],
  fail: (error: LeaseholdError) => void,
): { stop(): void } {
  const { context, name } = cohort.target;
  const own = holding.flatMap((one) => publishWait(cohort, one));
  const isOwn = (wait: SessionWait): boolean =>
    own.some(({ session, number }) => wait.session === session && wait.number === number);
  const mayFail = holding.some(({ kind }) => kind === 'yields');
  const ttls = holding.flatMap(({ holds }) =>
    holds.map(({ attempt }) => attempt?.session.ttl ?? 1),
  );
  const ttl = Math.max(1, ...ttls) * 1_000;
  // Delay the first scan until other processes have published their waits.
  let interval = mayFail ? ttl / 3 : ttl;
  /** The accumulated scan results that suggest a deadlock. These results are used only to log a warning. */
  let evidence: Evidence | undefined;
  /**
   * The accumulated scan results for a deadlock in which this wait was chosen to fail. The wait fails when these
   * results prove the deadlock.
   */
  let proof: Evidence | undefined;
  let isStopped = false;
  let cancelScan = (): void => undefined;

  const scan = async (): Promise<void> => {
    // Stop scanning if the caller has released all its other locks, because this wait then blocks no other process.
    if (!holding.some(({ holds }) => holds.some(({ attempt }) => attempt))) return;
    const seen = await scanWaits(context, name.lease);
    if (isStopped) return;
    evidence = addEvidence(evidence, seen, (all) => cycleOf(all, isOwn));
    proof = addEvidence(proof, seen, (all) => cycleToBreak(all, isOwn));
    const isLasting = evidence && evidence.scans > 1;
    const cycle = isLasting && evidence && cycleOf(evidence.lasting, isOwn);
    if (cycle) warn(cohort.target, cycle);
    const proven = proof && cycleToBreak(provenBy(proof), isOwn);
    if (proven) {
      fail(deadlockError(name, proven));
      return;
    }
    if (mayFail || (evidence && !isLasting)) {
      scheduleScan(ttl / 3);
    } else {
      interval = Math.min(interval * 2, MAX_SCAN_INTERVAL_TTLS * ttl);
      scheduleScan(interval);
    }
  };
  const scheduleScan = (delay: number): void => {
    cancelScan = context.deps.clock.schedule(
      delay,
      AsyncResource.bind(() => void scan()),
    );
  };
  scheduleScan(interval);
  return {
    stop: () => {
      isStopped = true;
      cancelScan();
      for (const { stop } of own) stop();
    },
  };
}

/**
 * Records in this process's session Leases that the caller holds some locks and waits for another lock. Other processes
 * read this information when they scan for deadlocks.
 */
function publishWait(cohort: Cohort, { kind, holds }: HoldsDuringWait) {
  const { context, name } = cohort.target;
  const sessions = new Set(holds.flatMap(({ attempt }) => attempt?.session ?? []));
  return [...sessions].map((session) => {
    const publication = session.publishWait(() => {
      const { blockingAttemptId } = cohort;
      const keeps = holds.flatMap(({ attempt }) =>
        attempt?.session === session ? attempt.id : [],
      );
      if (blockingAttemptId === undefined || keeps.length === 0) return undefined;
      return {
        kind,
        namespace: context.api.namespace,
        lock: name.lease,
        behind: blockingAttemptId,
        keeps,
      };
    });
    return { session: session.name, ...publication };
  });
}

/** Reports each deadlock once, even if several waits of this process are part of it. */
function warn({ context, name }: LockTarget, cycle: Cycle): void {
  const { reportedDeadlocks: reported } = context;
  const waits = cycle.map(({ wait }) => `${wait.session} ${wait.behind}`);
  const key = [...waits].sort().join(', ');
  if (reported.has(key)) return;
  if (reported.size >= MAX_REPORTED_DEADLOCKS) reported.clear();
  reported.add(key);
  context.deps.observe({
    type: 'deadlock',
    lock: name.original,
    sessions: cycle.map(({ wait }) => wait.session),
    cycle: cycleText(cycle),
  });
}

function deadlockError(name: LeaseName, cycle: Cycle): LeaseholdError {
  return new LeaseholdError(
    'DEADLOCK',
    `the wait for lock ${name.original} is part of a deadlock (${cycleText(cycle)}): it was canceled so that the others can proceed; release the locks that you hold and retry; to avoid deadlocks, always take locks in the same order, or use lockAll()`,
  );
}

/**
 * The maximum numbers of locks and sessions that one deadlock scan reads. The scan misses larger deadlocks, but
 * `leasehold ls` finds them.
 */
const MAX_SCANNED_LOCKS = 16;
const MAX_SCANNED_SESSIONS = 64;

/** The result of one deadlock scan: the part of the wait-for graph that is reachable from one lock. */
interface ScanResult {
  readonly locks: readonly ContendedLock[];
  /** The waits that other processes last published, and the current waits of this process. */
  readonly waits: readonly SessionWait[];
  /** The `renewTime` of each living session of other processes. */
  readonly renewals: ReadonlyMap<string, string>;
  /** The sessions of this process. */
  readonly own: ReadonlySet<string>;
}

/**
 * Follows the wait-for graph from the lock `first`: reads its holders, then the locks that those holders wait for, and
 * so on. Sends one GET for each Lease.
 */
async function scanWaits(context: LockContext, first: string): Promise<ScanResult> {
  const { api, sessions, deaths } = context;
  const { namespace } = api;
  const records = new Map<string, LockRecord>();
  const waits: SessionWait[] = [];
  const renewals = new Map<string, string>();
  const abandoned = new Set<string>();
  const sessionReads = new Map<string, Promise<void>>();

  const readSession = async ({ session, sessionUid }: Entry): Promise<void> => {
    const outcome = await api.get(session);
    if (outcome.kind !== 'done' || outcome.body.metadata.uid !== sessionUid) return;
    const lease = outcome.body;
    if (!isSession(lease) || isSessionRevoked(lease)) return;
    renewals.set(session, lease.spec?.renewTime ?? '');
    for (const id of abandonedAttempts(lease)) abandoned.add(id);
    for (const wait of waitsOf(lease)) waits.push({ ...wait, session });
  };

  const next = [first];
  for (const lease of next) {
    const outcome = await api.get(lease);
    const record = outcome.kind === 'done' ? recordIn(outcome.body) : undefined;
    if (!record) continue;
    records.set(lease, record);
    const { holders, queue } = record;
    // For a shared lock or a semaphore, also read the sessions of the waiters. Only a live waiter can be part of a
    // deadlock, by blocking later waiters in the queue.
    const isExclusive = holders.every(({ mode }) => mode === 'exclusive');
    for (const entry of isExclusive ? holders : [...holders, ...queue]) {
      const { session } = entry;
      if (
        sessions.ownerOf(entry) ||
        sessionReads.has(session) ||
        sessionReads.size >= MAX_SCANNED_SESSIONS
      )
        continue;
      sessionReads.set(session, readSession(entry));
    }
    await Promise.all(sessionReads.values());
    const held = new Set(holders.map(({ id }) => id));
    for (const wait of [...waits, ...sessions.waits]) {
      const isHere = wait.namespace === namespace && wait.keeps.some((id) => held.has(id));
      if (isHere && next.length < MAX_SCANNED_LOCKS && !next.includes(wait.lock))
        next.push(wait.lock);
    }
  }

  const ownWaits = sessions.waits;
  const own = new Set(ownWaits.map(({ session }) => session));
  const all = [...waits, ...ownWaits];
  const waiting = new Set(all.map(({ behind: blockingAttemptId }) => blockingAttemptId));
  /** Whether the entry belongs to a living process, as far as is known. */
  const isLive = (entry: Entry): boolean => {
    const owner = sessions.ownerOf(entry);
    if (!owner)
      return renewals.has(entry.session) && !abandoned.has(entry.id) && !deaths.isDead(entry);
    own.add(owner.name);
    return sessions.isCurrentEntry(entry);
  };
  const locks = [...records].map(
    ([
      lease,
      {
        lease: { metadata },
        holders,
        queue,
        resized,
      },
    ]) => ({
      namespace,
      lease,
      name: metadata.annotations?.[NAME_ANNOTATION] ?? lease,
      resized,
      holders: holders.filter(isLive),
      queue: queue.filter((entry) => waiting.has(entry.id) || isLive(entry)),
    }),
  );
  return { locks, waits: all, renewals, own };
}

/**
 * Each session renewal lists the locks for which the process waits. After this many new renewals, a wait that is still
 * listed certainly existed at the end of the first deadlock scan. A process prepares a renewal only after its previous
 * renewal is stored, so:
 *
 * 1. The first new renewal may have been stored during the first scan.
 * 2. The second renewal was stored after that scan.
 * 3. The third renewal was prepared after that scan.
 */
const RENEWALS_FOR_PROOF = 3;

type WaitSnapshot = Pick<ScanResult, 'locks' | 'waits'>;

interface Evidence {
  readonly scans: number;
  readonly lasting: ScanResult;
  /** For each session of another process, the number of renewals seen since the first scan. */
  readonly renewed: ReadonlyMap<string, number>;
}

function intersectScans({ scans, lasting: before, renewed }: Evidence, seen: ScanResult): Evidence {
  const renewals = [...seen.renewals].map(([session, renewal]) => {
    const isNew = before.renewals.get(session) !== renewal;
    return [session, (renewed.get(session) ?? 0) + (isNew ? 1 : 0)] as const;
  });
  const locks = seen.locks.flatMap((lock) => {
    const had = before.locks.find((one) => one.lease === lock.lease);
    // Ignore a semaphore that was resized between the scans, because the new limit changes which waiters are blocked.
    return had && isSameResizing(had.resized, lock.resized) ? intersectEntries(had, lock) : [];
  });
  const waits = seen.waits.flatMap((wait) => {
    const had = before.waits.find((one) => isSameWait(one, wait));
    return had ? { ...wait, keeps: wait.keeps.filter((id) => had.keeps.includes(id)) } : [];
  });
  return { scans: scans + 1, lasting: { ...seen, locks, waits }, renewed: new Map(renewals) };
}

/**
 * Returns the entries and waits that certainly existed at the same moment: the end of the first scan. This is certain
 * for this process's own sessions, and for sessions with `RENEWALS_FOR_PROOF` renewals since that scan.
 */
function provenBy({ lasting: { locks, waits, own }, renewed }: Evidence): WaitSnapshot {
  const isProven = ({ session }: { readonly session: string }): boolean =>
    own.has(session) || (renewed.get(session) ?? 0) >= RENEWALS_FOR_PROOF;
  return {
    locks: locks.map((lock) => ({
      ...lock,
      holders: lock.holders.filter(isProven),
      queue: lock.queue.filter(isProven),
    })),
    waits: waits.filter(isProven),
  };
}

/**
 * Intersects a new scan with the earlier scans, which keeps only the entries and waits that appear in every scan. If
 * the intersection contains no cycle, discards the earlier scans.
 */
function addEvidence(
  before: Evidence | undefined,
  seen: ScanResult,
  find: (seen: WaitSnapshot) => unknown,
): Evidence | undefined {
  const now = before && intersectScans(before, seen);
  if (now && find(now.lasting)) return now;
  return find(seen) ? { scans: 1, lasting: seen, renewed: new Map() } : undefined;
}

/** Finds a cycle that contains a wait of this process, whether or not the cycle is proven. */
function cycleOf(
  { locks, waits }: WaitSnapshot,
  isOwn: (wait: SessionWait) => boolean,
): Cycle | undefined {
  const graph = new WaitGraph(locks, waits);
  for (const wait of waits.filter(isOwn)) {
    const cycle = graph.cycleThrough(wait);
    if (cycle) return cycle;
  }
  return undefined;
}

/**
 * Finds a deadlock cycle in which this process must fail its own wait. Ignores a wait if its caller may release its
 * other locks while waiting. Only one wait per cycle fails. To agree on that wait, all processes sort the waits that
 * have `detectDeadlock` in the same order, and pick the last.
 */
function cycleToBreak(
  { locks, waits }: WaitSnapshot,
  isOwn: (wait: SessionWait) => boolean,
): Cycle | undefined {
  for (const wait of waits.filter((one) => one.kind === 'yields' && isOwn(one))) {
    const isLater = (other: SessionWait): boolean =>
      other !== wait && other.kind === 'yields' && compare(locks, other, wait) > 0;
    const graph = new WaitGraph(
      locks,
      waits.filter((other) => other.kind !== 'inside' && !isLater(other)),
    );
    const cycle = graph.cycleThrough(wait);
    if (cycle) return cycle;
  }
  return undefined;
}

function intersectEntries(had: ContendedLock, has: ContendedLock): ContendedLock {
  const holders = new Set(had.holders.map(({ id }) => id));
  const queue = new Set(had.queue.map(({ id }) => id));
  return {
    ...has,
    holders: has.holders.filter(({ id }) => holders.has(id)),
    queue: has.queue.filter(({ id }) => queue.has(id)),
  };
}

function isSameWait(a: SessionWait, b: SessionWait): boolean {
  return (
    a.session === b.session &&
    a.number === b.number &&
    a.behind === b.behind &&
    a.lock === b.lock &&
    a.kind === b.kind
  );
}

/**
 * Positive if the wait `a` should fail rather than `b`. Uses only data from the Leases, so that all processes agree.
 */
function compare(locks: readonly ContendedLock[], a: SessionWait, b: SessionWait): number {
  const [seenA, seenB] = [seenOf(locks, a), seenOf(locks, b)];
  if (seenA !== seenB) return seenA > seenB ? 1 : -1;
  if (a.session !== b.session) return a.session > b.session ? 1 : -1;
  return a.number - b.number;
}

function seenOf(
  locks: readonly ContendedLock[],
  { lock, behind: blockingAttemptId }: SessionWait,
): bigint {
  const queue = locks.find(({ lease }) => lease === lock)?.queue ?? [];
  return queue.find(({ id }) => id === blockingAttemptId)?.seen ?? 0n;
}
