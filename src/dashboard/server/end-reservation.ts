import { missingRoleText } from '../../admin/commands/reserve/messages.ts';
import { readRecord, readRuns, settleWithout } from '../../admin/commands/reserve/runs.ts';
import { deleteSessions } from '../../admin/commands/reserve/unreserve.ts';
import type { RepairRun } from '../../admin/repair/repair-run.ts';
import { guardReportsHeld } from '../../kube/principal.ts';
import { leaseName } from '../../protocol/lease-name.ts';
import { storedReservation } from '../../protocol/reservation.ts';
import { revokeIf } from '../../session/revoke.ts';
import { isLeaseholdError, LeaseholdError } from '../../util/errors.ts';
import { sentenceOf, type Action } from '../shared/messages.ts';

/**
 * Ends one reservation after the user's confirmation. Unlike `leasehold unreserve`, it spares a later reservation of the
 * same owner, which the user has not seen in the dialog.
 */
export async function endReservation(run: RepairRun, action: Action): Promise<number> {
  const { target, attempt, owner = '' } = action;
  const { casContext } = run;
  const { lease } = leaseName(target);
  const hasEnded = (): Promise<number> =>
    run.unchanged(`this reservation of ${owner} has already ended`, {});
  const record = await readRecord(casContext, lease);
  const entries = record?.holders.filter(({ id }) => id === attempt) ?? [];
  const [shown] = await readRuns(casContext, entries, owner);
  if (!record || !shown) return hasEnded();
  const { since } = shown.entry;
  run.facts([
    ['owner', owner],
    ['purpose', storedReservation(shown.session)?.reason ?? 'none'],
    ['since', since === undefined ? 'unknown' : new Date(since).toISOString()],
    ['queue', `${record.queue.length} waiting`],
  ]);
  run.paragraph(
    `Make sure that ${owner} has finished. The owner is not notified, and any work that still runs overlaps with the next holder. Only the fencing token then protects your data.`,
  );
  const declined = await run.confirm('End it?');
  if (declined !== undefined) return declined;
  const result = await revokeIf(casContext, shown.session, () => true).catch((error: unknown) => {
    if (!isLeaseholdError(error) || !guardReportsHeld(error.message)) throw error;
    throw new LeaseholdError('FORBIDDEN', sentenceOf(missingRoleText(run.namespace)));
  });
  if (!('lease' in result)) return hasEnded();
  run.line(`The reservation of ${owner} has ended.`);
  const revoked = [result.lease];
  await settleWithout(casContext, lease, revoked);
  await run.note(record.lease, {
    type: 'Normal',
    reason: 'Unreserved',
    message: `the reservation of ${owner} was ended in the dashboard`,
  });
  await deleteSessions(casContext, { kind: 'released', revoked });
  return 0;
}
