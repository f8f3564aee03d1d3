import { OUT_OF_SERVICE } from '../../protocol/pod-lock/node-state.ts';
import { podText } from '../../protocol/pod-lock/pod-text.ts';
import { unconfirmedHoldMs } from '../../protocol/pod-lock/release-rules.ts';
import { spanText } from '../../util/duration.ts';
import type { RemedyStep } from '../problem.ts';
import { holdsText, isAwaited, type Holder } from './holder.ts';
import { podProblem, REACTION_MS, type PodLockProblem } from './kinds.ts';
import { CHECK_OPERATOR, notProcessed, showEvents } from './remedies.ts';

const SHORTEN_GRACE = 'A lower terminationGracePeriodSeconds shortens such waits';

/** The entry came from the Lease of another namespace. Its Pod is healthy, and must not be deleted. */
export function copiedHolder({ lock, entry, options }: Omit<Holder, 'pod'>): PodLockProblem {
  const { namespace, name, lease } = lock;
  return podProblem('holder-copied', options, {
    cause: `lock ${name} lists ${podText(options, namespace)} as its holder, but that Pod uses a different lock, whose Lease is in another namespace. The Lease was probably restored from a backup`,
    remedy: [
      { text: 'remove the stale holder from the restored Lease, and do not delete that Pod' },
      {
        text: 'to remove the stale holder',
        command: ['leasehold', 'release', lease, '--force', '--attempt', entry.id, '-n', namespace],
      },
    ],
  });
}

/**
 * The holder is not among the listed Pods. It may still run, because the CLI lists only Pods with the label. Recent
 * holders do not count, because the list may be stale.
 */
export function missingHolder(
  holder: Omit<Holder, 'pod'>,
  now: number,
): PodLockProblem | undefined {
  const { lock, entry, options } = holder;
  if (!lock.hasAllPods || now - (entry.since ?? now) < REACTION_MS) return undefined;
  const kept = (hasStarted: boolean): string =>
    spanText(unconfirmedHoldMs({ ...options, hasStarted }));
  const text = `wait, because a deleted Pod keeps its lock for ${kept(true)}, or ${kept(false)} if the operator never saw it running. If the lock stays held, check ${CHECK_OPERATOR}`;
  return podProblem('holder-missing', options, {
    cause: `${holdsText(holder)}, but was not found, or has lost its label`,
    remedy: [
      { text },
      {
        text: "to see the operator's Pods",
        command: ['kubectl', 'get', 'pods', '-A', '-l', 'app.kubernetes.io/component=operator'],
      },
    ],
  });
}

/** The holder can no longer start a container. */
export function endedHolder(holder: Holder, now: number): PodLockProblem | undefined {
  const { lock, pod } = holder;
  const stillHolds = `${podText(pod, lock.namespace)} has ended, but still holds lock ${lock.name}`;
  const since = pod.reportedAt ?? pod.lastExitAt ?? pod.deletedAt;
  if (pod.end === 'proven') {
    return now - (since ?? 0) < REACTION_MS ? undefined : notProcessed(pod, stillHolds);
  }
  const holdMs = unconfirmedHoldMs(pod);
  const until = since === undefined ? undefined : since + holdMs;
  if (now - (until ?? now) >= REACTION_MS) {
    return notProcessed(
      pod,
      `${stillHolds} after its grace period (the operator counts that period again if it restarts)`,
    );
  }
  if (!isAwaited(lock)) return undefined;
  return podProblem('holder-ending', pod, {
    cause: `${stillHolds} ${until === undefined ? `for ${spanText(holdMs)}` : `until ${timeText(until)}`}, because the kubelet has not confirmed that its containers have stopped`,
    remedy: [{ text: `wait. Deleting the Pod does not help. ${SHORTEN_GRACE}` }, showEvents(pod)],
    since,
    until,
  });
}

export function lostNode(holder: Holder, now: number): PodLockProblem | undefined {
  const { pod } = holder;
  // The node controller does not mark a Pod that was already unready. Only the eviction shows the loss then.
  const isUnresponsive = pod.isEvictedByTaint && isDeletionOverdue(holder, now);
  if (pod.nodeNotReadySince === undefined && !isUnresponsive) return undefined;
  const symptom = isUnresponsive
    ? 'is still terminating after its eviction'
    : 'its node is not ready';
  const text = `bring the node back. Or make sure that the node is shut down, then taint it with ${OUT_OF_SERVICE}, or delete the Node`;
  return podProblem('holder-node-lost', pod, {
    cause: `${holdsText(holder)} and ${symptom}; node ${pod.node} might be unreachable while the Pod is still running`,
    remedy: [
      { text },
      showNode(holder),
      {
        text: 'only when the node is shut down, taint it',
        command: ['kubectl', 'taint', 'node', pod.node, OUT_OF_SERVICE],
      },
    ],
    since: pod.nodeNotReadySince,
  });
}

/** The holder is terminating, and nothing shows that its node is lost. */
export function terminatingHolder(holder: Holder, now: number): PodLockProblem | undefined {
  const { lock, pod } = holder;
  const { deletedAt = now, deletionDeadline: until = now } = pod;
  if (isDeletionOverdue(holder, now)) {
    const text =
      "fix what the Pod's Events or the kubelet's log report, such as a hung volume. Do not delete the Pod by force or remove a finalizer, because its containers might still be running. If the node is not ready, see HolderNodeLost in docs/operations/troubleshooting.md";
    return podProblem('holder-not-stopping', pod, {
      cause: `${holdsText(holder)}, and the kubelet of node ${pod.node} has not stopped the Pod within its grace period`,
      remedy: [{ text }, showEvents(pod), showNode(holder)],
    });
  }
  if (!isAwaited(lock) || now - deletedAt < REACTION_MS) return undefined;
  return podProblem('holder-ending', pod, {
    cause: `${holdsText(holder)} while it terminates, which may take until ${timeText(until)}`,
    remedy: [
      { text: `wait, and let the program exit on SIGTERM. ${SHORTEN_GRACE}` },
      showEvents(pod),
    ],
    since: deletedAt,
    until,
  });
}

function isDeletionOverdue({ pod }: Holder, now: number): boolean {
  return now - (pod.deletionDeadline ?? Infinity) >= REACTION_MS;
}

function showNode({ pod }: Holder): RemedyStep {
  return { text: 'to check the node', command: ['kubectl', 'get', 'node', pod.node] };
}

/** A grace period may exceed the range of `Date`. */
function timeText(at: number): string {
  const date = new Date(at);
  return Number.isNaN(date.getTime())
    ? 'its grace period ends'
    : date.toISOString().replace(/\.\d+/, '');
}
