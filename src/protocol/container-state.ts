import { objectAt, text, type Json } from '../util/lenient-json.ts';

/**
 * The termination reasons that containerd, CRI-O and Docker report after they have observed the exit of a process. Any
 * other reason does not prove an exit. For example, after losing track of a container, the kubelet reports
 * `ContainerStatusUnknown`, containerd reports `Unknown`, and virtual-kubelet reports `NotFound`.
 */
const OBSERVED_EXIT_REASONS: readonly unknown[] = [
  'Completed',
  'Error',
  'OOMKilled',
  'StartError',
  'ContainerCannotRun',
  'seccomp killed',
];
const MAX_EXIT_CODE = 255;

/** Whether a container's `state` or `lastState` proves that its process has exited. */
export function hasEnded(state: Json): boolean {
  const terminated = objectAt(state, 'terminated');
  return text(terminated.containerID) !== '' && isObservedExit(terminated);
}

/** Whether the container runtime observed the exit. If it did not, CRI-O reports `Error` with exit code -1. */
export function isObservedExit({ reason, exitCode }: Json): boolean {
  return (
    OBSERVED_EXIT_REASONS.includes(reason) &&
    Number(exitCode) >= 0 &&
    Number(exitCode) <= MAX_EXIT_CODE
  );
}
