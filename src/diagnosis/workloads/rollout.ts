import { MAX_POD_ENTRIES } from '../../protocol/pod-lock/enqueue.ts';
import type { PodLockRequest } from '../../protocol/pod-lock/request.ts';
import { objectAt, text, type Json } from '../../util/lenient-json.ts';
import type { Remedy } from '../problem.ts';
import { setLine, type Workload, type WorkloadKind, type WorkloadProblem } from './workload.ts';

/** Server-side apply cannot switch to Recreate, because it keeps the defaults in `rollingUpdate`. */
export const DEPLOYMENT_REMEDY = setLine(
  'strategy: { rollingUpdate: { maxUnavailable: 100% } }',
  'spec',
);

/**
 * Predicts a deadlock of the next rolling update. The update stops a ready Pod only while more than
 * `replicas - maxUnavailable` Pods are ready, and only holders can be ready.
 */
export function* rolloutProblems(
  { kind, object }: Workload,
  request: PodLockRequest,
): Generator<WorkloadProblem> {
  if (request.untilReady || request.atMostSeconds !== undefined) return;
  const spec = objectAt(object, 'spec');
  const strategy = objectAt(spec, kind === 'Deployment' ? 'strategy' : 'updateStrategy');
  if (strategy.type !== 'RollingUpdate') return;
  // The number of a DaemonSet's nodes is unknown when it is created.
  const nodes = Number(objectAt(object, 'status').desiredNumberScheduled) || 1;
  const replicas = kind === 'DaemonSet' ? nodes : Number(spec.replicas);
  const unavailable =
    spec.podManagementPolicy === 'OrderedReady'
      ? 1
      : unavailableLimit(kind, objectAt(strategy, 'rollingUpdate'), replicas);
  const maxHolders = Math.min(
    MAX_POD_ENTRIES,
    request.mode === 'shared' ? Infinity : (request.of ?? 1),
  );
  if (maxHolders > replicas - unavailable) return;
  yield {
    kind: 'rollout-deadlock',
    severity: 'warning',
    cause:
      'a rolling update will deadlock, because the old Pod keeps the lock until the new Pod is ready, and the new Pod needs the lock to start',
    remedy: remedyOf(kind, maxHolders),
  };
}

/** Resolves `maxUnavailable` as the controller of this kind does. */
function unavailableLimit(
  kind: WorkloadKind,
  { maxUnavailable = 1, maxSurge = 0 }: Json,
  replicas: number,
): number {
  const round = kind === 'DaemonSet' ? Math.ceil : Math.floor;
  const stated =
    typeof maxUnavailable === 'number'
      ? maxUnavailable
      : round((Number.parseInt(text(maxUnavailable), 10) * replicas) / 100);
  return stated === 0 && (maxSurge === 0 || maxSurge === '0%') ? 1 : stated;
}

function remedyOf(kind: WorkloadKind, maxHolders: number): Remedy {
  if (kind === 'Deployment') return [{ text: DEPLOYMENT_REMEDY }];
  if (kind === 'DaemonSet') {
    const line = 'rollingUpdate: { maxSurge: 0, maxUnavailable: 100% }';
    return [{ text: setLine(line, 'spec.updateStrategy') }];
  }
  const onDelete = setLine('updateStrategy: { type: OnDelete, rollingUpdate: null }', 'spec');
  return [
    // With OrderedReady, the controller does not scale down while a lower ordinal waits for the lock.
    { text: `${setLine(`replicas: ${maxHolders}`, 'spec')}, then delete any surplus Pod` },
    { text: `or delete old Pods yourself, and ${onDelete}` },
  ];
}
