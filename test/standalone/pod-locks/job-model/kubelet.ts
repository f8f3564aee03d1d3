import { GATE } from '../pod-lock-world.ts';
import { isActive, type ModelCluster, type ModelPod } from './cluster.ts';

/** How long a container runs after SIGTERM. It exceeds the Job controller's first backoff. */
const SHUTDOWN_MS = 15_000;

/** Takes a Pod's next step, as the kubelet, the scheduler or the controller of another gate. */
export function syncPod(cluster: ModelCluster, pod: ModelPod): void {
  const { stored, workload, exitsAt } = pod;
  if (exitsAt !== undefined) {
    if (cluster.now >= exitsAt) exit(cluster, pod, cluster.random.chance(workload.failureRate));
    else if (cluster.now >= (stored.deletedAt ?? Infinity) + SHUTDOWN_MS) exit(cluster, pod, true);
    return;
  }
  if (!isActive(pod)) return;
  if (stored.otherGates.length === 0) {
    if (!stored.isGated) start(cluster, pod);
  } else if (cluster.now >= pod.createdAt + (workload.otherGateMs ?? 0)) {
    cluster.patchPod(pod, { spec: { schedulingGates: stored.isGated ? [GATE] : [] } });
  }
}

function start(cluster: ModelCluster, pod: ModelPod): void {
  pod.exitsAt = cluster.now + pod.workload.runMs * cluster.random.between(0.5, 1);
  cluster.bind(pod.name);
  const running = { startedAt: cluster.timestamp };
  const status = {
    phase: 'Running',
    conditions: [{ type: 'Ready', status: 'True' }],
    containerStatuses: [{ ...cluster.containerStatus({ running }), ready: true }],
  };
  cluster.patchPod(pod, { status });
}

function exit(cluster: ModelCluster, pod: ModelPod, hasFailed: boolean): void {
  pod.exitsAt = undefined;
  const terminated = {
    containerID: `containerd://${pod.name}`,
    exitCode: hasFailed ? 1 : 0,
    reason: hasFailed ? 'Error' : 'Completed',
    startedAt: cluster.timestamp,
    finishedAt: cluster.timestamp,
  };
  const status = {
    phase: hasFailed ? 'Failed' : 'Succeeded',
    conditions: [
      { type: 'Ready', status: 'False', reason: hasFailed ? 'PodFailed' : 'PodCompleted' },
    ],
    containerStatuses: [cluster.containerStatus({ terminated })],
  };
  cluster.patchPod(pod, { status });
  if (pod.stored.deletedAt !== undefined) cluster.removePod(pod, 0);
}
