/** Decides what a restart of a container says about the process of a session. See `docs/design/proofs-of-death.md`. */
import { AMBIGUOUS_EXIT_CODE, verdictOn } from '../../protocol/death-proof.ts';
import type { Lease } from '../../protocol/lease.ts';
import { observedPod, withReportTimes } from '../../protocol/observed-pod.ts';
import { list, objectAt, parseTime, type Json } from '../../util/lenient-json.ts';

/** How sure it is that a process has ended with a restart of its container. */
export type Restart = 'proven' | 'probable';

/** Times are by the API server's clock, in milliseconds since the epoch. */
interface SessionTimes {
  readonly container: string | undefined;
  readonly startedAt: number | undefined;
  readonly renewedAt: number | undefined;
}

/** Tolerance for clock skew between nodes and API servers. */
const CLOCK_SKEW_MS = 2_000;

/**
 * Whether the session's container has restarted, and nothing suggests that its process has survived. That is no proof,
 * but often all that is known: after two restarts, the Pod's status lacks the run in which the session began.
 */
export function seemsRestarted(pod: unknown, session: SessionTimes): boolean {
  return (
    mayHaveRestarted(pod, session) && !statusesOf(pod, session.container).some(mayHaveSurvivor)
  );
}

/** Whether the session's container has restarted, whatever its exit code, and the session was not renewed since. */
export function mayHaveRestarted(pod: unknown, session: SessionTimes): boolean {
  const statuses = statusesOf(pod, session.container);
  return statuses.length > 0 && statuses.every((status) => hasRestartedSince(status, session));
}

/** Applies the operator's proof. A viewer has not seen the kubelet's first report, so it also needs a missed renewal. */
export function isProvenDead(
  pod: unknown,
  session: Lease,
  serverTime: number | undefined,
): boolean {
  const observed = observedPod(pod);
  if (!observed) return false;
  const ttl = (session.spec?.leaseDurationSeconds ?? Infinity) * 1_000;
  const unreported = withReportTimes(observed, undefined, false);
  return verdictOn(unreported, session, { serverTime, ttl })?.kind === 'dead';
}

/** A session that names no container may be in any of the main ones, or in a native sidecar. */
function statusesOf(pod: unknown, container: string | undefined): readonly Json[] {
  const { containerStatuses, initContainerStatuses } = objectAt(pod, 'status');
  const main = list(containerStatuses);
  const init = list(initContainerStatuses);
  if (container !== undefined) return [...main, ...init].filter(({ name }) => name === container);
  const sidecars = list(objectAt(pod, 'spec').initContainers)
    .filter(({ restartPolicy }) => restartPolicy === 'Always')
    .map(({ name }) => init.find((status) => status.name === name) ?? {});
  return [...main, ...sidecars];
}

/** Whether a run of the container has given way to another since the session began, and after its last renewal. */
function hasRestartedSince(status: Json, { startedAt, renewedAt }: SessionTimes): boolean {
  const state = objectAt(status, 'state');
  const current = objectAt(state, state.running === undefined ? 'terminated' : 'running');
  const previous = objectAt(objectAt(status, 'lastState'), 'terminated');
  const endedAt = parseTime(previous.finishedAt);
  // A first run can seem to start after its session, if the node's clock is ahead.
  if (!status.restartCount && endedAt === undefined) return false;
  // In a crash loop, the next run has not started yet.
  const restartedAt = state.waiting === undefined ? parseTime(current.startedAt) : endedAt;
  if (restartedAt === undefined || startedAt === undefined) return false;
  const lastAlive = (endedAt ?? restartedAt) + CLOCK_SKEW_MS;
  return restartedAt > startedAt + CLOCK_SKEW_MS && (renewedAt ?? startedAt) <= lastAlive;
}

/** Unlike the proof, this also counts a termination that the runtime has not observed. */
function mayHaveSurvivor(status: Json): boolean {
  return ['state', 'lastState'].some(
    (key) => objectAt(objectAt(status, key), 'terminated').exitCode === AMBIGUOUS_EXIT_CODE,
  );
}
