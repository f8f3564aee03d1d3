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
