import type { CasContext } from '../../../kube/lease/compare-and-swap.ts';
import type { Lease } from '../../../protocol/lease.ts';
import { wasConverted } from '../../../protocol/reservation.ts';
import { pause } from '../../../util/clock.ts';
import { deleteRevokedSession, revokeIf } from '../../../session/revoke.ts';
import { readRecord, readRuns, settleWithout } from './runs.ts';

/** A client that has just read the record must still find the revoked session, or it waits for a TTL. */
const KEEP_REVOKED_MS = 5_000;

export interface Unreserved {
  /** `cancelled`: the owner had no reservation yet, but a run that waited for one. */
  readonly kind: 'released' | 'cancelled' | 'not-reserved';
  readonly revoked: readonly Lease[];
}

/**
 * Ends the owner's reservation. Also revokes the owner's unfinished runs, because their conversion may be in flight.
 *
 * @param lock - the name of the lock's Lease
 * @throws LeaseholdError if a request fails, or the outcome of a write is unknown
 */
export async function unreserve(
  context: CasContext,
  lock: string,
  owner: string,
): Promise<Unreserved> {
  const { holders = [], queue = [] } = (await readRecord(context, lock)) ?? {};
  const revoked: Lease[] = [];
  let wasReserved = false;
  // Waiters come first, or one of them would get the lock and report a reservation that is about to end.
  for (const { session } of await readRuns(context, [...queue, ...holders], owner)) {
    const result = await revokeIf(context, session, () => true);
    if (!('lease' in result)) continue;
    revoked.push(result.lease);
    wasReserved ||= [session, result.lease].some(wasConverted);
  }
  if (revoked.length === 0) return { kind: 'not-reserved', revoked };
  await settleWithout(context, lock, revoked);
  return { kind: wasReserved ? 'released' : 'cancelled', revoked };
}

/** Deletes the sessions that {@link unreserve} has revoked. If that fails, they are left to the operator. */
export async function deleteSessions(context: CasContext, { revoked }: Unreserved): Promise<void> {
  if (revoked.length > 0) await pause(context.clock, KEEP_REVOKED_MS);
  for (const session of revoked) await deleteRevokedSession(context, session);
}
