import { FORMAT_VERSION, sinceText, withField, type Entry } from './entry.ts';
import { annotated, labeled, type Lease } from './lease.ts';
import { mayHoldBeside } from './mode.ts';
import {
  HOLDER_PREFIX,
  NEVER_EXPIRES,
  QUEUE_PREFIX,
  RELEASE_PREFIX,
  type LockRecord,
} from './record.ts';

/**
 * The result of `settle()`: how to change a lock's Lease. The result is valid only for the Lease version that was read.
 */
export type Settlement = { readonly action: 'none' } | RecordChange;

/** A result of `settle()` that requires a write to the API server. */
export type RecordChange = { readonly action: 'delete' } | RecordUpdate;

/** A result of `settle()` that keeps the Lease. */
export interface RecordUpdate {
  readonly action: 'write';
  /**
   * Annotations to set, or to remove if `null`. New holders have no `since` timestamp yet, because `settle()` has no
   * clock. `settledLease()` adds the timestamp.
   */
  readonly annotations: Readonly<Record<string, string | null>>;
  /** Labels to set, or to remove if `null`. Only a release adds them; see `front-labels.ts`. */
  readonly labels?: Readonly<Record<string, string | null>> | undefined;
  readonly holderIdentity: string;
  readonly granted: readonly Entry[];
  readonly dropped: readonly Entry[];
}

/**
 * Computes the next state of a lock. First removes the holders and waiters that are dead or leaving. Then grants the
 * lock to waiters in queue order, as long as their modes are compatible. If nobody is left, the result is to delete the
 * Lease. A Lease with a permits override or a malformed holder entry is kept. Nothing is granted on a terminating Lease.
 *
 * The function is pure, so the releasing holder, the waiters and the operator all compute the same state. Each of them
 * writes by compare-and-swap on `record.version`, so only one write succeeds.
 *
 * @param isDead - whether the entry's session is proven dead, or the entry's attempt is abandoned
 */
export function settle(
  record: LockRecord,
  isDead: (entry: Entry) => boolean,
  leaving?: string,
): Settlement {
  const isRemoved = (entry: Entry): boolean =>
    entry.id === leaving || (entry.version <= FORMAT_VERSION && isDead(entry));
  const annotations: Record<string, string | null> = {};
  const dropped: Entry[] = [];
  const drop = (prefix: string, entry: Entry): void => {
    annotations[prefix + entry.id] = null;
    dropped.push(entry);
  };

  const holders: Entry[] = [];
  for (const entry of record.holders) {
    if (isRemoved(entry)) drop(HOLDER_PREFIX, entry);
    else holders.push(entry);
  }

  const granted: Entry[] = [];
  let waiting = 0;
  const held = new Set(record.holders.map((entry) => entry.id));
  const blocked = record.unreadableHolders.length > 0 || record.isTerminating;
  for (const entry of record.queue) {
    const isGranted = held.has(entry.id) && entry.version <= FORMAT_VERSION;
    if (isGranted || isRemoved(entry)) {
      drop(QUEUE_PREFIX, entry);
    } else if (waiting === 0 && !blocked && mayHoldBeside(holders, entry, record.resized)) {
      annotations[QUEUE_PREFIX + entry.id] = null;
      holders.push(entry);
      granted.push(entry);
    } else {
      waiting += 1;
    }
  }

  if (holders.length === 0 && waiting === 0 && !blocked && !isKeptWhenEmpty(record)) {
    return { action: 'delete' };
  }
  if (Object.keys(annotations).length === 0) return { action: 'none' };
  for (const entry of granted) {
    // The fencing token is the resourceVersion that was read, plus 1. After this write, the Lease's resourceVersion is
    // at least that high. So any later grant gets a higher token.
    const fence = String(record.version + 1n);
    const withoutWaitFields = withField(
      withField(entry.text, 'seen', undefined),
      'since',
      undefined,
    );
    annotations[HOLDER_PREFIX + entry.id] = withField(withoutWaitFields, 'fence', fence);
  }
  for (const entry of holders) {
    if (granted.includes(entry) || entry.fence !== undefined) continue;
    if (entry.version > FORMAT_VERSION) continue;
    // The holder that created the Lease has no stored fencing token, because the resourceVersion was unknown before the
    // CREATE. Add one now: `describe` shows it, and a creator whose response was lost takes it as its token.
    annotations[HOLDER_PREFIX + entry.id] = withField(entry.text, 'fence', String(record.version));
  }
  return {
    action: 'write',
    annotations,
    holderIdentity: holderIdentityOf(holders),
    granted,
    dropped,
  };
}

export function isKeptWhenEmpty(record: Pick<LockRecord, 'resized' | 'hasFinalizers'>): boolean {
  // A finalizer would postpone the DELETE, which could then remove the record of a later holder.
  return record.resized !== undefined || record.hasFinalizers === true;
}

/** Returns the entries that still wait after the update. */
export function remainingQueue({ queue }: LockRecord, { annotations }: RecordUpdate): Entry[] {
  return queue.filter(({ id }) => annotations[QUEUE_PREFIX + id] !== null);
}

/** Returns the Lease with the result of `settle()` applied. Unrelated fields are kept. */
export function settledLease(record: LockRecord, settlement: RecordUpdate, now: string): Lease {
  const { spec } = record.lease;
  const changes = { ...settlement.annotations };
  for (const { id } of settlement.granted) {
    const key = HOLDER_PREFIX + id;
    changes[key] = withField(changes[key] ?? '', 'since', sinceText(now));
  }
  const settled = annotated(labeled(record.lease, settlement.labels), changes);
  const { annotations = {} } = settled.metadata;
  const requests = Object.keys(annotations).filter((key) => key.startsWith(RELEASE_PREFIX));
  // Remove the requests to release the lock if they are addressed to a former holder.
  const obsolete = requests.filter((key) => !(holderKeyOf(key) in annotations));
  const granted = settlement.granted.length > 0;
  return {
    ...annotated(settled, Object.fromEntries(obsolete.map((key) => [key, null]))),
    spec: {
      ...spec,
      holderIdentity: settlement.holderIdentity,
      renewTime: now,
      ...(granted ? { acquireTime: now, leaseTransitions: (spec?.leaseTransitions ?? 0) + 1 } : {}),
    },
  };
}

export function emptiedLease(record: LockRecord, now: string): Lease {
  const { metadata, spec, ...rest } = record.lease;
  const ofEntries = [HOLDER_PREFIX, QUEUE_PREFIX, RELEASE_PREFIX];
  const kept = Object.entries(metadata.annotations ?? {}).filter(
    ([key]) => !ofEntries.some((prefix) => key.startsWith(prefix)),
  );
  return {
    ...rest,
    metadata: { ...metadata, annotations: Object.fromEntries(kept) },
    spec: { ...spec, holderIdentity: '', renewTime: now },
  };
}

function holderKeyOf(requestKey: string): string {
  return HOLDER_PREFIX + requestKey.slice(RELEASE_PREFIX.length);
}

/**
 * Returns the `holderIdentity` that `kubectl get lease` shows: the first holder's session, and the number of other
 * holders.
 */
export function holderIdentityOf(holders: readonly Entry[]): string {
  const first = holders[0];
  if (!first) return '';
  return holders.length === 1 ? first.session : `${first.session} +${holders.length - 1}`;
}

/** Whether leasehold can have left this `holderIdentity` in a lock with these holders. */
export function isPlausibleHolderIdentity(identity: string, holders: readonly Entry[]): boolean {
  if (identity === '') return holders.length === 0;
  const named = identity.replace(/ \+\d+$/, '');
  if (holders.some(({ session }) => session === named)) return true;
  // A release by patch leaves the field unchanged, so it may name the session of a former holder until the next grant.
  return (
    holders.every(({ mode }) => mode !== 'exclusive') && /^[a-z0-9-]+-[0-9a-f]{8}$/.test(named)
  );
}

export function lockSpec(session: string, now: string): Record<string, string | number> {
  return {
    holderIdentity: session,
    leaseDurationSeconds: NEVER_EXPIRES,
    acquireTime: now,
    renewTime: now,
    leaseTransitions: 0,
  };
}
