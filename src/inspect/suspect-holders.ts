import type { SuspectHolder } from '../diagnosis/lost-nodes.ts';
import { revokeSession } from '../diagnosis/remedies.ts';
import { UNKNOWN_CONTAINER } from '../protocol/lease.ts';
import { podOfEntry } from '../protocol/pod-lock/entry.ts';
import { podText } from '../protocol/pod-lock/pod-text.ts';
import { isCopied, type PodLockState } from '../protocol/pod-lock/states.ts';
import { DEFAULT_TTL_SECONDS } from '../protocol/validity.ts';
import type { ElectionFacts, SessionFacts } from './facts.ts';
import type { Snapshot } from './snapshot.ts';

/** Returns the holders that may be on a lost node. A hold with the default TTL ends before anybody can set a taint. */
export function suspectHolders(snapshot: Snapshot): SuspectHolder[] {
  const isSilent = (
    { renewedAt = Infinity, silentAfterMs }: SessionFacts | ElectionFacts,
    ttl: number,
  ): boolean => ttl > DEFAULT_TTL_SECONDS && snapshot.at - renewedAt > silentAfterMs;
  const processes = snapshot.facts.flatMap((facts) => {
    if (facts.kind === 'session' && isSilent(facts, facts.ttlSeconds))
      return ofSession(facts, snapshot);
    return facts.kind === 'election' && isSilent(facts, facts.durationSeconds)
      ? ofElection(facts)
      : [];
  });
  return [...processes, ...snapshot.podLocks.locks.flatMap(ofPodLock)];
}

function ofSession(session: SessionFacts, snapshot: Snapshot): SuspectHolder[] {
  const { namespace, lease, process, pod, podUid, container } = session;
  if (process === undefined) return [];
  const [lock] = snapshot.session(session).holds;
  return [
    {
      kind: 'session',
      text: `${process} ${lock === undefined ? `has session ${lease}` : `holds lock ${lock}`} but has stopped renewing`,
      pod: { namespace, name: pod ?? process, uid: podUid },
      isLocated: pod !== undefined && container !== UNKNOWN_CONTAINER,
      release: revokeSession(lease, namespace, '--now').command,
    },
  ];
}

function ofElection({
  namespace,
  name,
  lease,
  leader = '',
  leaderPod,
}: ElectionFacts): SuspectHolder[] {
  // Most libraries use the Pod's name as the identity, with an optional suffix.
  const [pod] = leader.split('_');
  if (!pod) return [];
  return [
    {
      kind: 'leader',
      text: `${leader} leads election ${name} but has stopped renewing`,
      pod: { namespace, name: pod, uid: leaderPod?.uid },
      isLocated: leaderPod !== undefined && leaderPod.container !== UNKNOWN_CONTAINER,
      release: ['leasehold', 'resign', lease, '--force', '-n', namespace],
    },
  ];
}

function ofPodLock(lock: PodLockState): SuspectHolder[] {
  const { namespace, name, lease, record } = lock;
  return (record?.holders ?? []).flatMap((entry): SuspectHolder[] => {
    const options = podOfEntry(entry);
    const pod = options && lock.findPod(options.uid);
    if (!pod || pod.isReady || pod.node === '' || pod.end || isCopied(options, pod, namespace))
      return [];
    return [
      {
        kind: 'pod-lock',
        text: `${podText(pod, namespace)} holds lock ${name}`,
        pod,
        isLocated: true,
        release: ['leasehold', 'release', lease, '--force', '--attempt', entry.id, '-n', namespace],
      },
    ];
  });
}
