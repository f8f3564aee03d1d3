import { list, objectAt, parseTime } from '../../util/lenient-json.ts';

export const OUT_OF_SERVICE_TAINT = 'node.kubernetes.io/out-of-service';
/** The taint as an argument of `kubectl taint`. */
export const OUT_OF_SERVICE = `${OUT_OF_SERVICE_TAINT}=nodeshutdown:NoExecute`;

export interface NodeState {
  /** Undefined while the node is ready, or has not reported yet. */
  readonly notReadySince: number | undefined;
  readonly isTainted: boolean;
  /**
   * Whether an administrator has declared that the node is shut down, and its kubelet does not contradict that. On the
   * same evidence, Kubernetes deletes the node's terminating Pods, and StatefulSets replace them.
   */
  readonly isOutOfService: boolean;
}

export function nodeState(node: unknown): NodeState {
  const ready =
    list(objectAt(node, 'status').conditions).find(({ type }) => type === 'Ready') ?? {};
  const isTainted = list(objectAt(node, 'spec').taints).some(
    ({ key }) => key === OUT_OF_SERVICE_TAINT,
  );
  return {
    notReadySince: ready.status === 'True' ? undefined : parseTime(ready.lastTransitionTime),
    isTainted,
    // Only a running kubelet reports `False`. The control plane sets `Unknown` when the heartbeats stop.
    isOutOfService: isTainted && ready.status === 'Unknown',
  };
}
