import { FORMAT_VERSION, type Entry } from '../../protocol/entry.ts';
import { invalid, LeaseholdError } from '../../util/errors.ts';
import { annotationPath, set, test } from '../../protocol/json-patch.ts';
import {
  annotated,
  LOCK_PAUSE_ANNOTATION,
  microTime,
  PERMITS_ANNOTATION,
  type Lease,
} from '../../protocol/lease.ts';
import { formatLockPause } from '../../protocol/lock-pause.ts';
import { limitFor } from '../../protocol/mode.ts';
import { leaseName, newMetadata, type LeaseName } from '../../protocol/lease-name.ts';
import {
  formatResizing,
  isLimit,
  isLockPaused,
  isPermits,
  isSameResizing,
  type PermitsOverride,
} from '../../protocol/permits.ts';
import { podOfEntry } from '../../protocol/pod-lock/entry.ts';
import { parseRecord, type LockRecord } from '../../protocol/record.ts';
import { lockSpec, settle } from '../../protocol/settle.ts';
import { writeRecord } from '../../kube/lease/write-record.ts';
import { compareAndSwap, type CasContext } from '../../kube/lease/compare-and-swap.ts';
import { failedTestAsConflict, type LeaseOutcome } from '../../kube/outcome.ts';
import { unlessNotFound } from '../../kube/status-error.ts';
import { isKnownDead, readSession } from '../../session/liveness/session-state.ts';
import { numberText } from '../../util/arguments.ts';

/** A snapshot of a semaphore, as shown to the user before a resize. */
export interface SemaphoreSnapshot {
  readonly name: LeaseName;
  /** The semaphore's parsed Lease. Undefined if the Lease does not exist, because there are no holders or waiters. */
  readonly record: LockRecord | undefined;
  /** The number of permits that the applications pass to `semaphore()`. */
  readonly stated: number;
  /** The effective number of permits: the resized number if there is one, and otherwise `stated`. */
  readonly limit: number;
}

export type ResizeResult =
  | {
      readonly kind: 'resized';
      /** The Lease after the change. If it was deleted, the last state. */
      readonly lease: Lease;
      readonly created: boolean;
      /**
       * Whether the Lease was deleted. That happens when a resize is undone and the semaphore has no holders,
       * waiters or finalizers.
       */
      readonly deleted: boolean;
      /** False if the response was lost. The semaphore has the requested limit, but another client may have set it. */
      readonly confirmed: boolean;
    }
  | { readonly kind: 'already' }
  /** Nothing was written, because another client resized the semaphore after this client had read it. */
  | { readonly kind: 'changed'; readonly resized: PermitsOverride | undefined };

/**
 * The field manager for writes that resize a semaphore. With a separate name, the operator does not mistake such a
 * write for the removal of a holder.
 */
const RESIZE_FIELD_MANAGER = 'leasehold-resize';

/**
 * Reads a semaphore, and finds the number of permits that its applications declare. Sends one GET. If entries declare
 * different numbers, also reads their sessions, to ignore the entries of dead processes.
 *
 * @param stated - the declared number; needed if the Lease does not show it, or if its entries disagree
 */
export async function findSemaphore(
  casContext: Pick<CasContext, 'api'>,
  name: string,
  stated?: number,
): Promise<SemaphoreSnapshot | undefined> {
  if (stated !== undefined && !isPermits(stated)) {
    // eslint-disable-next-line @typescript-eslint/no-unsafe-never -- the type guard also rejects some numbers
    throw outOfRange('the configured number of permits (--stated)', 1, stated);
  }
  const named = leaseName(name);
  const read = unlessNotFound(await casContext.api.get(named.lease), `semaphore ${name}`);
  if (!read) {
    return stated === undefined
      ? undefined
      : { name: named, record: undefined, stated, limit: stated };
  }
  const record = parseRecord(read.body);
  // A resize to the stated number resumes a paused lock of any mode.
  if (!isLockPaused(record.resized)) checkIsSemaphore(record, name);
  return snapshotOf(named, record, stated ?? (await statedIn(casContext, record, name)));
}

/**
 * Reads a lock of any mode in order to pause it. The lock need not have a Lease. A pause applies whatever number its
 * users state, so any of their numbers will do.
 */
export async function findLockToPause(
  casContext: Pick<CasContext, 'api'>,
  name: string,
  stated?: number,
): Promise<SemaphoreSnapshot> {
  const named = leaseName(name);
  const read = unlessNotFound(await casContext.api.get(named.lease), `lock ${name}`);
  const record = read && parseRecord(read.body);
  const numbers = record ? entriesOf(record).flatMap(({ of }) => of ?? []) : [];
  // Prefer the number of an earlier resize, so that the snapshot shows what the pause replaces.
  const earlier = record?.resized?.stated;
  const isInUse = earlier !== undefined && numbers.includes(earlier);
  return snapshotOf(named, record, stated ?? (isInUse ? earlier : numbers[0]) ?? earlier ?? 1);
}

/** Returns the resize that ends the pause of a lock, so that it has the same limit as before the pause. */
export function resumptionOf(
  name: string,
  record: LockRecord,
): { readonly snapshot: SemaphoreSnapshot; readonly permits: number } {
  // Meanwhile, programs may have begun to use the name for a lock of another mode.
  const replaced = otherModeIn(record) ? undefined : record.pause?.replaced;
  const stated = replaced?.stated ?? entriesOf(record)[0]?.of ?? record.resized?.stated ?? 1;
  const snapshot = snapshotOf(leaseName(name), record, stated);
  const permits = isLockPaused(record.resized) ? (replaced?.limit ?? stated) : snapshot.limit;
  return { snapshot, permits };
}

function snapshotOf(
  name: LeaseName,
  record: LockRecord | undefined,
  stated: number,
): SemaphoreSnapshot {
  return { name, record, stated, limit: limitFor(stated, record?.resized) };
}

/**
 * Changes how many permits of a semaphore may be in use. Holders keep their permits. This write grants no permits: the
 * waiters see the new limit and take any free permits themselves.
 *
 * Sends one PUT, CREATE or DELETE, or nothing if the limit is already correct. After a conflict, it sends a PATCH.
 *
 * @param permits - from 0, which blocks all waiters, to 1,000,000; the declared number undoes the resize
 * @param by - the user, whose name a pause stores
 */
export async function resize(
  casContext: CasContext,
  snapshot: SemaphoreSnapshot,
  permits: number,
  by?: string,
): Promise<ResizeResult> {
  if (!isLimit(permits)) throw outOfRange('the number of permits', 0, permits);
  const { name, stated } = snapshot;
  const wanted = permits === stated ? undefined : { limit: permits, stated };
  const known = { lease: snapshot.record?.lease };
  let writes = 0;
  return compareAndSwap<ResizeResult>(casContext, name.lease, known, (lease, inDoubt) => {
    const record = lease && parseRecord(lease);
    if (record && wanted && !isLockPaused(wanted)) checkIsSemaphore(record, name.original);
    if (hasPermits(record, stated, permits)) {
      if (!inDoubt) return { result: { kind: 'already' } };
      return { result: outcomeOf(snapshot.record, lease, false) };
    }
    if (!hasSameOverride(record, snapshot.record)) {
      return { result: { kind: 'changed', resized: record?.resized } };
    }
    writes += 1;
    const isBusy = writes > 1 && record && entriesOf(record).length > 0;
    const changes = annotationsFor(wanted, record, casContext.clock.wall(), by);
    return {
      write: () =>
        isBusy
          ? patch(casContext, record, changes)
          : write(casContext, name, record, wanted, changes),
      done: (response) =>
        outcomeOf(record, shouldDelete(record, wanted) ? undefined : response, true),
    };
  });
}

function hasSameOverride(a: LockRecord | undefined, b: LockRecord | undefined): boolean {
  return (
    isSameResizing(a?.resized, b?.resized) && isSameResizing(a?.pause?.replaced, b?.pause?.replaced)
  );
}

/** The new values of annotations. Undefined removes one. */
type Changes = Readonly<Record<string, string | undefined>>;

function annotationsFor(
  wanted: PermitsOverride | undefined,
  record: LockRecord | undefined,
  since: number,
  by: string | undefined,
): Changes {
  const replaced = isLockPaused(record?.resized) ? undefined : record?.resized;
  // A second pause must not forget what the first one has replaced.
  const pause = isLockPaused(wanted) ? (record?.pause ?? { since, by, replaced }) : undefined;
  return {
    [PERMITS_ANNOTATION]: wanted && formatResizing(wanted),
    [LOCK_PAUSE_ANNOTATION]: pause && formatLockPause(pause),
  };
}

/** Whether `permits` is already the effective limit for programs that declare `stated` permits. */
export function hasPermits(
  record: LockRecord | undefined,
  stated: number,
  permits: number,
): boolean {
  const text = record?.lease.metadata.annotations?.[PERMITS_ANNOTATION];
  if (text === undefined || !record) return permits === stated;
  if (permits !== stated) return isSameResizing(record.resized, { limit: permits, stated });
  if (isLockPaused(record.resized)) return false;
  // The caller wants to restore the declared number of permits. Nothing needs to change if the resize annotation
  // applies to a different declared number. An annotation that cannot be parsed must still be removed.
  return record.resized !== undefined && record.resized.stated !== stated;
}

function write(
  casContext: CasContext,
  name: LeaseName,
  record: LockRecord | undefined,
  wanted: PermitsOverride | undefined,
  changes: Changes,
) {
  const { api, clock } = casContext;
  const limits = { fieldManager: RESIZE_FIELD_MANAGER };
  if (!record) {
    const metadata = newMetadata('lock', name, api.namespace);
    const lease = { metadata, spec: lockSpec('', microTime(clock.wall())) };
    return api.create(annotated(lease, changes), limits);
  }
  if (shouldDelete(record, wanted)) {
    return writeRecord(casContext, record, { action: 'delete' }, RESIZE_FIELD_MANAGER).then(
      ({ outcome }) => outcome,
    );
  }
  return api.replace(annotated(record.lease, changes), limits);
}

/** Conflicts only with another resize. On a busy semaphore, a compare-and-swap may never find a gap. */
async function patch(
  { api }: CasContext,
  { uid, lease }: LockRecord,
  changes: Changes,
): Promise<LeaseOutcome> {
  const operations = [
    test('/metadata/uid', uid),
    ...Object.entries(changes).flatMap(([key, value]) => {
      const [path, before] = [annotationPath(key), lease.metadata.annotations?.[key]];
      return value === before ? [test(path, before)] : [test(path, before), set(path, value)];
    }),
  ];
  const outcome = await api.jsonPatch(lease.metadata.name, operations, {
    fieldManager: RESIZE_FIELD_MANAGER,
  });
  return failedTestAsConflict(outcome);
}

/** Whether only the resize that is being undone has kept the Lease. */
function shouldDelete(
  record: LockRecord | undefined,
  wanted: PermitsOverride | undefined,
): boolean {
  if (!record || wanted) return false;
  return settle({ ...record, resized: undefined }, () => false).action === 'delete';
}

/** @param response - the Lease after the write; undefined if it was deleted */
function outcomeOf(
  before: LockRecord | undefined,
  response: unknown,
  confirmed: boolean,
): ResizeResult {
  const now = response as Lease | undefined;
  const lease = now ?? before?.lease;
  // There was no Lease before, and there is none after, so nothing has changed.
  if (!lease) return { kind: 'already' };
  return { kind: 'resized', lease, created: !before, deleted: !now, confirmed };
}

/** Returns an entry that shows that the lock is not used as a semaphore. */
function otherModeIn(record: LockRecord): Entry | undefined {
  const entries = entriesOf(record).filter(({ version }) => version <= FORMAT_VERSION);
  return entries.some(({ mode }) => mode === 'permit') ? undefined : entries[0];
}

function checkIsSemaphore(record: LockRecord, name: string): void {
  const other = otherModeIn(record);
  if (other) {
    const user = podOfEntry(other) ? 'a Pod' : 'a process';
    const hint = isLockPaused(record.resized) ? '; to end its pause, use leasehold resume' : '';
    throw new LeaseholdError(
      'FOREIGN_LEASE',
      `${name} is not a semaphore: ${user} uses it as a lock, in mode ${other.mode}${hint}`,
    );
  }
}

/** Determines the declared number of permits from the record. */
async function statedIn(
  casContext: Pick<CasContext, 'api'>,
  record: LockRecord,
  name: string,
): Promise<number> {
  const numbers = new Map<number, Entry[]>();
  for (const entry of entriesOf(record)) {
    if (entry.of !== undefined) numbers.getOrInsert(entry.of, []).push(entry);
  }
  const [first, ...others] = numbers.keys();
  if (first !== undefined && others.length === 0) return first;
  if (first === undefined) {
    if (record.resized) return record.resized.stated;
    throw invalid(
      `the Lease of semaphore ${name} does not show how many permits its programs are configured with: pass that number (--stated)`,
    );
  }
  const living: { readonly of: number; readonly entry: Entry }[] = [];
  for (const [of, entries] of numbers) {
    const entry = await firstLiveEntry(casContext, entries);
    if (entry) living.push({ of, entry });
  }
  const [only, another] = living;
  if (only && !another) return only.of;
  const descriptions = living.map(({ of, entry }) => `${of} (${entry.session})`);
  const known = descriptions.length > 0 ? descriptions : [...numbers.keys()].map(String);
  throw invalid(
    `the programs of semaphore ${name} are configured with different numbers of permits, ${known.join(' and ')}: choose one of them (--stated)`,
  );
}

async function firstLiveEntry(
  casContext: Pick<CasContext, 'api'>,
  entries: readonly Entry[],
): Promise<Entry | undefined> {
  for (const entry of entries) {
    const session = await readSession(casContext, entry.session, entry.sessionUid);
    if (session.state === 'present' && !isKnownDead(session, entry.id)) return entry;
  }
  return undefined;
}

function entriesOf({ holders, queue }: LockRecord): Entry[] {
  return [...holders, ...queue];
}

function outOfRange(what: string, min: number, value: number): LeaseholdError {
  return invalid(
    `${what} has to be a whole number from ${min} to 1,000,000: it is ${numberText(value)}`,
  );
}
