import { list, objectAt, parseTime, text, type Json } from '../../util/lenient-json.ts';
import { hasEnded } from '../container-state.ts';
import { parseVersion } from '../lease.ts';
import {
  FENCE_ANNOTATION,
  LOCK_GATE,
  LOCK_LABEL,
  LOCK_NAMESPACE_ANNOTATION,
  parseRequest,
  type PodLockRequest,
} from './request.ts';

/** The field manager of the operator's writes for Pod locks. `managedFields` then shows when a Pod was ungated. */
export const POD_LOCK_FIELD_MANAGER = 'leasehold-pod-locks';

const DEFAULT_GRACE_SECONDS = 30;

/** The fields of a Pod that matter for Pod locks. Times are in milliseconds since the epoch, by the API server's clock. */
export interface LockingPod {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  readonly resourceVersion: string;
  readonly createdAt: number;
  readonly serviceAccount: string;
  /** Undefined if the Pod requests no lock, or if its request is invalid. */
  readonly request: PodLockRequest | undefined;
  /** Why the request is invalid, and how to fix it. */
  readonly invalid: string | undefined;
  /** The namespace of the Pod's lock. Unlike `request`, this field is set even if the Pod's lock label was removed. */
  readonly lockNamespace: string;
  /** Whether the Pod still has leasehold's scheduling gate. */
  readonly isGated: boolean;
  /** The scheduling gates of other controllers. */
  readonly otherGates: readonly string[];
  /** The fencing token, once the operator has removed the gate. */
  readonly fence: string | undefined;
  /** When the operator removed the gate, truncated to seconds. */
  readonly ungatedAt: number | undefined;
  /** Empty until the Pod is scheduled. */
  readonly node: string;
  readonly phase: string;
  readonly isReady: boolean;
  /** When the control plane marked the Pod as not ready because its node is not ready. */
  readonly nodeNotReadySince: number | undefined;
  /** The scheduler's message, if it finds no node for the Pod. */
  readonly unschedulable: string | undefined;
  /** For a terminating Pod: when its grace period ends. */
  readonly deletionDeadline: number | undefined;
  readonly graceSeconds: number;
  /**
   * Undefined while the Pod may start or restart a container. `proven`: no container runs, or ever will. `unproven`:
   * the phase is terminal, but the kubelet has not confirmed that all containers have exited.
   */
  readonly end: 'proven' | 'unproven' | undefined;
  /** When the last container exited, by the node's clock. Undefined if none has. */
  readonly lastExitAt: number | undefined;
  /** The Deployment that owns the Pod, and the hash of the Pod's template. */
  readonly deployment: { readonly name: string; readonly revision: string } | undefined;
}

/** Returns undefined if the object is not a Pod. */
export function lockingPod(pod: unknown): LockingPod | undefined {
  const metadata = objectAt(pod, 'metadata');
  const namespace = text(metadata.namespace);
  const name = text(metadata.name);
  const uid = text(metadata.uid);
  if (namespace === '' || name === '' || uid === '') return undefined;
  const spec = objectAt(pod, 'spec');
  const status = objectAt(pod, 'status');
  const labels = objectAt(metadata, 'labels');
  const annotations = objectAt(metadata, 'annotations');
  const gates = list(spec.schedulingGates).map((gate) => text(gate.name));
  const isGated = gates.includes(LOCK_GATE);
  const parsed =
    parseRequest(namespace, labels, annotations) ?? (isGated ? GATE_WITHOUT_LABEL : undefined);
  const condition = (type: string): Json =>
    list(status.conditions).find((one) => one.type === type) ?? {};
  const scheduled = condition('PodScheduled');
  const ready = condition('Ready');
  // The node controller clears only `Ready`. The kubelet also clears `ContainersReady`, except for a readiness gate.
  const isNodeNotReady =
    ready.status === 'False' &&
    condition('ContainersReady').status === 'True' &&
    list(spec.readinessGates).length === 0;
  const graces = [
    spec.terminationGracePeriodSeconds ?? DEFAULT_GRACE_SECONDS,
    metadata.deletionGracePeriodSeconds,
  ];
  return {
    namespace,
    name,
    uid,
    resourceVersion: text(metadata.resourceVersion),
    createdAt: parseTime(metadata.creationTimestamp) ?? 0,
    serviceAccount: text(spec.serviceAccountName) || 'default',
    request: parsed && 'name' in parsed ? parsed : undefined,
    invalid: parsed && 'invalid' in parsed ? parsed.invalid : undefined,
    lockNamespace: text(annotations[LOCK_NAMESPACE_ANNOTATION]) || namespace,
    isGated,
    otherGates: gates.filter((gate) => gate !== LOCK_GATE),
    fence: text(annotations[FENCE_ANNOTATION]) || undefined,
    ungatedAt: ungatedAt(metadata),
    node: text(spec.nodeName),
    phase: text(status.phase) || 'Pending',
    isReady: ready.status === 'True',
    nodeNotReadySince: isNodeNotReady ? parseTime(ready.lastTransitionTime) : undefined,
    unschedulable: scheduled.reason === 'Unschedulable' ? text(scheduled.message) : undefined,
    deletionDeadline: parseTime(metadata.deletionTimestamp),
    graceSeconds: Math.max(0, ...graces.filter((seconds) => typeof seconds === 'number')),
    end: endOf(metadata, spec, status),
    lastExitAt: lastExitAt(status),
    deployment: deploymentOf(metadata, labels),
  };
}

const GATE_WITHOUT_LABEL = {
  invalid: `the Pod has the scheduling gate ${LOCK_GATE}, but no label ${LOCK_LABEL}: add the label, or remove the gate`,
};

/** Whether the Pod has a valid request, and cannot start until the operator removes its gate. */
export function isWaiting(pod: LockingPod): pod is WaitingPod {
  return pod.isGated && pod.request !== undefined && pod.end === undefined;
}

export type WaitingPod = LockingPod & { readonly request: PodLockRequest };

/** Sorts Pods by creation. `creationTimestamp` has only seconds, so the resourceVersion breaks ties. */
export function byArrival(
  a: Pick<LockingPod, 'createdAt' | 'resourceVersion'>,
  b: Pick<LockingPod, 'createdAt' | 'resourceVersion'>,
): number {
  if (a.createdAt !== b.createdAt) return a.createdAt - b.createdAt;
  return Number(parseVersion(a.resourceVersion) - parseVersion(b.resourceVersion));
}

function endOf(metadata: Json, spec: Json, status: Json): LockingPod['end'] {
  const isTerminal = status.phase === 'Succeeded' || status.phase === 'Failed';
  if (text(spec.nodeName) === '') {
    // An unscheduled Pod never runs if it is terminating or in a terminal phase. The API server does not bind a
    // terminating Pod to a node, and no kubelet starts a Pod in a terminal phase.
    return isTerminal || text(metadata.deletionTimestamp) !== '' ? 'proven' : undefined;
  }
  if (!isTerminal) return undefined;
  return isPhaseFromKubelet(metadata) && haveAllExited(spec, status) ? 'proven' : 'unproven';
}

/**
 * Whether the writer of the container statuses also wrote the phase. The control plane sets the phase `Failed` for the
 * Pods of a lost node. Their container statuses are then stale, and a terminated container may have restarted.
 */
function isPhaseFromKubelet(metadata: Json): boolean {
  return list(metadata.managedFields).some(({ fieldsV1 }) => {
    const fields = objectAt(fieldsV1, 'f:status');
    return 'f:phase' in fields && 'f:containerStatuses' in fields;
  });
}

/** Whether each container has exited, or never started because an init container failed. */
function haveAllExited(spec: Json, status: Json): boolean {
  const statuses = [
    ...list(status.initContainerStatuses),
    ...list(status.containerStatuses),
    ...list(status.ephemeralContainerStatuses),
  ];
  const stateOf = ({ name }: Json): Json =>
    objectAt(
      statuses.find((one) => one.name === name),
      'state',
    );
  const initContainers = list(spec.initContainers);
  const hasInitFailed = initContainers.some((container) => {
    const state = stateOf(container);
    const isSidecar = container.restartPolicy === 'Always';
    return !isSidecar && hasEnded(state) && objectAt(state, 'terminated').exitCode !== 0;
  });
  return [...initContainers, ...list(spec.containers), ...list(spec.ephemeralContainers)]
    .map(stateOf)
    .every((state) => hasEnded(state) || (hasInitFailed && state.waiting !== undefined));
}

function lastExitAt(status: Json): number | undefined {
  const times = [...list(status.initContainerStatuses), ...list(status.containerStatuses)].flatMap(
    ({ state }) => parseTime(objectAt(state, 'terminated').finishedAt) ?? [],
  );
  return times.length === 0 ? undefined : Math.max(...times);
}

function ungatedAt(metadata: Json): number | undefined {
  const write = list(metadata.managedFields).find(
    ({ manager }) => manager === POD_LOCK_FIELD_MANAGER,
  );
  return parseTime(write?.time);
}

function deploymentOf(metadata: Json, labels: Json): LockingPod['deployment'] {
  const revision = text(labels['pod-template-hash']);
  const owner = list(metadata.ownerReferences).find(({ kind }) => kind === 'ReplicaSet');
  const replicaSet = text(owner?.name);
  if (revision === '' || !replicaSet.endsWith(`-${revision}`)) return undefined;
  return { name: replicaSet.slice(0, -revision.length - 1), revision };
}
