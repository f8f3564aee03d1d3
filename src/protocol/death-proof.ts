import { ANY_CONTAINER, CONTAINER_ANNOTATION, type Lease } from './lease.ts';
import { heartbeat, isSessionRevoked, isSession, renewedAtServer } from './session-lease.ts';
import type { ObservedContainer, ObservedPod, Termination } from './observed-pod.ts';
import { timeToRenew } from './renewal-timing.ts';

/** The termination of a container, as the kubelet reports it. */
export interface ContainerEnd {
  readonly pod: string;
  readonly podUid: string;
  readonly container: string;
  readonly containerID: string;
  readonly reason: string;
  readonly exitCode: number | undefined;
  /** When the container terminated, by the node's clock, in milliseconds since the epoch. */
  readonly finishedAt: number;
}

/** The evidence that the process of a session is dead. It is logged with each revocation. */
export interface Proof extends ContainerEnd {
  /** When the session started, by the node's clock, in milliseconds since the epoch. */
  readonly sessionStart: number;
}

export type Verdict = Judgement & { readonly proof: Proof };

/** Facts about a session that are not in its Lease. */
interface SessionFacts {
  /** The API server's time when it returned the session's Lease. Undefined if unknown. */
  readonly serverTime: number | undefined;
  /** The longest known TTL of the session, in milliseconds. */
  readonly ttl: number;
}

/** Maximum assumed latency of the request that created or renewed a session. */
const LATENCY_MS = 10_000;

/**
 * Decides whether a container termination proves that a session's process is dead. The session must refer to this Pod
 * and container, and must have started while that container was running. Returns undefined if anything is unclear; the
 * session then expires by its TTL.
 *
 * The session's start time and the container's termination time both come from the node's clock. The kubelet rounds the
 * termination time down to the second. So a session from a later container never appears to be older than the
 * termination. The exception is a node clock that was set back. {@link judge} detects that case from the API server's
 * timestamps.
 */
export function verdictOn(
  pod: ObservedPod,
  session: Lease,
  { serverTime, ttl }: SessionFacts,
): Verdict | undefined {
  const since = endOfSession(pod, session);
  if (!since) return undefined;
  const { proof, ends, mayHaveSurvived } = since;
  // A revoked session is dead, no matter which client revoked it.
  if (isSessionRevoked(session)) return { kind: 'dead', isObserved: true, proof };
  const { metadata, spec } = session;
  const created = Date.parse(metadata.creationTimestamp ?? '');
  const renewTime = Date.parse(spec?.renewTime ?? '');
  const renewedAt = renewedAtServer(session);
  if (Number.isNaN(created) || Number.isNaN(renewTime) || renewedAt === undefined) return undefined;
  if (!agree(proof.sessionStart, created, LATENCY_MS)) {
    return { kind: 'doubtful', why: 'beginning', proof };
  }
  const judgement = judge({
    ends,
    mayHaveSurvived,
    seen: created,
    mayBeSameSecond: false,
    renewTime,
    renewedAt,
    latency: LATENCY_MS,
    serverTime,
    silence: timeToRenew(session, ttl),
  });
  return judgement && { ...judgement, proof };
}

/**
 * Whether the session's process may be in a container of the Pod that is still running. Returns true if in doubt.
 * `false` does not prove that the process is dead.
 */
export function mayRunIn(pod: ObservedPod, session: Lease): boolean {
  const renewTime = Date.parse(session.spec?.renewTime ?? '');
  // A container that started after the session's last renewal cannot contain the session's process.
  const mayBeIn = ({ mayRun, runsSince }: ObservedContainer): boolean =>
    mayRun && !(runsSince > renewTime);
  const name = session.metadata.annotations?.[CONTAINER_ANNOTATION];
  const [named, another] = pod.containers.filter((one) => one.name === name);
  if (named && !another) return mayBeIn(named);
  return pod.containers.some((one) => !one.isInit && mayBeIn(one));
}

/** Whether a sidecar in this Pod may serve programs elsewhere, because it uses the host network or is alone. */
export function mayServeOutside({ hostname, containers }: ObservedPod): boolean {
  // An init container or a debug container does not show that the sidecar is there for this Pod.
  const lasting = containers.filter(({ isInit, isEphemeral }) => !isInit && !isEphemeral);
  return hostname === undefined || lasting.length < 2;
}

/**
 * Returns the termination of the container in which the session started. The result relies only on the node's clock,
 * which may be wrong. So the result alone does not prove that the process is dead.
 */
export function endOfSession(
  pod: ObservedPod,
  session: Lease,
): (Ending & { readonly proof: Proof }) | undefined {
  if (!isSession(session) || session.metadata.namespace !== pod.namespace) return undefined;
  const owners = session.metadata.ownerReferences ?? [];
  if (owners.length !== 1 || owners[0]?.kind !== 'Pod' || owners[0].uid !== pod.uid) {
    return undefined;
  }
  const sessionStart = Date.parse(session.spec?.acquireTime ?? '');
  if (Number.isNaN(sessionStart)) return undefined;
  const since = endSince(pod, session.metadata.annotations?.[CONTAINER_ANNOTATION], sessionStart);
  return since && { ...since, proof: { ...since.end, sessionStart } };
}

interface Ending {
  readonly end: ContainerEnd;
  /** The terminations of all containers in which the process may have run. */
  readonly ends: readonly Termination[];
  /** Whether the process may have outlived a reported termination of those containers. */
  readonly mayHaveSurvived: boolean;
}

/** containerd and CRI-O also report this exit code if they lose a container's shim, while its processes still run. */
export const AMBIGUOUS_EXIT_CODE = 255;

/** The previous run counts too, because its surviving process can begin a session or term during the next run. */
function mayHaveSurvivor({ terminations }: ObservedContainer): boolean {
  return terminations.some(({ exitCode }) => exitCode === AMBIGUOUS_EXIT_CODE);
}

/**
 * Finds the container that was running at `start` and has since terminated.
 *
 * @param container - the container's name; if undefined or `ANY_CONTAINER`, all containers of the Pod must have terminated
 * @param start - by the node's clock
 */
export function endSince(
  pod: ObservedPod,
  container: string | undefined,
  start: number,
): Ending | undefined {
  if (container === ANY_CONTAINER) return endOfPod(pod, start);
  if (container !== undefined) {
    const [named, another] = pod.containers.filter((one) => one.name === container);
    return named && !another ? endOfRun(pod, named, start) : undefined;
  }
  // Init containers can be ignored: they terminate before the other containers start.
  const mainContainers = pod.containers.filter(({ isInit }) => !isInit);
  const ends: Termination[] = [];
  for (const { terminations } of mainContainers) {
    const [latest] = terminations;
    if (latest === undefined || start >= latest.finishedAt) return undefined;
    ends.push(latest);
  }
  const during = mainContainers.flatMap((one) => endOfRun(pod, one, start) ?? []);
  const [last] = during.toSorted((a, b) => b.end.finishedAt - a.end.finishedAt);
  return last && { ...last, ends, mayHaveSurvived: mainContainers.some(mayHaveSurvivor) };
}

/**
 * Returns the Pod's last termination, if no program can still rely on a sidecar that ran at `start`. All containers must
 * be terminated in the same status, because a restarted one may have got a lock before the sidecar died.
 */
function endOfPod(pod: ObservedPod, start: number): Ending | undefined {
  const { containers } = pod;
  if (mayServeOutside(pod)) return undefined;
  if (containers.some(({ mayRun }) => mayRun)) return undefined;
  // A dead sidecar misses its renewals, but a surviving program still relies on the last one.
  if (containers.some(mayHaveSurvivor)) return undefined;
  if (!containers.some((one) => endOfRun(pod, one, start))) return undefined;
  const endings = containers.flatMap((one) =>
    one.terminations.map((run) => endingOf(pod, one, run)),
  );
  return endings.toSorted((a, b) => b.end.finishedAt - a.end.finishedAt)[0];
}

/** Returns the termination of the container instance that was running at the time `start`. */
function endOfRun(
  pod: ObservedPod,
  container: ObservedContainer,
  start: number,
): Ending | undefined {
  const run = container.terminations.find((one) => isDuring(start, one));
  return run && endingOf(pod, container, run);
}

function endingOf(
  { name: pod, uid: podUid }: ObservedPod,
  container: ObservedContainer,
  run: Termination,
): Ending {
  const { containerID, reason, exitCode, finishedAt } = run;
  const end = { pod, podUid, container: container.name, containerID, reason, exitCode, finishedAt };
  return { end, ends: [run], mayHaveSurvived: mayHaveSurvivor(container) };
}

/** Whether this container instance was running at the time `start`. A restart creates a new instance. */
function isDuring(start: number, { startedAt, finishedAt }: Termination): boolean {
  return startedAt <= start && start < finishedAt;
}

/**
 * The event at which the clocks of the node and the API server disagreed: the Lease's creation, its last renewal, or
 * the container's termination. With such clock skew, a termination does not prove that the holder is dead.
 */
export type Doubt = 'beginning' | 'renewal' | 'end';

/** The decision whether a Lease holder's process is dead, based on container terminations. */
export type Judgement =
  | {
      readonly kind: 'dead';
      /**
       * Whether the runtime certainly saw the exit, and the operator saw the kubelet's first report of it. If false, the
       * process must also miss a renewal before it counts as dead.
       */
      readonly isObserved: boolean;
    }
  /** The last renewal is too recent to decide. Check again after `wait` milliseconds. */
  | { readonly kind: 'early'; readonly wait: number }
  | { readonly kind: 'doubtful'; readonly why: Doubt };

/** The API server and the kubelet truncate timestamps to seconds. */
export const RESOLUTION_MS = 1_000;
/** The maximum time by which a node's clock may be ahead of the API server's clock. */
const MAX_AHEAD_MS = 2_000;

/**
 * Whether a timestamp that a process wrote is consistent with the time at which the API server stored it.
 *
 * @param latency - the maximum assumed request latency, in milliseconds
 */
function agree(written: number, stored: number, latency: number): boolean {
  return written <= stored + MAX_AHEAD_MS && written >= stored - latency;
}

/**
 * Decides from container terminations whether a process is dead. Also compares the node's timestamps with the API
 * server's, to detect a node clock that was set back. With such a clock, a process in a restarted container could
 * appear to belong to the terminated container.
 */
export function judge(evidence: {
  /** The terminations of all containers in which the process may have run. */
  readonly ends: readonly Termination[];
  readonly mayHaveSurvived: boolean;
  /** A time at which the process was certainly running, by the API server's clock, truncated to seconds. */
  readonly seen: number;
  /**
   * Whether a container termination counts as proof of death even if it falls in the same second as the field `seen`.
   */
  readonly mayBeSameSecond: boolean;
  /** When the process last renewed its Lease, by the node's clock. */
  readonly renewTime: number;
  /** When the API server stored the last renewal, by the API server's clock. */
  readonly renewedAt: number;
  readonly latency: number;
  /** The API server's time when it returned the Lease. Undefined if unknown. */
  readonly serverTime: number | undefined;
  /**
   * How long the process must have sent no renewal before it counts as dead, in milliseconds. Applies only if the
   * operator missed the kubelet's first report of the termination, or if the process may have survived it.
   */
  readonly silence: number;
}): Judgement | undefined {
  const { ends, seen, renewTime, renewedAt, serverTime } = evidence;
  if (!agree(renewTime, renewedAt, evidence.latency)) return { kind: 'doubtful', why: 'renewal' };
  const last = Math.max(...ends.map(({ finishedAt }) => finishedAt));
  // `finishedAt` is truncated to the second, so the real termination may be up to a second later.
  if (renewTime >= last + RESOLUTION_MS) return { kind: 'doubtful', why: 'end' };
  const latest = evidence.mayBeSameSecond ? seen : seen + RESOLUTION_MS;
  // The process was still running at the time `seen`, so an earlier termination does not prove its death. Do not report
  // clock skew here, because both times may simply fall in the same second.
  if (ends.some(({ finishedAt }) => finishedAt < latest)) return undefined;
  const isObserved =
    !evidence.mayHaveSurvived &&
    ends.every(
      ({ finishedAt, reportedAt }) =>
        reportedAt !== undefined &&
        latest <= reportedAt &&
        finishedAt <= reportedAt + RESOLUTION_MS,
    );
  if (isObserved) return { kind: 'dead', isObserved };
  if (serverTime === undefined) return undefined;
  if (last > serverTime + RESOLUTION_MS) return { kind: 'doubtful', why: 'end' };
  const left = evidence.silence + RESOLUTION_MS - (serverTime - renewedAt);
  if (left < 0) return { kind: 'dead', isObserved };
  return Number.isFinite(left) ? { kind: 'early', wait: left + RESOLUTION_MS } : undefined;
}

/**
 * Handles renewals that are stored after a process was proven dead. One renewal may have been in flight when the
 * process died, so after the first renewal the proof is checked again. After a second renewal the process counts as
 * alive, regardless of timestamps.
 *
 * @param read - the Lease that the proof is based on
 * @param isProven - rechecks the proof. It cannot rely on missed renewals, because the API server's time is unknown
 * @returns a predicate to call with the current Lease before each write: true if the process still counts as dead
 */
export function exceptOneRenewal(
  read: Lease,
  isProven: (renewed: Lease) => boolean,
): (now: Lease) => boolean {
  const { uid = '' } = read.metadata;
  let beat = heartbeat(read, uid);
  let renewals = 0;
  return (now) => {
    if (heartbeat(now, uid) === beat) return true;
    beat = heartbeat(now, uid);
    renewals += 1;
    return renewals === 1 && isProven(now);
  };
}
