import { unlessThrown } from '../util/errors.ts';
import { parseEntry, type Entry } from './entry.ts';
import { foreignLease } from './foreign-lease.ts';
import {
  LOCK_PAUSE_ANNOTATION,
  PERMITS_ANNOTATION,
  ROLE_LABEL,
  versionOf,
  type Lease,
} from './lease.ts';
import { parseLockPause, type LockPause } from './lock-pause.ts';
import { isLockPaused, parseResizing, type PermitsOverride } from './permits.ts';
import { isTerminating } from './terminating.ts';

export const HOLDER_PREFIX = 'holder.leasehold.dev/';
export const QUEUE_PREFIX = 'queue.leasehold.dev/';
/**
 * Prefix of the annotation that asks a holder to release the lock. The key ends with the holder's attempt id, and the
 * value is the reason.
 */
export const RELEASE_PREFIX = 'release.leasehold.dev/';

/** The largest possible `leaseDurationSeconds`. A lock's Lease never expires. Only the holders' sessions expire. */
export const NEVER_EXPIRES = 2_147_483_647;

/** The parsed Lease of a lock. */
export interface LockRecord {
  readonly lease: Lease;
  readonly uid: string;
  readonly version: bigint;
  readonly holders: readonly Entry[];
  /** The waiters, in the order in which they will get the lock. */
  readonly queue: readonly Entry[];
  /** The attempt ids of malformed holder annotations. The lock cannot be granted while such an annotation exists. */
  readonly unreadableHolders: readonly string[];
  /** The attempt ids of malformed waiter annotations. These waiters are ignored. */
  readonly unreadableQueue: readonly string[];
  /**
   * An override of the semaphore's number of permits. A Lease with an override is kept even without holders or waiters.
   */
  readonly resized: PermitsOverride | undefined;
  /** Set if the lock is paused, and the pause has stored its details. */
  readonly pause?: LockPause;
  /** Set if another controller has added a finalizer. Such a record is emptied, and never deleted. */
  readonly hasFinalizers?: true;
  /** Set if the Lease is being deleted. Nothing is granted on such a record. */
  readonly isTerminating?: true;
  /** The pending requests to release the lock. Maps the holder's attempt id to the reason for the request. */
  readonly releaseRequests: ReadonlyMap<string, string>;
}

/**
 * Parses the Lease of a lock. Throws `FOREIGN_LEASE` if the Lease is not a leasehold lock, or has a `spec.strategy`.
 */
export function parseRecord(lease: Lease): LockRecord {
  const { annotations = {} } = lease.metadata;
  const { entries: holders, unreadable: unreadableHolders } = entriesIn(annotations, HOLDER_PREFIX);
  const { entries: queue, unreadable: unreadableQueue } = entriesIn(annotations, QUEUE_PREFIX);
  const entries = holders.length + queue.length + unreadableHolders.length + unreadableQueue.length;
  const role = lease.metadata.labels?.[ROLE_LABEL];
  if ((role !== 'lock' && (role !== undefined || entries === 0)) || lease.spec?.strategy) {
    throw foreignLease(lease, 'lock');
  }
  const requests = holders.flatMap(({ id }) => {
    const reason = annotations[RELEASE_PREFIX + id];
    return reason === undefined ? [] : [[id, reason] as const];
  });
  const resized = parseResizing(annotations[PERMITS_ANNOTATION] ?? '');
  // An older version leaves the details behind when it ends a pause.
  const pause = isLockPaused(resized) && parseLockPause(annotations[LOCK_PAUSE_ANNOTATION] ?? '');
  holders.sort(byId);
  queue.sort(byQueueOrder);
  return {
    lease,
    uid: lease.metadata.uid ?? '',
    version: versionOf(lease),
    holders,
    queue,
    unreadableHolders,
    unreadableQueue,
    resized,
    ...(pause ? { pause } : {}),
    ...(lease.metadata.finalizers?.length ? { hasFinalizers: true } : {}),
    ...(isTerminating(lease) ? { isTerminating: true } : {}),
    releaseRequests: new Map(requests),
  };
}

/** Parses the annotations with this prefix. The ids of malformed entries are returned in `unreadable`. */
function entriesIn(annotations: Readonly<Record<string, string>>, prefix: string) {
  const entries: Entry[] = [];
  const unreadable: string[] = [];
  for (const [key, text] of Object.entries(annotations)) {
    if (!key.startsWith(prefix)) continue;
    const id = key.slice(prefix.length);
    const entry = parseEntry(id, text);
    if (entry) entries.push(entry);
    else unreadable.push(id);
  }
  return { entries, unreadable };
}

type QueueKey = Pick<Entry, 'id' | 'seen'>;

/** The position that a new waiter would have in the queue, from 0. */
export function positionFor({ queue }: LockRecord, waiter: QueueKey): number {
  return queue.filter((entry) => byQueueOrder(entry, waiter) < 0).length;
}

function byId(a: QueueKey, b: QueueKey): number {
  return a.id < b.id ? -1 : 1;
}

function byQueueOrder(a: QueueKey, b: QueueKey): number {
  const left = a.seen ?? 0n;
  const right = b.seen ?? 0n;
  return left === right ? byId(a, b) : left < right ? -1 : 1;
}

/** Parses a lock record; undefined if the Lease is missing or is not a lock. */
export function recordIn(lease: Lease | undefined): LockRecord | undefined {
  return lease && unlessThrown(() => parseRecord(lease));
}

/** Whether the Lease has a queue entry, even an unreadable one. */
export function hasWaiters(lease: Lease | undefined): boolean {
  return Object.keys(lease?.metadata.annotations ?? {}).some((key) => key.startsWith(QUEUE_PREFIX));
}
