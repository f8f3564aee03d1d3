import { compareAndSwap, type CasContext } from '../../../kube/lease/compare-and-swap.ts';
import type { Entry } from '../../../protocol/entry.ts';
import type { Lease } from '../../../protocol/lease.ts';
import { parseRecord, type LockRecord } from '../../../protocol/record.ts';
import { hasReservationLabel, statedOwner } from '../../../protocol/reservation.ts';
import { isSession } from '../../../protocol/session-lease.ts';
import { settleLock } from '../../../session/revoke.ts';

/** What one run of `leasehold reserve` has stored. The run may be waiting, converted, dead or revoked. */
export interface Run {
  readonly entry: Entry;
  readonly session: Lease;
}

/** Reads a Lease, with the retries of a compare-and-swap. */
function readLease(context: CasContext, name: string): Promise<Lease | undefined> {
  return compareAndSwap(context, name, undefined, (lease) => ({ result: lease }));
}

/** @throws LeaseholdError `FOREIGN_LEASE` */
export async function readRecord(
  context: CasContext,
  lock: string,
): Promise<LockRecord | undefined> {
  const lease = await readLease(context, lock);
  return lease && parseRecord(lease);
}

/** Returns the runs among these entries, in the same order. Sends one GET for each entry that states the owner. */
export async function readRuns(
  context: CasContext,
  entries: readonly Entry[],
  owner: string,
): Promise<Run[]> {
  const runs: Run[] = [];
  for (const entry of entries.filter((one) => statedOwner(one) === owner)) {
    const session = await readLease(context, entry.session);
    if (session?.metadata.uid !== entry.sessionUid || !isSession(session)) continue;
    if (hasReservationLabel(session)) runs.push({ entry, session });
  }
  return runs;
}

/** Removes the entries of sessions that can no longer be converted, and grants the lock to the next waiters. */
export async function settleWithout(
  context: CasContext,
  lock: string,
  sessions: readonly Lease[],
): Promise<void> {
  const uids = new Set(sessions.map(({ metadata }) => metadata.uid));
  const record = await readRecord(context, lock);
  if (record) await settleLock(context, record, ({ sessionUid }) => uids.has(sessionUid));
}
