import { spanText } from '../../util/duration.ts';
import type { Entry } from '../entry.ts';
import { contradicts, mayHoldBeside } from '../mode.ts';
import { podOfEntry, type EntryPod } from './entry.ts';
import type { LockingPod } from './locking-pod.ts';
import { podText } from './pod-text.ts';
import { AT_MOST_ANNOTATION, LOCK_GATE, LOCK_LABEL, UNTIL_ANNOTATION } from './request.ts';
import type { PodLockState } from './states.ts';

/** The operator, the scheduler and a Deployment's controller normally react within this time. */
const REACTION_MS = 30_000;
/** A holder normally starts and becomes ready within this time, including the image pull. */
const STARTUP_MS = 300_000;
/** By default, Kubernetes evicts the Pods of an unreachable node after this time. */
const EVICTION_MS = 300_000;

const CHECK_OPERATOR =
  'that an operator runs with Pod locks (chart value operator.podLocks) and watches the namespaces of the Pod and the lock';

export const POD_LOCK_PROBLEM_KINDS = [
  'invalid-request',
  'not-gated',
  'rollout-deadlock',
  'holder-unschedulable',
  'holder-not-ready',
  'holder-node-lost',
  'holder-missing',
  'permits-disagree',
  'waits-for-itself',
  'not-processed',
] as const;

/** Why a Pod lock makes no progress, or does not protect a Pod. Events, `doctor` and the dashboard show it. */
export interface PodLockProblem {
  readonly kind: (typeof POD_LOCK_PROBLEM_KINDS)[number];
  /** The Pod to which the remedy applies. Of a missing Pod, only the identity is known. */
  readonly pod: Pick<LockingPod, 'namespace' | 'name' | 'uid'> & Partial<LockingPod>;
  readonly message: string;
  readonly remedy: string;
}

interface Holder {
  readonly entry: Entry;
  readonly options: EntryPod;
  readonly pod: LockingPod;
}

/** Returns a problem if the Pod's lock request is invalid, or if the Pod lacks the scheduling gate. */
export function requestProblem(pod: LockingPod): PodLockProblem | undefined {
  if (pod.end !== undefined || pod.fence !== undefined) return undefined;
  if (!pod.isGated && (pod.request !== undefined || pod.invalid !== undefined)) {
    return {
      kind: 'not-gated',
      pod,
      message: `Pod ${pod.name} has the label ${LOCK_LABEL} but no scheduling gate, so it runs without the lock`,
      remedy: `add "schedulingGates: [{ name: ${LOCK_GATE} }]" to the Pod template, and replace the Pod`,
    };
  }
  if (pod.invalid === undefined) return undefined;
  return {
    kind: 'invalid-request',
    pod,
    message: `Pod ${pod.name} cannot start, because ${pod.invalid}`,
    remedy: 'correct the Pod template, and replace the Pod',
  };
}

/**
 * Returns the problems of one lock.
 *
 * @param now - in milliseconds since the epoch. A wrong clock only changes when a problem is shown
 */
export function lockProblems(lock: PodLockState, now: number): PodLockProblem[] {
  const holders = (lock.record?.holders ?? []).flatMap((entry): Holder[] => {
    const options = podOfEntry(entry);
    const pod = options && lock.findPod(options.uid);
    return pod ? [{ entry, options, pod }] : [];
  });
  const running = holders.filter(({ pod }) => pod.end === undefined);
  const ofHolders = running.map(
    (holder) =>
      lostNode(lock, holder, now) ??
      waitsForItself(lock, holder) ??
      notStarted(lock, holder, now) ??
      rolloutDeadlock(lock, holder, running, now),
  );
  return [
    ...ofHolders,
    notReleased(lock, holders, now),
    missingHolder(lock, now),
    disagreement(lock),
    notQueued(lock, now),
  ].filter((problem) => problem !== undefined);
}

function lostNode(lock: PodLockState, { pod }: Holder, now: number): PodLockProblem | undefined {
  const isStillTerminating = now - (pod.deletionDeadline ?? Infinity) >= REACTION_MS;
  // A Pod that tolerates unreachable nodes, such as a DaemonSet's, is never evicted.
  const isNeverEvicted =
    pod.deletionDeadline === undefined &&
    now - (pod.nodeNotReadySince ?? Infinity) >= EVICTION_MS + REACTION_MS;
  if (!isStillTerminating && !isNeverEvicted) return undefined;
  const symptom = isStillTerminating
    ? 'is still terminating after its grace period'
    : 'its node is not ready';
  return {
    kind: 'holder-node-lost',
    pod,
    message: `${podText(pod, lock.namespace)} holds lock ${lock.name} and ${symptom}; node ${pod.node} may be unreachable and still run it`,
    remedy:
      'make sure that the node is shut down, then taint it with node.kubernetes.io/out-of-service=nodeshutdown:NoExecute, or delete the Node',
  };
}

function waitsForItself(
  { namespace, name, record }: PodLockState,
  { entry, pod }: Holder,
): PodLockProblem | undefined {
  const isBlocked = (waiter: Entry): boolean =>
    waiter.text.split(' ').includes(`principal=pod:${pod.uid}`) &&
    !mayHoldBeside([entry], waiter, record?.resized);
  if (!record?.queue.some(isBlocked)) return undefined;
  return {
    kind: 'waits-for-itself',
    pod,
    message: `${podText(pod, namespace)} holds lock ${name} by its label, and a process in the Pod waits for the same lock`,
    remedy: `remove the label ${LOCK_LABEL} from the Pod template, or remove the lock call from the program`,
  };
}

function notStarted(
  lock: PodLockState,
  { entry, options, pod }: Holder,
  now: number,
): PodLockProblem | undefined {
  const heldMs = now - (pod.ungatedAt ?? entry.since ?? now);
  const holds = `${podText(pod, lock.namespace)} holds lock ${lock.name}`;
  if (heldMs < REACTION_MS) return undefined;
  if (pod.isGated) return notProcessed(pod, `${holds}, but is still gated`);
  if (pod.otherGates.length > 0) {
    const message = `${holds}, but waits for the scheduling gate ${pod.otherGates.join(', ')}`;
    const remedy = 'check the controller of that gate, or delete the Pod';
    return { kind: 'holder-unschedulable', pod, message, remedy };
  }
  if (pod.unschedulable !== undefined) {
    const message = `${holds}, but cannot be scheduled: ${pod.unschedulable}`;
    const remedy = 'add a suitable node, or correct the Pod template and delete the Pod';
    return { kind: 'holder-unschedulable', pod, message, remedy };
  }
  const isLate = pod.phase === 'Pending' || (options.untilReady && !pod.isReady);
  if (!isLate || heldMs < STARTUP_MS) return undefined;
  return {
    kind: 'holder-not-ready',
    pod,
    message: `${holds}, but ${pod.phase === 'Pending' ? 'has not started' : 'is not ready'} after ${spanText(STARTUP_MS)}`,
    remedy: `check the Pod's Events and logs, or delete the Pod; ${AT_MOST_ANNOTATION} limits such holds`,
  };
}

/**
 * Detects a deadlocked rolling update. The Deployment keeps its old Pods until a new Pod is ready. But no new Pod can
 * start while the old Pods hold the lock.
 */
function rolloutDeadlock(
  { name, record, waiting }: PodLockState,
  { options, pod }: Holder,
  holders: readonly Holder[],
  now: number,
): PodLockProblem | undefined {
  const { deployment } = pod;
  if (!deployment || options.untilReady || options.atMostSeconds !== undefined) return undefined;
  const isSibling = (other: LockingPod): boolean =>
    other.namespace === pod.namespace && other.deployment?.name === deployment.name;
  const isOtherRevision = (other: LockingPod): boolean =>
    isSibling(other) && other.deployment?.revision !== deployment.revision;
  const siblings = holders.filter((holder) => isSibling(holder.pod));
  const isProgressing = siblings.some(
    (other) => other.pod.deletionDeadline !== undefined || isOtherRevision(other.pod),
  );
  // Report each Deployment once, for its first holder.
  if (isProgressing || siblings[0]?.pod !== pod) return undefined;
  const blocked = waiting.find(isOtherRevision);
  if (!blocked || now - blocked.createdAt < REACTION_MS) return undefined;
  // If the new Pod can hold the lock beside the old Pods, it waits only for other holders.
  const queued = record?.queue.find((entry) => podOfEntry(entry)?.uid === blocked.uid);
  const oldEntries = siblings.map(({ entry }) => entry);
  if (queued && mayHoldBeside(oldEntries, queued, record?.resized)) return undefined;
  return {
    kind: 'rollout-deadlock',
    pod: blocked,
    message: `the rolling update of Deployment ${deployment.name} waits for itself: the new Pod ${blocked.name} waits for lock ${name}, and the old Pod ${pod.name} holds it until the new one is ready`,
    remedy: `set the Deployment's strategy to Recreate, or annotate its Pods with "${UNTIL_ANNOTATION}: ready"`,
  };
}

function disagreement(lock: PodLockState): PodLockProblem | undefined {
  const { namespace, name, record, waiting } = lock;
  const entries = [...(record?.holders ?? []), ...(record?.queue ?? [])];
  const kinds = [...new Map(entries.map((entry) => [entry.of, entry])).values()];
  const permits = (of: number | undefined): string =>
    of === undefined ? 'no permits' : `${String(of)} ${of === 1 ? 'permit' : 'permits'}`;
  // `kinds` lists the holders first. So the report names a waiter that disagrees with the holders, if there is one.
  for (const entry of kinds) {
    const pod = waiting.find(({ request }) => contradicts(request, entry));
    if (!pod) continue;
    const other = podOfEntry(entry);
    const owner = other ? podText(other, namespace) : `session ${entry.session}`;
    return {
      kind: 'permits-disagree',
      pod,
      message: `${podText(pod, namespace)} states ${permits(pod.request.of)} for lock ${name}, but ${owner} states ${permits(entry.of)}, so they cannot hold it together`,
      remedy: 'use the same number of permits in all Pods and programs that share this lock',
    };
  }
  return undefined;
}

/**
 * Detects that the operator has not added the first waiting Pod to the lock's queue. Reports nothing if the lock has an
 * entry of any Pod, or an entry with a different number of permits.
 */
function notQueued(
  { namespace, name, record, waiting }: PodLockState,
  now: number,
): PodLockProblem | undefined {
  const entries = [...(record?.holders ?? []), ...(record?.queue ?? [])];
  const [first] = waiting;
  if (!first || now - first.createdAt < REACTION_MS) return undefined;
  if (entries.some((entry) => podOfEntry(entry) ?? contradicts(first.request, entry))) {
    return undefined;
  }
  return notProcessed(
    first,
    `${podText(first, namespace)} is gated, but is not in the queue of lock ${name}`,
  );
}

function notReleased(
  { namespace, name }: PodLockState,
  holders: readonly Holder[],
  now: number,
): PodLockProblem | undefined {
  const ended = holders.find(
    ({ pod }) => pod.end === 'proven' && now - (pod.lastExitAt ?? now) >= REACTION_MS,
  );
  if (!ended) return undefined;
  const { pod } = ended;
  return notProcessed(pod, `${podText(pod, namespace)} has ended, but still holds lock ${name}`);
}

/**
 * Detects a holder that is not among the listed Pods. It may still run, because the CLI lists only Pods with the label.
 * Recent holders do not count, because the list may be stale.
 */
function missingHolder(lock: PodLockState, now: number): PodLockProblem | undefined {
  if (!lock.hasAllPods) return undefined;
  const pod = lock.record?.holders
    .filter(({ since = now }) => now - since >= REACTION_MS)
    .map(podOfEntry)
    .find((owner) => owner && !lock.findPod(owner.uid));
  if (!pod) return undefined;
  return {
    kind: 'holder-missing',
    pod,
    message: `${podText(pod, lock.namespace)} holds lock ${lock.name}, but was not found, or has lost its label`,
    remedy: `wait, because a deleted Pod keeps its lock for its grace period. If the lock stays held, check ${CHECK_OPERATOR}`,
  };
}

function notProcessed(pod: LockingPod, message: string): PodLockProblem {
  return {
    kind: 'not-processed',
    pod,
    message,
    remedy: `check the Pod's Events, and ${CHECK_OPERATOR}`,
  };
}
