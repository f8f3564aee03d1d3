import { list, objectAt, parseTime, text, type Json } from '../../util/lenient-json.ts';
import { workloadOf, type Workload } from '../application.ts';
import { parseVersion } from '../lease.ts';
import { controllerOf, type OwnerRef } from './job.ts';
import { podLifecycle, type PodLifecycle } from './pod-end.ts';
import { podHealth, type PodHealth } from './pod-health.ts';
import {
  FENCE_ANNOTATION,
  hasJobOptions,
  LOCK_FINALIZER,
  LOCK_GATE,
  LOCK_LABEL,
  LOCK_NAMESPACE_ANNOTATION,
  MAX_WAIT_ANNOTATION,
  NOT_A_JOB,
  parseRequest,
  type PodLockRequest,
} from './request.ts';

/** The field manager of the operator's writes for Pod locks. `managedFields` then shows when a Pod was ungated. */
export const POD_LOCK_FIELD_MANAGER = 'leasehold-pod-locks';

const DEFAULT_GRACE_SECONDS = 30;
/** Distinguishes the scheduled time in a Job's name from other numbers, such as a date. */
const MAX_RUN_AGE_MS = 30 * 86_400_000;

/** The fields of a Pod that matter for Pod locks. Times are in milliseconds since the epoch, by the API server's clock. */
export interface LockingPod extends PodLifecycle, PodHealth {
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
  /** The scheduler's message, if it finds no node for the Pod. */
  readonly unschedulable: string | undefined;
  readonly deletedAt: number | undefined;
  /** For a terminating Pod: when its grace period ends. */
  readonly deletionDeadline: number | undefined;
  readonly graceSeconds: number;
  readonly finalizers: readonly string[];
  /** When the last container exited, by the node's clock. Undefined if none has. */
  readonly lastExitAt: number | undefined;
  readonly workload: Workload | undefined;
  readonly ownerJob?: OwnerRef;
  /** Set if the Pod has `max-wait`, but no Job that could time out. It is never ungated. */
  readonly isOrphaned?: true;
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
  const ownerJob = controllerOf(metadata, 'Job');
  const stated =
    parseRequest(namespace, labels, annotations, spec) ??
    (isGated ? GATE_WITHOUT_LABEL : undefined);
  const parsed =
    stated && 'name' in stated && hasJobOptions(stated) && !ownerJob ? NOT_A_JOB : stated;
  const condition = (type: string): Json =>
    list(status.conditions).find((one) => one.type === type) ?? {};
  const scheduled = condition('PodScheduled');
  const ready = condition('Ready');
  const deletionDeadline = parseTime(metadata.deletionTimestamp);
  const deletionGraceMs = (Number(metadata.deletionGracePeriodSeconds) || 0) * 1_000;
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
    // A Pod that was restored from a backup still has the token of the original.
    fence: isGated ? undefined : text(annotations[FENCE_ANNOTATION]) || undefined,
    ungatedAt: ungatedAt(metadata),
    node: text(spec.nodeName),
    phase: text(status.phase) || 'Pending',
    isReady: ready.status === 'True',
    ...podHealth(spec, status),
    unschedulable: scheduled.reason === 'Unschedulable' ? text(scheduled.message) : undefined,
    deletedAt: deletionDeadline && deletionDeadline - deletionGraceMs,
    deletionDeadline,
    graceSeconds: Math.max(0, ...graces.filter((seconds) => typeof seconds === 'number')),
    finalizers: Array.isArray(metadata.finalizers) ? metadata.finalizers.map(text) : [],
    ...podLifecycle(metadata, spec, status),
    lastExitAt: lastExitAt(status),
    workload: workloadOf(metadata, labels),
    ...(ownerJob && { ownerJob }),
    ...(parsed === NOT_A_JOB && MAX_WAIT_ANNOTATION in annotations && { isOrphaned: true }),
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

/** A holder without a grace period needs the finalizer, or its eviction would look like a forced deletion. */
export function lacksFinalizer({
  graceSeconds,
  finalizers,
  deletionDeadline,
}: LockingPod): boolean {
  // The API server rejects new finalizers on a terminating Pod.
  if (deletionDeadline !== undefined) return false;
  return graceSeconds === 0 && !finalizers.includes(LOCK_FINALIZER);
}

/** A Pod does not name its CronJob. But a scheduled Job is named after the CronJob and the minute since the epoch. */
export function probableCronJob({ ownerJob, createdAt }: LockingPod): string | undefined {
  const [, name, minute] = /^(.+)-(\d+)$/.exec(ownerJob?.name ?? '') ?? [];
  return Math.abs(createdAt - Number(minute) * 60_000) < MAX_RUN_AGE_MS ? name : undefined;
}

/** Sorts Pods by creation. `creationTimestamp` has only seconds, so the resourceVersion breaks ties. */
export function byArrival(
  a: Pick<LockingPod, 'createdAt' | 'resourceVersion'>,
  b: Pick<LockingPod, 'createdAt' | 'resourceVersion'>,
): number {
  if (a.createdAt !== b.createdAt) return a.createdAt - b.createdAt;
  return Number(parseVersion(a.resourceVersion) - parseVersion(b.resourceVersion));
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
