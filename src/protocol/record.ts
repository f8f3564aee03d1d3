import { unlessThrown } from '../util/errors.ts';
import { parseEntry, type Entry } from './entry.ts';
import { foreignLease } from './foreign-lease.ts';
import { PERMITS_ANNOTATION, ROLE_LABEL, versionOf, type Lease } from './lease.ts';
import { parseResizing, type Resizing } from './permits.ts';

export const HOLDER_PREFIX = 'holder.leasehold.dev/';
export const QUEUE_PREFIX = 'queue.leasehold.dev/';
/** Asks the holder with this attempt id to release the lock. The value is the reason. */
export const RELEASE_PREFIX = 'release.leasehold.dev/';

/** The longest possible duration. A lock's Lease does not expire, only the sessions of its holders do. */
export const NEVER_LAPSES = 2_147_483_647;

/** The parsed Lease of a lock. */
export interface LockRecord {
  readonly lease: Lease;
  readonly uid: string;
  readonly version: bigint;
  readonly holders: readonly Entry[];
  /** In the order of grants. */
  readonly queue: readonly Entry[];
  /** Attempt ids of holder annotations that cannot be read. They block the lock. */
  readonly unreadableHolders: readonly string[];
  /** Attempt ids of queue annotations that cannot be read. They are ignored. */
  readonly unreadableQueue: readonly string[];
  /** A change of the number of permits, if any. Then the record exists even if nobody uses it. */
  readonly resized: Resizing | undefined;
  /** Reasons of requests to release the lock, by attempt id of the holder. */
  readonly releaseRequests: ReadonlyMap<string, string>;
}

/** Parses the Lease of a lock. Throws `FOREIGN_LEASE` if it is none of leasehold, or has a `strategy`. */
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
  holders.sort(byId);
  queue.sort(byTurn);
  return {
    lease,
    uid: lease.metadata.uid ?? '',
    version: versionOf(lease),
    holders,
    queue,
    unreadableHolders,
    unreadableQueue,
    resized: parseResizing(annotations[PERMITS_ANNOTATION] ?? ''),
    releaseRequests: new Map(requests),
  };
}

/** Ids of those that cannot be read are in `unreadable`. */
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

function byId(a: Entry, b: Entry): number {
  return a.id < b.id ? -1 : 1;
}

function byTurn(a: Entry, b: Entry): number {
  const left = a.seen ?? 0n;
  const right = b.seen ?? 0n;
  return left === right ? byId(a, b) : left < right ? -1 : 1;
}

/** The record of a lock; undefined if there is none, or if the Lease is something else by now. */
export function recordIn(lease: Lease | undefined): LockRecord | undefined {
  return lease && unlessThrown(() => parseRecord(lease));
}
