import { list, objectAt, parseTime, text, type Json } from '../../util/lenient-json.ts';

/** The kubelet sets `startTime` and the first conditions together, but truncates each to seconds. */
const FIRST_STATUS_MS = 1_000;

export interface ContainerHealth {
  readonly name: string;
  readonly isRunning: boolean;
  readonly isReady: boolean;
  /** Why the container is waiting or has terminated, such as `CrashLoopBackOff`. Empty while it runs. */
  readonly reason: string;
  readonly restarts: number;
  /** When its last run ended. */
  readonly exitedAt: number | undefined;
}

/** What a Pod's status shows about its work. None of it proves that the Pod has ended. */
export interface PodHealth {
  readonly initContainers: readonly ContainerHealth[];
  readonly containers: readonly ContainerHealth[];
  /** When the longest-running container started. */
  readonly startedAt: number | undefined;
  /** When the condition `Ready` last changed. */
  readonly readyChangedAt: number | undefined;
  /** Whether the status shows that the Pod has not been ready at any time. */
  readonly wasNeverReady: boolean;
  /** When the control plane marked the Pod as not ready because its node is not ready. */
  readonly nodeNotReadySince: number | undefined;
  /** Whether the Pod was evicted for a taint of its node, such as `unreachable`. */
  readonly isEvictedByTaint: boolean;
}

/** Whether the Pod's status suggests a lost node. Only the Node itself can prove that. */
export function seemsOnLostNode({ nodeNotReadySince, isEvictedByTaint }: PodHealth): boolean {
  return nodeNotReadySince !== undefined || isEvictedByTaint;
}

export function podHealth(spec: Json, status: Json): PodHealth {
  const condition = (type: unknown): Json =>
    list(status.conditions).find((one) => one.type === type) ?? {};
  const ready = condition('Ready');
  const readyChangedAt = parseTime(ready.lastTransitionTime);
  const containers = list(status.containerStatuses).map(containerHealth);
  // The kubelet derives `Ready` from these conditions. The node controller clears only `Ready`.
  const inputs = ['ContainersReady', ...list(spec.readinessGates).map((one) => one.conditionType)];
  const isNodeNotReady =
    ready.status === 'False' &&
    ready.reason !== 'ReadinessGatesNotReady' &&
    inputs.every((type) => condition(type).status === 'True');
  const admittedAt = parseTime(status.startTime);
  const isUnchanged =
    admittedAt === undefined
      ? status.phase !== 'Running'
      : (readyChangedAt ?? Infinity) - admittedAt <= FIRST_STATUS_MS;
  // A container may become ready and exit within the first second.
  const hasExited = containers.some(({ exitedAt }) => exitedAt !== undefined);
  const starts = list(status.containerStatuses).flatMap(
    ({ state }) => parseTime(objectAt(state, 'running').startedAt) ?? [],
  );
  return {
    initContainers: list(status.initContainerStatuses).map(containerHealth),
    containers,
    startedAt: starts.length === 0 ? undefined : Math.min(...starts),
    readyChangedAt,
    wasNeverReady: ready.status !== 'True' && isUnchanged && !hasExited,
    nodeNotReadySince: isNodeNotReady ? readyChangedAt : undefined,
    isEvictedByTaint: condition('DisruptionTarget').reason === 'DeletionByTaintManager',
  };
}

function containerHealth(container: Json): ContainerHealth {
  const state = objectAt(container, 'state');
  const terminated = objectAt(state, 'terminated');
  const previous = objectAt(objectAt(container, 'lastState'), 'terminated');
  return {
    name: text(container.name),
    isRunning: state.running !== undefined,
    isReady: container.ready === true,
    reason: text(objectAt(state, 'waiting').reason ?? terminated.reason),
    restarts: Number(container.restartCount) || 0,
    exitedAt: parseTime(terminated.finishedAt ?? previous.finishedAt),
  };
}
