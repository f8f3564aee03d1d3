import { compareAndSwap, type CasContext } from '../../../kube/lease/compare-and-swap.ts';
import { MUTATION_REMEDY } from '../../../kube/lease/mutated-writes.ts';
import { isConflict, isMissing, type Outcome } from '../../../kube/outcome.ts';
import { errorOf, isTemporary } from '../../../kube/status-error.ts';
import type { Lease } from '../../../protocol/lease.ts';
import {
  converted,
  isEndless,
  reservationOf,
  type Reservation,
} from '../../../protocol/reservation.ts';
import { isSessionRevoked } from '../../../protocol/session-lease.ts';
import { LeaseholdError, textOf } from '../../../util/errors.ts';
import { revokeIf } from '../../../session/revoke.ts';
import { readRecord, settleWithout } from './runs.ts';

/** Sends the conversion as a dry run, so that a policy rejects the command before its wait. */
export async function checkAdmission(
  { api, clock }: CasContext,
  session: Lease,
  reservation: Reservation,
): Promise<void> {
  const lease = converted(session, reservation, clock.wall());
  const outcome = await api.replace(lease, { isDryRun: true });
  if (outcome.kind === 'done' || isTemporary(outcome)) return;
  if (!isConflict(outcome) && !isMissing(outcome))
    throw errorOf(outcome, `reserve lock ${reservation.lock}`);
}

/**
 * Makes the session of a holder endless. Nothing cancels this call, and it never takes a stored reservation back,
 * because another run of the owner may already have reported it.
 *
 * @param session - must not be renewed any more, because a renewal would restore its TTL
 * @returns false if the hold has ended first
 * @throws LeaseholdError `UNKNOWN_OUTCOME`. After any other error, the lock is not reserved
 */
export async function convert(
  context: CasContext,
  session: Lease,
  reservation: Reservation,
): Promise<boolean> {
  const { api, clock } = context;
  const { name, uid } = session.metadata;
  const outcomes: Outcome<Lease>[] = [];
  const write = async (lease: Lease): Promise<Outcome<Lease>> => {
    const outcome = await api.replace(converted(lease, reservation, clock.wall()));
    outcomes.push(outcome);
    return outcome;
  };
  let stored: Lease | undefined;
  try {
    stored = await compareAndSwap<Lease | undefined>(context, name, { lease: session }, (lease) => {
      if (!lease || lease.metadata.uid !== uid || isSessionRevoked(lease))
        return { result: undefined };
      if (isEndless(lease)) return { result: lease };
      return { write: () => write(lease), done: (response) => response as Lease };
    });
    const isConverted = stored !== undefined && isIntact(stored);
    // A forced release removes the entry without a write that conflicts with the conversion.
    const record = isConverted ? await readRecord(context, reservation.lock) : undefined;
    if (record?.holders.some(({ sessionUid }) => sessionUid === uid)) return true;
  } catch (cause) {
    if (outcomes.some(mayBeStored))
      throw new LeaseholdError('UNKNOWN_OUTCOME', textOf(cause), { cause });
    await discard(context, session, reservation.lock);
    throw cause;
  }
  await discard(context, session, reservation.lock);
  if (!stored || isIntact(stored)) return false;
  throw new LeaseholdError(
    'API_ERROR',
    `lock ${reservation.lock} was not reserved, because the API server has changed session Lease ${name}: ${MUTATION_REMEDY}`,
  );
}

/** A mutating webhook may have capped the TTL, or removed the label. */
function isIntact(session: Lease): boolean {
  return !isSessionRevoked(session) && reservationOf(session) !== undefined;
}

/** A conflict counts too, because a proxy may have sent the request twice. */
function mayBeStored(outcome: Outcome<Lease>): boolean {
  if (outcome.kind === 'unknown') return outcome.sent;
  return outcome.kind === 'done' || isConflict(outcome);
}

/** Ends a session that has no reservation, and removes its entry. */
export async function discard(context: CasContext, session: Lease, lock: string): Promise<void> {
  try {
    await revokeIf(context, session, () => true);
    await settleWithout(context, lock, [session]);
  } catch (error) {
    // Waiters remove the entry after its TTL.
    if (!(error instanceof LeaseholdError)) throw error;
  }
}
