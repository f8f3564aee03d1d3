/**
 * Why the operator released a Pod's lock. `ended`: none of the Pod's containers runs. `unconfirmed`: the Pod is missing
 * or in a terminal phase, and its grace period has passed. The kubelet has not confirmed that the containers have
 * exited. `copied`: the entry was copied from a lock in another namespace. `out-of-service`: a taint states that the
 * Pod's node is shut down. `job-idle`: the Pod has ended, and its unfinished Job has started no other Pod in time.
 */
export type PodReleaseReason =
  | 'ended'
  | 'ready'
  | 'exited'
  | 'at-most'
  | 'unconfirmed'
  | 'copied'
  | 'out-of-service'
  | 'job-idle';

/** Added to the grace period of a Pod whose end the kubelet has not confirmed. The kubelet needs time to kill it. */
const MARGIN_MS = 10_000;
/** The margin of a Pod that was not seen running. The kubelet may finish an image pull, and still start the container. */
const STARTUP_MARGIN_MS = 300_000;

/** How long a holder keeps its lock after it was deleted or has failed, if its kubelet does not confirm the end. */
export function unconfirmedHoldMs(pod: {
  readonly graceSeconds: number;
  readonly hasStarted: boolean;
}): number {
  return pod.graceSeconds * 1_000 + (pod.hasStarted ? MARGIN_MS : STARTUP_MARGIN_MS);
}

/** How long a Job keeps its lock without a Pod. The Job controller's longest backoff is 10 minutes. */
export const MAX_JOB_IDLE_MS = 660_000;
