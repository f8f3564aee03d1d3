import { compareAndSwap } from '../../../kube/lease/compare-and-swap.ts';
import { withEnd } from '../../../protocol/schedule-writes.ts';
import { parseSchedule, startOf } from '../../../protocol/schedule.ts';
import type { SessionRef } from '../../cache/lock-store.ts';
import { failFastContext, type Context } from '../../context.ts';

/**
 * Records the runs of a dead session as lost. The other processes of a job always watch its Lease, but not always the
 * session. So this write starts a retry or a catch-up at once.
 */
export async function endRunsOf(
  { jobs, apiOf, clock }: Context,
  session: SessionRef,
): Promise<void> {
  const running = [...jobs.all()].filter(
    ({ namespace, runningSession }) =>
      namespace === session.namespace && runningSession === session.uid,
  );
  const cas = failFastContext(apiOf(session.namespace), clock);
  for (const { name } of running) {
    await compareAndSwap(cas, name, undefined, (lease) => {
      const record = lease && parseSchedule(lease);
      if (!record?.run || record.isNewer) return { result: undefined };
      if (record.run.sessionUid !== session.uid) return { result: undefined };
      const end = { ended: clock.wall(), outcome: 'lost', message: undefined } as const;
      const next = withEnd(record, { ...startOf(record.run), ...end }, end.ended);
      return { write: () => cas.api.replace(next), done: () => undefined };
    });
  }
}
