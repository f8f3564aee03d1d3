import type { Invariant } from '../../invariants/violation.ts';
import type { Evidence, Rules } from '../mutant.ts';

const CONTROLLER = 'src/operator/controllers/pod-locks';
const PLAN = 'src/protocol/pod-lock/plan/plan.ts';
const HOLD_OBSERVER = `${CONTROLLER}/hold-observer.ts`;
const RELEASE_RULES = 'src/protocol/pod-lock/release-rules.ts';
const HOLD_ENDS = 'src/protocol/pod-lock/plan/hold-end.ts';
const POD_END = 'src/protocol/pod-lock/pod-end.ts';
const ENQUEUE = 'src/protocol/pod-lock/enqueue.ts';

/** A run ends at the first seed that fails, which is usually one of the first five. */
function breaks(invariant: Invariant): Evidence {
  return { scenario: 'pod-locks', seeds: [1, 60], breaks: [invariant] };
}

export const podLocks: Rules = {
  'pod-session-expires': {
    section: 'docs/protocol/operator.md#pod-locks',
    without: "Nobody renews a Pod's session, so a waiting process takes the lock from the Pod.",
    file: 'src/protocol/pod-lock/entry.ts',
    find: 'ttl: NEVER_EXPIRES,',
    replace: 'ttl: 3,',
    also: [
      { find: 'leaseDurationSeconds: NEVER_EXPIRES,', replace: 'leaseDurationSeconds: 3,' },
      // Clients also recognize the entry of a Pod, whatever its TTL.
      {
        file: 'src/session/liveness/watched-session.ts',
        find: 'this.#isOfPod = podOfEntry(entry) !== undefined;',
        replace: 'this.#isOfPod = false;',
      },
    ],
    shownBy: breaks('dropped'),
  },
  'pods-queued-in-any-order': {
    section: 'docs/protocol/operator.md#pod-locks',
    without: 'Pods that have the same `seen` are served in random order.',
    file: ENQUEUE,
    find: 'position += 1;',
    replace: '',
    shownBy: breaks('queue-order'),
  },
  'pod-queued-twice': {
    section: 'docs/protocol/operator.md#pod-locks',
    without: 'One Pod fills the queue, and takes several permits.',
    file: ENQUEUE,
    find: 'owner.uid !== pod.uid',
    replace: 'true',
    shownBy: breaks('queued-twice'),
  },
  'pod-follows-its-label': {
    section: 'docs/protocol/operator.md#pod-locks',
    without: 'The Pod starts with the second lock, and also blocks the first one.',
    file: 'src/protocol/pod-lock/plan/arrivals.ts',
    find: '|| facts.isInOtherLock(pod)',
    replace: '',
    shownBy: breaks('queued-twice'),
  },
  'pod-access-not-reviewed': {
    section: 'docs/protocol/operator.md#pod-locks',
    without: "Any Pod can block the locks of any namespace, with the operator's permissions.",
    file: `${CONTROLLER}/apply.ts`,
    find: 'await deps.access.isAllowed(pod)',
    replace: 'true',
    shownBy: breaks('ungranted'),
  },
  'pods-wait-for-dead-processes': {
    section: 'docs/protocol/operator.md#pod-locks',
    without: 'A gated Pod runs no code, so nobody notices that the holder has died.',
    file: `${CONTROLLER}/lock-reconciler.ts`,
    find: 'state.isAwaited ? known.record : undefined',
    replace: 'undefined',
    shownBy: breaks('stuck'),
  },
  'pod-ungated-before-grant': {
    section: 'docs/protocol/operator.md#pod-locks',
    without: 'A waiting Pod starts beside the holder.',
    file: PLAN,
    find: 'of record.holders) planStart(draft, record, entry)',
    replace:
      'of [...record.holders, ...record.queue.slice(0, 1)]) planStart(draft, { ...record, holders: [entry] }, entry)',
    shownBy: breaks('ungranted'),
  },
  'pod-ungated-by-any-namespace': {
    section: 'docs/protocol/operator.md#pod-locks',
    without: 'A Lease in an unrelated namespace starts the Pod beside the holder of its lock.',
    file: PLAN,
    find: 'if (pod.lockNamespace !== facts.namespace) return;',
    replace: '',
    shownBy: breaks('ungranted'),
  },
  'pod-ungated-without-preconditions': {
    section: 'docs/protocol/operator.md#pod-locks',
    without: 'A late patch ungates a new Pod of the same name.',
    file: `${CONTROLLER}/pod-api.ts`,
    find: 'metadata: { uid, resourceVersion,',
    replace: 'metadata: {',
    shownBy: breaks('ungranted'),
  },
  'pod-token-not-scaled': {
    section: 'docs/protocol/operator.md#pod-locks',
    without: "A Pod's token is lower than that of the process before it.",
    file: PLAN,
    find: '* FENCE_SCALE;',
    replace: ';',
    shownBy: breaks('fence'),
  },
  'pod-token-of-creator-missing': {
    section: 'docs/protocol/operator.md#pod-locks',
    without: 'The Pod that creates a lock again gets a lower token than the previous holder.',
    file: PLAN,
    find: 'entry.fence ?? record.version',
    replace: 'entry.fence ?? 0n',
    shownBy: breaks('fence'),
  },
  'pod-released-with-its-label': {
    section: 'docs/protocol/operator.md#pod-locks',
    without: 'A Pod whose label is removed runs beside the next holder.',
    file: HOLD_ENDS,
    find: 'pods.hasEnded(owner.uid)',
    replace: 'pods.hasEnded(owner.uid) || (pod && !pod.request)',
    shownBy: breaks('dropped'),
  },
  'pod-released-by-edited-option': {
    section: 'docs/protocol/operator.md#pod-locks',
    without: 'An annotation that is added later ends the hold of a running Pod.',
    file: HOLD_ENDS,
    find: 'owner.untilReady &&',
    replace: '(owner.untilReady || pod?.request?.untilReady) &&',
    shownBy: breaks('dropped'),
  },
  'pod-released-at-container-exit': {
    section: 'docs/protocol/operator.md#pod-locks',
    without: 'A container restarts in place after its lock was released.',
    file: POD_END,
    find: 'if (!isTerminal(status)) return undefined;',
    replace: 'if (!isTerminal(status) && !haveAllExited(spec, status)) return undefined;',
    shownBy: breaks('dropped'),
  },
  'pod-released-without-container-exit': {
    section: 'docs/protocol/operator.md#pod-locks',
    without: 'The kubelet has lost track of a container that still runs.',
    file: POD_END,
    find: '&& haveAllExited(spec, status)',
    replace: '',
    shownBy: breaks('dropped'),
  },
  'pod-phase-from-anybody': {
    section: 'docs/protocol/operator.md#pod-locks',
    without:
      'The control plane fails a Pod whose container has restarted since its last reported exit.',
    file: POD_END,
    find: 'isPhaseFromKubelet(metadata) &&',
    replace: '',
    shownBy: breaks('dropped'),
  },
  'pod-released-while-terminating': {
    section: 'docs/protocol/operator.md#pod-locks',
    without: 'A Pod on an unreachable node runs beside the next holder.',
    file: POD_END,
    find: 'if (!isTerminal(status)) return undefined;',
    replace: "if (!isTerminal(status)) return metadata.deletionTimestamp ? 'unproven' : undefined;",
    shownBy: breaks('dropped'),
  },
  'pod-released-at-deletion': {
    section: 'docs/protocol/operator.md#pod-locks',
    without: 'The container of a Pod that was deleted by force runs beside the next holder.',
    file: 'src/operator/cache/locking-pod-store.ts',
    find: "&& last.node === ''",
    replace: '',
    shownBy: breaks('dropped'),
  },
  'pod-released-before-ready': {
    section: 'docs/protocol/operator.md#pod-locks',
    without: 'The next Pod starts while this one still migrates or warms up.',
    file: HOLD_ENDS,
    find: 'pod?.isReady && !pod.isGated',
    replace: 'pod && !pod.isGated',
    shownBy: breaks('dropped'),
  },
  'pod-at-most-counts-before-start': {
    section: 'docs/protocol/operator.md#pod-locks',
    without:
      'A Pod that waits for a node or an image loses its lock, and starts beside the next holder.',
    file: HOLD_OBSERVER,
    find: '|| !pod.hasStarted ||',
    replace: '|| pod.isGated ||',
    shownBy: breaks('dropped'),
  },
  'pod-at-most-ignores-truncation': {
    section: 'docs/protocol/operator.md#pod-locks',
    without: 'Timestamps have whole seconds, so the hold ends up to a second early.',
    file: HOLD_OBSERVER,
    find: '- TRUNCATION_MS;',
    replace: ';',
    shownBy: breaks('dropped'),
  },
  'pod-grace-period-ignored': {
    section: 'docs/protocol/operator.md#pod-locks',
    without: 'The container uses its grace period, and runs beside the next holder.',
    file: RELEASE_RULES,
    find: 'pod.graceSeconds * 1_000 +',
    replace: '',
    shownBy: breaks('dropped'),
  },
  'pod-grace-period-without-margin': {
    section: 'docs/protocol/operator.md#pod-locks',
    without: 'The kubelet learns of the deletion late, so the container outlives its grace period.',
    file: RELEASE_RULES,
    find: '? MARGIN_MS',
    replace: '? 0',
    shownBy: breaks('dropped'),
  },
  'pod-longer-grace-period-forgotten': {
    section: 'docs/protocol/operator.md#pod-locks',
    without:
      'A forced deletion follows a deletion with a long grace period, which the container still uses.',
    file: HOLD_ENDS,
    find: 'Math.max(owner.graceSeconds, graceSeconds)',
    replace: 'owner.graceSeconds',
    shownBy: breaks('dropped'),
  },
};
