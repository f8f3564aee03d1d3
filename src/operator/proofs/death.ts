import { CONTAINER_ANNOTATION, type Lease } from '../../protocol/lease.ts';
import { heartbeat, isBlank, isSession, renewedAtServer } from '../../protocol/session-lease.ts';
import type { ObservedContainer, ObservedPod, Termination } from '../cache/observed-pod.ts';

/** The end of a container, as the kubelet reports it. */
export interface ContainerEnd {
  readonly pod: string;
  readonly podUid: string;
  readonly container: string;
  readonly containerID: string;
  readonly reason: string;
  readonly exitCode: number | undefined;
  /** By the node's clock: milliseconds since the epoch. */
  readonly finishedAt: number;
}

/** The evidence that the process of a session has ended. It is logged with each revocation. */
export interface Proof extends ContainerEnd {
  /** By the node's clock: milliseconds since the epoch. */
  readonly sessionStart: number;
}

export type Verdict = Judgement & { readonly proof: Proof };

/** What is known about a session besides its Lease. */
interface Look {
  /** The server's clock when it returned the session. Undefined if unknown. */
  readonly serverTime: number | undefined;
  /** The longest known TTL of the session: milliseconds. */
  readonly ttl: number;
}

/** How long the request that created or renewed a session may have taken. */
const LATENCY_MS = 10_000;

/**
 * Decides whether the process of a session has ended because its container has. The session must
 * name this Pod and its container, and must have started while that container ran. Returns
 * undefined if anything is unclear: then the TTL decides.
 *
 * Both times come from the node's clock. The kubelet truncates the end to the second, so a session
 * that started after the end never seems to have started before it, unless the clock was set back
 * in between. {@link judge} detects that from the times that the server stored.
 */
export function verdictOn(
  pod: ObservedPod,
  session: Lease,
  { serverTime, ttl }: Look,
): Verdict | undefined {
  const since = endOfSession(pod, session);
  if (!since) return undefined;
  const { proof, ends } = since;
  // A blank session is dead, whoever has revoked it.
  if (isBlank(session)) return { kind: 'dead', isHeard: true, proof };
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
    seen: created,
    mayBeSameSecond: false,
    renewTime,
    renewedAt,
    latency: LATENCY_MS,
    serverTime,
    silence: timeToRenew(ttl),
  });
  return judgement && { ...judgement, proof };
}

/**
 * Whether a container of the Pod that still runs may contain the session's process. If in doubt,
 * yes. `false` does not prove that the process has ended.
 */
export function mayRunIn(pod: ObservedPod, session: Lease): boolean {
  const renewTime = Date.parse(session.spec?.renewTime ?? '');
  // A container that started after the last renewal belongs to another process.
  const mayBeIn = ({ mayRun, runsSince }: ObservedContainer): boolean =>
    mayRun && !(runsSince > renewTime);
  const name = session.metadata.annotations?.[CONTAINER_ANNOTATION];
  const [named, another] = pod.containers.filter((one) => one.name === name);
  if (named && !another) return mayBeIn(named);
  return pod.containers.some((one) => !one.isInit && mayBeIn(one));
}

/** The time within which a living process has renewed a Lease of this duration: milliseconds. */
export function timeToRenew(ttl: number): number {
  return ttl / 3 + ttl / 10;
}

/** The end of the container in which the session started, by the node's clock alone. It proves nothing yet. */
export function endOfSession(
  pod: ObservedPod,
  session: Lease,
): { readonly proof: Proof; readonly ends: readonly Termination[] } | undefined {
  if (!isSession(session) || session.metadata.namespace !== pod.namespace) return undefined;
  const owners = session.metadata.ownerReferences ?? [];
  if (owners.length !== 1 || owners[0]?.kind !== 'Pod' || owners[0].uid !== pod.uid) {
    return undefined;
  }
  const sessionStart = Date.parse(session.spec?.acquireTime ?? '');
  if (Number.isNaN(sessionStart)) return undefined;
  const since = endSince(pod, session.metadata.annotations?.[CONTAINER_ANNOTATION], sessionStart);
  return since && { proof: { ...since.end, sessionStart }, ends: since.ends };
}

interface Ending {
  readonly end: ContainerEnd;
  /** All container runs that the process may have been in. */
  readonly ends: readonly Termination[];
}

/**
 * Finds the container that ran at `start` and has ended.
 *
 * @param container - the name of the container; if undefined, all containers of the Pod must have ended
 * @param start - by the node's clock
 */
export function endSince(
  pod: ObservedPod,
  container: string | undefined,
  start: number,
): Ending | undefined {
  if (container !== undefined) {
    const [named, another] = pod.containers.filter((one) => one.name === container);
    return named && !another ? endOfRun(pod, named, start) : undefined;
  }
  // An init container ends before the others start, so it has ended if they have.
  const lasting = pod.containers.filter(({ isInit }) => !isInit);
  const ends: Termination[] = [];
  for (const { terminations } of lasting) {
    const [latest] = terminations;
    if (latest === undefined || start >= latest.finishedAt) return undefined;
    ends.push(latest);
  }
  const during = lasting.flatMap((one) => endOfRun(pod, one, start) ?? []);
  const [last] = during.toSorted((a, b) => b.end.finishedAt - a.end.finishedAt);
  return last && { ...last, ends };
}

/** The end of the run of this container in which the session started. */
function endOfRun(
  { name: pod, uid: podUid }: ObservedPod,
  { name: container, terminations }: ObservedContainer,
  start: number,
): Ending | undefined {
  const run = terminations.find((one) => isDuring(start, one));
  if (!run) return undefined;
  const { containerID, reason, exitCode, finishedAt } = run;
  const end = { pod, podUid, container, containerID, reason, exitCode, finishedAt };
  return { end, ends: [run] };
}

/** Whether the session started in this run of the container, and not in a later one. */
function isDuring(start: number, { startedAt, finishedAt }: Termination): boolean {
  return startedAt <= start && start < finishedAt;
}

/**
 * The time at which the clocks of a node and of the API server disagree, so that the end of a container proves
 * nothing: when the Lease was created, when it was last renewed, or when the container ended.
 */
export type Doubt = 'beginning' | 'renewal' | 'end';

/** What the end of containers says about a process that renews a Lease. */
export type Judgement =
  | {
      readonly kind: 'dead';
      /** Whether the operator saw the end when it was reported. If not, the proof needs silence, too. */
      readonly isHeard: boolean;
    }
  /** The process has not been silent for long enough. Look again after `wait` milliseconds. */
  | { readonly kind: 'early'; readonly wait: number }
  | { readonly kind: 'doubtful'; readonly why: Doubt };

/** Servers and kubelets truncate times to seconds. */
const RESOLUTION_MS = 1_000;
/** How far a node's clock may be ahead of the server's. */
const MOST_AHEAD_MS = 2_000;

/**
 * Whether the time that a process wrote agrees with the time at which the server stored it.
 *
 * @param latency - how much earlier the process may have written it, as the request took time: milliseconds
 */
function agree(written: number, stored: number, latency: number): boolean {
  return written <= stored + MOST_AHEAD_MS && written >= stored - latency;
}

/**
 * Decides whether a process has ended, from the ends of its possible containers and from times of
 * two clocks. The node's clock alone proves nothing: if it was set back, a process that started
 * after the end of the container seems to have started before it.
 */
export function judge(given: {
  /** The container runs that the process may have been in. All of them have ended. */
  readonly ends: readonly Termination[];
  /** A time at which the process surely ran, by the server's clock, truncated to seconds. */
  readonly seen: number;
  /** Whether the container may have ended in the same second as `seen`. */
  readonly mayBeSameSecond: boolean;
  /** When the process last renewed, by the node's clock. */
  readonly renewTime: number;
  /** When the server stored that renewal, by its own clock. */
  readonly renewedAt: number;
  readonly latency: number;
  /** The server's clock when it showed all this. Undefined if unknown. */
  readonly serverTime: number | undefined;
  /** How long the process must have been silent if the operator did not see the end when it was reported. */
  readonly silence: number;
}): Judgement | undefined {
  const { ends, seen, renewTime, renewedAt, serverTime } = given;
  if (!agree(renewTime, renewedAt, given.latency)) return { kind: 'doubtful', why: 'renewal' };
  const last = Math.max(...ends.map(({ finishedAt }) => finishedAt));
  // The end is truncated to the second, so it may be up to a second later.
  if (renewTime >= last + RESOLUTION_MS) return { kind: 'doubtful', why: 'end' };
  const latest = given.mayBeSameSecond ? seen : seen + RESOLUTION_MS;
  // Both fall into the same second: their order is unknown, but the clocks may be right.
  if (ends.some(({ finishedAt }) => finishedAt < latest)) return undefined;
  const isHeard = ends.every(
    ({ finishedAt, reportedAt }) =>
      reportedAt !== undefined && latest <= reportedAt && finishedAt <= reportedAt + RESOLUTION_MS,
  );
  if (isHeard) return { kind: 'dead', isHeard };
  if (serverTime === undefined) return undefined;
  if (last > serverTime + RESOLUTION_MS) return { kind: 'doubtful', why: 'end' };
  const left = given.silence + RESOLUTION_MS - (serverTime - renewedAt);
  if (left < 0) return { kind: 'dead', isHeard };
  return Number.isFinite(left) ? { kind: 'early', wait: left + RESOLUTION_MS } : undefined;
}

/**
 * Whether a process still counts as dead right before the write, if its Lease was renewed since the proof. One renewal
 * may have been on its way, so the proof is checked again. After a second one the process is considered alive, whatever
 * the clocks say.
 *
 * @param read - the Lease that the proof is about
 * @param isProven - checks the proof again. Silence cannot be part of it, as the server's time is not known
 * @returns a function to call with the Lease before each write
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
