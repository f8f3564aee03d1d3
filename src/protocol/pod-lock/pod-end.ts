import { list, objectAt, parseTime, text, type Json } from '../../util/lenient-json.ts';
import { hasEnded } from '../container-state.ts';

/** What a Pod's status proves about the start and the end of its containers. */
export interface PodLifecycle {
  /** The result of the kubelet's admission. A kubelet that restarts may also reject a Pod that is running. */
  readonly admission: 'admitted' | 'rejected' | undefined;
  /** Whether the init containers are done, and all other containers have started at least once. */
  readonly hasStarted: boolean;
  /** When the writer of the phase last updated the status, by the API server's clock, truncated to seconds. */
  readonly reportedAt: number | undefined;
  /** The names of the containers that have exited, and will not restart. */
  readonly finishedContainers: readonly string[];
  /**
   * Undefined while the Pod may start or restart a container. `proven`: no container runs, or ever will. `unproven`:
   * the phase is terminal, but the kubelet has not confirmed that all containers have exited.
   */
  readonly end: 'proven' | 'unproven' | undefined;
}

export function podLifecycle(metadata: Json, spec: Json, status: Json): PodLifecycle {
  const containers = list(status.containerStatuses);
  const haveAllRun = containers.length > 0 && !containers.some(hasNeverRun);
  return {
    admission: admissionOf(metadata, status),
    hasStarted: status.phase === 'Running' || (isTerminal(status) && haveAllRun),
    reportedAt: parseTime(phaseWriter(metadata).time),
    finishedContainers: finishedContainers(spec, status),
    end: endOf(metadata, spec, status),
  };
}

function isTerminal({ phase }: Json): boolean {
  return phase === 'Succeeded' || phase === 'Failed';
}

function admissionOf(metadata: Json, status: Json): PodLifecycle['admission'] {
  if (allStatuses(status).length > 0) return 'admitted';
  if (status.phase === 'Failed' && phaseWriter(metadata).manager === 'kubelet') return 'rejected';
  return text(status.startTime) === '' ? undefined : 'admitted';
}

function endOf(metadata: Json, spec: Json, status: Json): PodLifecycle['end'] {
  if (text(spec.nodeName) === '') {
    // An unscheduled Pod never runs if it is terminating or in a terminal phase. The API server does not bind a
    // terminating Pod to a node, and no kubelet starts a Pod in a terminal phase.
    return isTerminal(status) || text(metadata.deletionTimestamp) !== '' ? 'proven' : undefined;
  }
  if (!isTerminal(status)) return undefined;
  return isPhaseFromKubelet(metadata) && haveAllExited(spec, status) ? 'proven' : 'unproven';
}

/** Returns the entry of `managedFields` that owns the phase. */
function phaseWriter(metadata: Json): Json {
  return list(metadata.managedFields).find((one) => 'f:phase' in statusFields(one)) ?? {};
}

function statusFields({ fieldsV1 }: Json): Json {
  return objectAt(fieldsV1, 'f:status');
}

/**
 * Whether the writer of the container statuses also wrote the phase. The control plane sets the phase `Failed` for the
 * Pods of a lost node. Their container statuses are then stale, and a terminated container may have restarted.
 */
function isPhaseFromKubelet(metadata: Json): boolean {
  return 'f:containerStatuses' in statusFields(phaseWriter(metadata));
}

function allStatuses(status: Json): Json[] {
  return [
    ...list(status.initContainerStatuses),
    ...list(status.containerStatuses),
    ...list(status.ephemeralContainerStatuses),
  ];
}

/** Whether each container has exited, or has never run. One that was removed from the spec appears only in the status. */
function haveAllExited(spec: Json, status: Json): boolean {
  const statuses = allStatuses(status);
  const declared = [spec.initContainers, spec.containers, spec.ephemeralContainers].flatMap(list);
  return (
    declared.every(({ name }) => statuses.some((one) => one.name === name)) &&
    statuses.every((one) => hasEnded(objectAt(one, 'state')) || hasNeverRun(one))
  );
}

/**
 * The kubelet reports `ContainerStatusUnknown` both for a container that it never created, and for one that it has lost
 * track of. Only the lost one has an id, a last state or a restart.
 */
function hasNeverRun(container: Json): boolean {
  const state = objectAt(container, 'state');
  const isAbsent =
    state.waiting !== undefined ||
    objectAt(state, 'terminated').reason === 'ContainerStatusUnknown';
  const hasHistory =
    text(container.containerID ?? objectAt(state, 'terminated').containerID) !== '' ||
    Object.keys(objectAt(container, 'lastState')).length > 0 ||
    Number(container.restartCount) > 0;
  return isAbsent && !hasHistory;
}

function finishedContainers(spec: Json, status: Json): string[] {
  const containers = list(spec.containers);
  // A restart rule of any container may restart all containers of the Pod.
  const hasRestartRules = [...list(spec.initContainers), ...containers].some(
    ({ restartPolicyRules }) => list(restartPolicyRules).length > 0,
  );
  if (hasRestartRules) return [];
  const isFinished = (container: Json): boolean => {
    const state = objectAt(container, 'state');
    const policy =
      containers.find(({ name }) => name === container.name)?.restartPolicy ?? spec.restartPolicy;
    const hasSucceeded = objectAt(state, 'terminated').exitCode === 0;
    // In a new sandbox, the kubelet starts even a container with `Never` again, unless the Pod has that policy too.
    const runsOnce = policy === 'Never' && spec.restartPolicy === 'Never';
    return hasEnded(state) && (runsOnce || (policy === 'OnFailure' && hasSucceeded));
  };
  return list(status.containerStatuses)
    .filter(isFinished)
    .map(({ name }) => text(name));
}
