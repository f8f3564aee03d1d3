import type { LockServerHost } from './partition-host.ts';
import { fenceOf, partitionOf, type AdminQuery } from './messages.ts';
import type { Entry, LockState } from './lock-state.ts';
import type { Limits, Partition } from './partition.ts';

/** One holder or waiter in the response to a query. */
export interface EntryInfo {
  readonly session: string;
  readonly id: number;
  readonly mode: string;
  readonly weight: number;
  readonly of: number;
  readonly data: string | null;
  /** The fencing token of a holder, as a decimal string. */
  readonly fence: string | null;
  /** If this holder was asked to release the lock, the reason that was given. Otherwise null. */
  readonly asked: string | null;
  /** When the client began to hold the lock or to wait for it, as Unix time in ms by the lock server's clock. */
  readonly since: number;
}

export interface LockSnapshot {
  readonly lock: string;
  /** The first holders, up to a limit. `holding` is the total number. */
  readonly holders: readonly EntryInfo[];
  readonly holding: number;
  /** The number of permits that all holders use together. */
  readonly weight: number;
  /** The first waiters, up to a limit. `waiting` is the total number. */
  readonly queue: readonly EntryInfo[];
  readonly waiting: number;
}

export interface LockPage {
  readonly locks: readonly LockSnapshot[];
  readonly isComplete: boolean;
  readonly total: number;
  readonly isRecovering: boolean;
}

export interface PartitionStats {
  readonly epoch: number;
  readonly isRecovering: boolean;
  /** Total number of holders and waiters. */
  readonly entries: number;
  readonly ofBusiestClient: number;
  readonly longestQueue: number;
  readonly connections: number;
  readonly limits: Limits & { readonly connections: number };
}

/** The response type of each query. */
export interface QueryResponses {
  readonly list: LockPage;
  /** Null if the lock has no holder and no waiter. */
  readonly lock: { readonly lock: LockSnapshot | null };
  readonly ask: { readonly asked: number };
  readonly take: { readonly taken: boolean; readonly lock: LockSnapshot | null };
  readonly state: PartitionStats;
}

/** Limits of one response: the number of locks, and the number of holders and of waiters per lock. */
const MAX_LOCKS = 500;
const MAX_ENTRIES = 100;
/**
 * Approximate size limit of one page of the lock list, in characters. Pages are limited because the server handles no
 * other client while it builds a page.
 */
const MAX_CHARACTERS = 200_000;
/** Estimated JSON length of one holder or waiter, excluding its metadata. */
const ENTRY_CHARACTERS = 150;

/**
 * Handles an admin query. Each query concerns one partition.
 *
 * - `list`: the locks of `partition`, sorted by name, starting after the name `after`
 * - `lock`: one lock, by `name`
 * - `ask`: sends a release request with a `reason` to all holders of `name`, or to the one with this `session` and `id`
 * - `take`: takes the lock `name` from the holder with this `session` and `id`
 * - `state`: statistics of `partition`
 *
 * @returns null if this server does not own the partition
 */
export function handleQuery(
  query: AdminQuery,
  host: LockServerHost,
): QueryResponses[AdminQuery['what']] | null {
  const { name, after, reason, session, id } = query;
  const text = (value: unknown): string => (typeof value === 'string' ? value : '');
  const number = query.partition ?? partitionOf(text(name));
  const partition = host.partitions.find((one) => one.number === number);
  if (!partition) return null;
  const lock = partition.locks.get(text(name));
  const isTarget = (one: Entry): boolean => one.client === session && one.id === id;
  switch (query.what) {
    case 'list':
      return list(partition, text(after));
    case 'lock':
      return { lock: lock ? snapshotOf(lock) : null };
    case 'ask': {
      const holders = (lock?.holders ?? []).filter((one) => session === undefined || isTarget(one));
      for (const holder of holders) partition.requestRelease(holder, text(reason));
      return { asked: holders.length };
    }
    case 'take': {
      const holder = lock?.holders.find(isTarget);
      if (holder) partition.forceRelease(holder, text(reason));
      const after = partition.locks.get(text(name));
      return { taken: holder !== undefined, lock: after ? snapshotOf(after) : null };
    }
    case 'state':
      return state(partition, host);
    default:
      return null;
  }
}

function list(partition: Partition, after: string): LockPage {
  const { locks, isRecovering } = partition;
  const next = firstAfter(locks.values(), after);
  const page: LockSnapshot[] = [];
  let budget = MAX_CHARACTERS;
  for (const lock of next.slice(0, MAX_LOCKS)) {
    if (budget <= 0) break;
    const one = snapshotOf(lock);
    page.push(one);
    budget -= one.lock.length;
    for (const { data } of [...one.holders, ...one.queue]) {
      budget -= ENTRY_CHARACTERS + (data?.length ?? 0);
    }
  }
  return {
    locks: page,
    isComplete: page.length === next.length,
    total: locks.size,
    isRecovering,
  };
}

/**
 * Returns the first `MAX_LOCKS` + 1 locks whose names sort after `after`. The extra lock shows that there is another
 * page. It avoids sorting all locks, as there may be 100,000.
 */
function firstAfter(locks: Iterable<LockState>, after: string): readonly LockState[] {
  const limit = MAX_LOCKS + 1;
  let first: LockState[] = [];
  let last: string | undefined;
  const cut = (): void => {
    first = first.sort((a, b) => (a.name < b.name ? -1 : 1)).slice(0, limit);
    if (first.length === limit) last = first.at(-1)?.name;
  };
  for (const lock of locks) {
    if (lock.name <= after || (last !== undefined && lock.name > last)) continue;
    if (first.push(lock) === 4 * limit) cut();
  }
  cut();
  return first;
}

function state(partition: Partition, host: LockServerHost): PartitionStats {
  const { epoch, isRecovering, entries, maxEntriesPerClient, locks } = partition;
  let longestQueue = 0;
  for (const { queue } of locks.values()) longestQueue = Math.max(longestQueue, queue.length);
  const { connections } = host.stats;
  return {
    epoch,
    isRecovering,
    entries,
    ofBusiestClient: maxEntriesPerClient,
    longestQueue,
    connections,
    limits: host.limits,
  };
}

function snapshotOf({ name, holders, queue }: LockState): LockSnapshot {
  const entryInfo = (entry: Entry): EntryInfo => {
    const { client: session, id, mode, weight, of, data, since, holds, asked } = entry;
    const fence = holds ? String(fenceOf(entry.epoch, entry.counter)) : null;
    return { session, id, mode, weight, of, data, fence, asked, since };
  };
  return {
    lock: name,
    holders: holders.slice(0, MAX_ENTRIES).map(entryInfo),
    holding: holders.length,
    weight: holders.reduce((sum, { weight }) => sum + weight, 0),
    queue: queue.slice(0, MAX_ENTRIES).map(entryInfo),
    waiting: queue.length,
  };
}
