import { AsyncResource } from 'node:async_hooks';
import {
  WaitGraph,
  cycleText,
  type ContendedLock,
  type Cycle,
  type HeldUp,
} from '../../protocol/deadlock.ts';
import { LeaseholdError } from '../../util/errors.ts';
import type { Entry } from '../../protocol/entry.ts';
import { NAME_ANNOTATION } from '../../protocol/lease.ts';
import type { LeaseName } from '../../protocol/lease-name.ts';
import { isSameResizing } from '../../protocol/permits.ts';
import { recordIn, type LockRecord } from '../../protocol/record.ts';
import { isBlank, isSession, voidAttempts } from '../../protocol/session-lease.ts';
import { waitsOf } from '../../protocol/waits.ts';
import type { Cohort } from './cohort.ts';
import type { LockContext, LockTarget } from './context.ts';
import type { KeptHolds } from './until-held.ts';

/** If deadlocks are only reported, the interval between scans doubles up to this many TTLs. */
const MOST_REST_TTLS = 16;
/** The set of reported deadlocks is cleared when it reaches this size. */
const MOST_TOLD = 1_000;

/**
 * Monitors a wait whose caller holds other locks. Publishes the wait to other processes, and scans for a deadlock for
 * as long as the wait lasts. Reports a deadlock once. Fails the wait if the caller has opted in and the deadlock is
 * proven.
 */
export function watchDeadlocks(
  cohort: Cohort,
  kept: readonly KeptHolds[],
  refuse: (error: LeaseholdError) => void,
): { stop(): void } {
  const { context, name } = cohort.target;
  const own = kept.flatMap((one) => tell(cohort, one));
  const isOwn = (wait: HeldUp): boolean =>
    own.some(({ session, number }) => wait.session === session && wait.number === number);
  const mayYield = kept.some(({ kind }) => kind === 'yields');
  const ttls = kept.flatMap(({ holds }) => holds.map(({ attempt }) => attempt?.session.ttl ?? 1));
  const ttl = Math.max(1, ...ttls) * 1_000;
  // Delay the first scan until other processes have published their waits.
  let rest = mayYield ? ttl / 3 : ttl;
  /** Evidence of a possible deadlock, which is only reported. */
  let evidence: Evidence | undefined;
  /** Evidence of a deadlock that must be resolved by failing this wait. */
  let proof: Evidence | undefined;
  let isOver = false;
  let cancelLook = (): void => undefined;

  const look = async (): Promise<void> => {
    // The caller has released all its holds, so this wait blocks no other process.
    if (!kept.some(({ holds }) => holds.some(({ attempt }) => attempt))) return;
    const seen = await lookAround(context, name.lease);
    if (isOver) return;
    evidence = follow(evidence, seen, (all) => cycleOf(all, isOwn));
    proof = follow(proof, seen, (all) => refusalOf(all, isOwn));
    const isLasting = evidence && evidence.looks > 1;
    const cycle = isLasting && evidence && cycleOf(evidence.lasting, isOwn);
    if (cycle) warn(cohort.target, cycle);
    const proven = proof && refusalOf(provenBy(proof), isOwn);
    if (proven) {
      refuse(deadlock(name, proven));
      return;
    }
    if (mayYield || (evidence && !isLasting)) {
      lookLater(ttl / 3);
    } else {
      rest = Math.min(rest * 2, MOST_REST_TTLS * ttl);
      lookLater(rest);
    }
  };
  const lookLater = (delay: number): void => {
    cancelLook = context.parts.clock.schedule(
      delay,
      AsyncResource.bind(() => void look()),
    );
  };
  lookLater(rest);
  return {
    stop: () => {
      isOver = true;
      cancelLook();
      for (const { stop } of own) stop();
    },
  };
}

/** Publishes the wait on the session of each hold, where processes that wait for that hold will read it. */
function tell(cohort: Cohort, { kind, holds }: KeptHolds) {
  const { context, name } = cohort.target;
  const sessions = new Set(holds.flatMap(({ attempt }) => attempt?.session ?? []));
  return [...sessions].map((session) => {
    const told = session.tellOf(() => {
      const { behind } = cohort;
      const keeps = holds.flatMap(({ attempt }) =>
        attempt?.session === session ? attempt.id : [],
      );
      if (behind === undefined || keeps.length === 0) return undefined;
      return { kind, namespace: context.api.namespace, lock: name.lease, behind, keeps };
    });
    return { session: session.name, ...told };
  });
}

/** Reports each deadlock once, even if several waits of this process are part of it. */
function warn({ context, name }: LockTarget, cycle: Cycle): void {
  const { toldDeadlocks: told } = context;
  const waits = cycle.map(({ wait }) => `${wait.session} ${wait.behind}`);
  const key = [...waits].sort().join(', ');
  if (told.has(key)) return;
  if (told.size >= MOST_TOLD) told.clear();
  told.add(key);
  context.parts.observe({
    type: 'deadlock',
    lock: name.original,
    sessions: cycle.map(({ wait }) => wait.session),
    cycle: cycleText(cycle),
  });
}

function deadlock(name: LeaseName, cycle: Cycle): LeaseholdError {
  return new LeaseholdError(
    'DEADLOCK',
    `the wait for lock ${name.original} is part of a deadlock (${cycleText(cycle)}): it was canceled so that the others can proceed; release the locks that you hold and retry; to avoid deadlocks, always take locks in the same order, or use lockAll()`,
  );
}

/** Limits of one scan. Longer cycles are found only by `leasehold ls`. */
const MOST_LOCKS = 16;
const MOST_SESSIONS = 64;

/** The result of one scan: the locks and waits that are reachable from one lock. */
interface Surroundings {
  readonly locks: readonly ContendedLock[];
  /** The waits that other processes last published, and the current waits of this process. */
  readonly waits: readonly HeldUp[];
  /** The `renewTime` of each living session of other processes. */
  readonly renewals: ReadonlyMap<string, string>;
  /** The sessions of this process. */
  readonly own: ReadonlySet<string>;
}

/**
 * Reads the holders of a lock, the locks that they wait for, the holders of those, and so on. Sends one GET for each
 * Lease.
 */
async function lookAround(context: LockContext, first: string): Promise<Surroundings> {
  const { api, sessions, deaths } = context;
  const { namespace } = api;
  const records = new Map<string, LockRecord>();
  const waits: HeldUp[] = [];
  const renewals = new Map<string, string>();
  const disowned = new Set<string>();
  const asked = new Map<string, Promise<void>>();

  const readSession = async ({ session, sessionUid }: Entry): Promise<void> => {
    const outcome = await api.get(session);
    if (outcome.kind !== 'done' || outcome.body.metadata.uid !== sessionUid) return;
    const lease = outcome.body;
    if (!isSession(lease) || isBlank(lease)) return;
    renewals.set(session, lease.spec?.renewTime ?? '');
    for (const id of voidAttempts(lease)) disowned.add(id);
    for (const wait of waitsOf(lease)) waits.push({ ...wait, session });
  };

  const next = [first];
  for (const lease of next) {
    const outcome = await api.get(lease);
    const record = outcome.kind === 'done' ? recordIn(outcome.body) : undefined;
    if (!record) continue;
    records.set(lease, record);
    const { holders, queue } = record;
    // If the lock can have several holders, read the waiters' sessions too, because a dead waiter does not block others
    // for long.
    const isAlone = holders.every(({ mode }) => mode === 'exclusive');
    for (const entry of isAlone ? holders : [...holders, ...queue]) {
      const { session } = entry;
      if (sessions.ownerOf(entry) || asked.has(session) || asked.size >= MOST_SESSIONS) continue;
      asked.set(session, readSession(entry));
    }
    await Promise.all(asked.values());
    const held = new Set(holders.map(({ id }) => id));
    for (const wait of [...waits, ...sessions.waits]) {
      const isHere = wait.namespace === namespace && wait.keeps.some((id) => held.has(id));
      if (isHere && next.length < MOST_LOCKS && !next.includes(wait.lock)) next.push(wait.lock);
    }
  }

  const ownWaits = sessions.waits;
  const own = new Set(ownWaits.map(({ session }) => session));
  const all = [...waits, ...ownWaits];
  const waiting = new Set(all.map(({ behind }) => behind));
  /** Whether the entry belongs to a living process, as far as is known. */
  const stands = (entry: Entry): boolean => {
    const owner = sessions.ownerOf(entry);
    if (!owner)
      return renewals.has(entry.session) && !disowned.has(entry.id) && !deaths.isDead(entry);
    own.add(owner.name);
    return sessions.standsFor(entry);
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
      holders: holders.filter(stands),
      queue: queue.filter((entry) => waiting.has(entry.id) || stands(entry)),
    }),
  );
  return { locks, waits: all, renewals, own };
}

/**
 * The number of new renewals needed to prove a wait. A session prepares a renewal only after the previous one is
 * stored. The first new renewal may have been stored during the first scan, so the second was stored after that scan,
 * and the third was prepared after it. A wait that is published both before the scan and in the third renewal therefore
 * existed at the end of the scan.
 */
const RENEWALS = 3;

type Seen = Pick<Surroundings, 'locks' | 'waits'>;

interface Evidence {
  readonly looks: number;
  readonly lasting: Surroundings;
  /** For each session of another process, the number of renewals seen since the first scan. */
  readonly renewed: ReadonlyMap<string, number>;
}

function together({ looks, lasting: before, renewed }: Evidence, seen: Surroundings): Evidence {
  const renewals = [...seen.renewals].map(([session, renewal]) => {
    const isNew = before.renewals.get(session) !== renewal;
    return [session, (renewed.get(session) ?? 0) + (isNew ? 1 : 0)] as const;
  });
  const locks = seen.locks.flatMap((lock) => {
    const had = before.locks.find((one) => one.lease === lock.lease);
    // Drop a semaphore that was resized between scans, because a different set of entries may now hold it together.
    return had && isSameResizing(had.resized, lock.resized) ? both(had, lock) : [];
  });
  const waits = seen.waits.flatMap((wait) => {
    const had = before.waits.find((one) => isSame(one, wait));
    return had ? { ...wait, keeps: wait.keeps.filter((id) => had.keeps.includes(id)) } : [];
  });
  return { looks: looks + 1, lasting: { ...seen, locks, waits }, renewed: new Map(renewals) };
}

/**
 * The entries and waits that are proven, by later renewals, to have existed simultaneously at the end of the first
 * scan.
 */
function provenBy({ lasting: { locks, waits, own }, renewed }: Evidence): Seen {
  const isProven = ({ session }: { readonly session: string }): boolean =>
    own.has(session) || (renewed.get(session) ?? 0) >= RENEWALS;
  return {
    locks: locks.map((lock) => ({
      ...lock,
      holders: lock.holders.filter(isProven),
      queue: lock.queue.filter(isProven),
    })),
    waits: waits.filter(isProven),
  };
}

/** Adds a scan to the evidence. If the combined evidence no longer contains a cycle, starts over from this scan. */
function follow(
  before: Evidence | undefined,
  seen: Surroundings,
  find: (seen: Seen) => unknown,
): Evidence | undefined {
  const now = before && together(before, seen);
  if (now && find(now.lasting)) return now;
  return find(seen) ? { looks: 1, lasting: seen, renewed: new Map() } : undefined;
}

/** Finds a cycle that contains a wait of this process, whether or not the cycle is proven. */
function cycleOf({ locks, waits }: Seen, isOwn: (wait: HeldUp) => boolean): Cycle | undefined {
  const graph = new WaitGraph(locks, waits);
  for (const wait of waits.filter(isOwn)) {
    const cycle = graph.cycleThrough(wait);
    if (cycle) return cycle;
  }
  return undefined;
}

/**
 * Finds a cycle that must be resolved by failing a wait of this process. Only waits that are certain to keep their
 * holds count. Among the waits of the cycle that may fail, ours must be the last in an order on which all processes
 * agree. So exactly one wait per cycle fails, if any has opted in.
 */
function refusalOf({ locks, waits }: Seen, isOwn: (wait: HeldUp) => boolean): Cycle | undefined {
  for (const wait of waits.filter((one) => one.kind === 'yields' && isOwn(one))) {
    const isLater = (other: HeldUp): boolean =>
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

function both(had: ContendedLock, has: ContendedLock): ContendedLock {
  const holders = new Set(had.holders.map(({ id }) => id));
  const queue = new Set(had.queue.map(({ id }) => id));
  return {
    ...has,
    holders: has.holders.filter(({ id }) => holders.has(id)),
    queue: has.queue.filter(({ id }) => queue.has(id)),
  };
}

function isSame(a: HeldUp, b: HeldUp): boolean {
  return (
    a.session === b.session &&
    a.number === b.number &&
    a.behind === b.behind &&
    a.lock === b.lock &&
    a.kind === b.kind
  );
}

/** Positive if `a` should fail rather than `b`. Uses only data from the records, so that all processes agree. */
function compare(locks: readonly ContendedLock[], a: HeldUp, b: HeldUp): number {
  const [seenA, seenB] = [seenOf(locks, a), seenOf(locks, b)];
  if (seenA !== seenB) return seenA > seenB ? 1 : -1;
  if (a.session !== b.session) return a.session > b.session ? 1 : -1;
  return a.number - b.number;
}

function seenOf(locks: readonly ContendedLock[], { lock, behind }: HeldUp): bigint {
  const queue = locks.find(({ lease }) => lease === lock)?.queue ?? [];
  return queue.find(({ id }) => id === behind)?.seen ?? 0n;
}
