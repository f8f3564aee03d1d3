import { MAX_WAIT_MARGIN_MS } from '../../protocol/pod-lock/plan/deadline.ts';
import { MAX_WAIT_ANNOTATION, type PodLockRequest } from '../../protocol/pod-lock/request.ts';
import { objectAt } from '../../util/lenient-json.ts';
import { setLine, type Workload, type WorkloadProblem } from './workload.ts';

/** The time for the kubelet to kill a Pod after its grace period and report that, and for the operator to grant the lock. */
const HANDOVER_SECONDS = 10;

/** Predicts that a CronJob's new run times out behind the run that it replaces, so that neither finishes. */
export function* replacementProblems(
  { object, spec, path }: Workload,
  { maxWaitSeconds = Infinity, mode, of = 1, untilReady }: PodLockRequest,
): Generator<WorkloadProblem> {
  if (objectAt(object, 'spec').concurrencyPolicy !== 'Replace') return;
  const canRunTogether = mode === 'shared' || of > 1 || untilReady;
  const neededSeconds = Number(spec.terminationGracePeriodSeconds) + HANDOVER_SECONDS;
  if (canRunTogether || maxWaitSeconds + MAX_WAIT_MARGIN_MS / 1_000 >= neededSeconds) return;
  const line = `${MAX_WAIT_ANNOTATION}: ${neededSeconds}s`;
  yield {
    kind: 'replace-timeout',
    severity: 'warning',
    cause:
      'with concurrencyPolicy: Replace, the new run can time out while the old run still holds the lock during its grace period, so that neither finishes',
    remedy: [{ text: setLine(line, `${path}metadata.annotations`) }],
  };
}
