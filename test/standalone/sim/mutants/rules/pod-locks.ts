import type { Invariant } from '../../invariants/violation.ts';
import type { Evidence, Rules } from '../mutant.ts';

const CONTROLLER = 'src/operator/controllers/pod-locks';
const RECONCILER = `${CONTROLLER}/lock-reconciler.ts`;
const HOLD_ENDS = `${CONTROLLER}/hold-ends.ts`;
const LOCKING_POD = 'src/protocol/pod-lock/locking-pod.ts';
const ENQUEUE = 'src/protocol/pod-lock/enqueue.ts';

const HOLD_TESTS = { test: 'test/standalone/virtual/pod-locks.test.ts' };
const FAILURE_TESTS = { test: 'test/standalone/virtual/pod-locks-failures.test.ts' };

/** A run ends at the first seed that fails, which is usually one of the first five. */
function breaks(invariant: Invariant): Evidence {
  return { scenario: 'pod-locks', seeds: [1, 60], breaks: [invariant] };
}

export const podLocks: Rules = {
  'pod-session-expires': {
    rule: 'both with a TTL of 2,147,483,647 s',
    without: "Nobody renews a Pod's session, so a waiting process takes the lock from the Pod.",
    file: 'src/protocol/pod-lock/entry.ts',
    find: 'ttl: NEVER_EXPIRES,',
    replace: 'ttl: 3,',
    also: [
      { find: 'leaseDurationSeconds: NEVER_EXPIRES,', replace: 'leaseDurationSeconds: 3,' },
      // Current clients never let the session of a Pod expire. Released clients rely on the TTL alone.
      {
        file: 'src/session/watched-session.ts',
        find: 'this.#isOfPod = podOfEntry(entry) !== undefined;',
        replace: 'this.#isOfPod = false;',
      },
    ],
    shownBy: breaks('dropped'),
  },
  'pods-queued-in-any-order': {
    rule: "in order of creation / the attempt id starts with the Pod's position",
    without: 'Pods that have the same `seen` are served in random order.',
    file: ENQUEUE,
    find: 'position += 1;',
    replace: '',
    shownBy: breaks('queue-order'),
  },
  'pod-queued-twice': {
    rule: 'each Pod once',
    without: 'One Pod fills the queue, and takes several permits.',
    file: ENQUEUE,
    find: 'owner.uid !== pod.uid',
    replace: 'true',
    shownBy: breaks('queued-twice'),
  },
  'pod-follows-its-label': {
    rule: 'A queued Pod keeps its place if its label is edited',
    without: 'The Pod starts with the second lock, and also blocks the first one.',
    file: RECONCILER,
    find: '|| this.#isInOtherLock(pod)',
    replace: '',
    shownBy: breaks('queued-twice'),
  },
  'pod-disagrees-with-a-process': {
    rule: 'A Pod that disagrees with a process about the permits stays outside',
    without: "The Pod's entry makes the application's lock calls fail.",
    file: ENQUEUE,
    find: '!contradicts(pod.request, entry)',
    replace: 'true',
    shownBy: HOLD_TESTS,
  },
  'pod-access-not-reviewed': {
    rule: 'A lock in another namespace needs a SubjectAccessReview',
    without: "Any Pod can block the locks of any namespace, with the operator's permissions.",
    file: RECONCILER,
    find: 'await this.#deps.access.isAllowed(pod)',
    replace: 'true',
    shownBy: breaks('ungranted'),
  },
  'pods-wait-for-dead-processes': {
    rule: 'For waiting Pods, the operator observes the sessions of the processes in the record',
    without: 'A gated Pod runs no code, so nobody notices that the holder has died.',
    file: RECONCILER,
    find: 'isAwaited ? this.#record : undefined',
    replace: 'undefined',
    shownBy: breaks('stuck'),
  },
  'pod-ungated-before-grant': {
    rule: 'only after it has seen a record with the Pod as a holder / only after the grant is recorded',
    without: 'A waiting Pod starts beside the holder.',
    file: RECONCILER,
    find: 'record.holders.map((entry) =>',
    replace: '[...record.holders, ...record.queue.slice(0, 1)].map((entry) =>',
    shownBy: breaks('ungranted'),
  },
  'pod-ungated-by-any-namespace': {
    rule: "That record must be in the Pod's lock namespace",
    without: 'A Lease in an unrelated namespace starts the Pod beside the holder of its lock.',
    file: RECONCILER,
    find: 'if (pod.lockNamespace !== namespace) return;',
    replace: '',
    shownBy: breaks('ungranted'),
  },
  'pod-ungated-without-preconditions': {
    rule: "with the Pod's `uid` and `resourceVersion` as preconditions",
    without: 'A late patch ungates a new Pod of the same name.',
    file: `${CONTROLLER}/pod-api.ts`,
    find: 'metadata: { uid, resourceVersion,',
    replace: 'metadata: {',
    shownBy: breaks('ungranted'),
  },
  'pod-token-not-scaled': {
    rule: 'One patch sets the fencing token',
    without: "A Pod's token is lower than that of the process before it.",
    file: RECONCILER,
    find: '* FENCE_SCALE;',
    replace: ';',
    shownBy: breaks('fence'),
  },
  'pod-token-of-creator-missing': {
    rule: 'One patch sets the fencing token',
    without: 'The Pod that creates a lock again gets a lower token than the previous holder.',
    file: RECONCILER,
    find: 'entry.fence ?? record.version',
    replace: 'entry.fence ?? 0n',
    shownBy: breaks('fence'),
  },
  'pod-released-with-its-label': {
    rule: "whatever happens to the Pod's labels and annotations",
    without: 'A Pod whose label is removed runs beside the next holder.',
    file: HOLD_ENDS,
    find: "pod?.end === 'proven' ||",
    replace: "pod?.end === 'proven' || (pod && !pod.request) ||",
    shownBy: breaks('dropped'),
  },
  'pod-released-by-edited-option': {
    rule: "whatever happens to the Pod's labels and annotations / the entry has `until=ready`",
    without: 'An annotation that is added later ends the hold of a running Pod.',
    file: HOLD_ENDS,
    find: 'owner.untilReady &&',
    replace: '(owner.untilReady || pod?.request?.untilReady) &&',
    shownBy: breaks('dropped'),
  },
  'pod-released-at-container-exit': {
    rule: 'the kubelet reports a terminal phase / A container that restarts',
    without: 'A container restarts in place after its lock was released.',
    file: LOCKING_POD,
    find: 'if (!isTerminal) return undefined;',
    replace: 'if (!isTerminal && !haveAllExited(spec, status)) return undefined;',
    shownBy: breaks('dropped'),
  },
  'pod-released-without-container-exit': {
    rule: 'and the exit of each container that has started',
    without: 'The kubelet has lost track of a container that still runs.',
    file: LOCKING_POD,
    find: '&& haveAllExited(spec, status)',
    replace: '',
    shownBy: breaks('dropped'),
  },
  'pod-phase-from-anybody': {
    rule: 'if one field manager wrote both the phase and the container statuses',
    without:
      'The control plane fails a Pod whose container has restarted since its last reported exit.',
    file: LOCKING_POD,
    find: 'isPhaseFromKubelet(metadata) &&',
    replace: '',
    shownBy: breaks('dropped'),
  },
  'pod-released-while-terminating': {
    rule: 'a Pod that stays `Terminating`, keep the lock',
    without: 'A Pod on an unreachable node runs beside the next holder.',
    file: LOCKING_POD,
    find: 'if (!isTerminal) return undefined;',
    replace: "if (!isTerminal) return metadata.deletionTimestamp ? 'unproven' : undefined;",
    shownBy: breaks('dropped'),
  },
  'pod-released-at-deletion': {
    rule: 'the Pod is deleted or in a terminal phase, and never had a node',
    without: 'The container of a Pod that was deleted by force runs beside the next holder.',
    file: 'src/operator/cache/locking-pod-store.ts',
    find: "&& last.node === ''",
    replace: '',
    shownBy: breaks('dropped'),
  },
  'pod-stale-state-after-relist': {
    rule: 'its last known state does not prove that it never had a node',
    without: 'A Pod starts and is deleted by force during a gap in the watch, and still runs.',
    file: 'src/operator/cache/locking-pod-store.ts',
    find: '!isAfterGap &&',
    replace: '',
    shownBy: FAILURE_TESTS,
  },
  'pod-released-before-ready': {
    rule: 'the Pod is ungated and ready',
    without: 'The next Pod starts while this one still migrates or warms up.',
    file: HOLD_ENDS,
    find: 'pod?.isReady && !pod.isGated',
    replace: 'pod && !pod.isGated',
    shownBy: breaks('dropped'),
  },
  'pod-at-most-counts-while-gated': {
    rule: 'that long after the ungating',
    without: 'The time in the queue shortens the hold, or removes the entry of a gated Pod.',
    file: HOLD_ENDS,
    find: '|| pod.isGated ||',
    replace: '||',
    shownBy: breaks('dropped'),
  },
  'pod-at-most-ignores-truncation': {
    rule: "It takes the time since the ungating from the API server's clock",
    without: 'Timestamps have whole seconds, so the hold ends up to a second early.',
    file: HOLD_ENDS,
    find: '- TRUNCATION_MS;',
    replace: ';',
    shownBy: breaks('dropped'),
  },
  'pod-missing-without-a-read': {
    rule: 'a linearizable read that finds no such Pod',
    without: "An operator whose cache of Pods is behind removes a new Pod's entry.",
    file: HOLD_ENDS,
    find: 'if (read) observation.recheckAt',
    replace: 'if (false) observation.recheckAt',
    shownBy: breaks('dropped'),
  },
  'pod-grace-period-ignored': {
    rule: 'a holder after the grace period',
    without: 'The container uses its grace period, and runs beside the next holder.',
    file: HOLD_ENDS,
    find: 'Math.max(owner.graceSeconds, graceSeconds) * 1_000 +',
    replace: '',
    shownBy: breaks('dropped'),
  },
  'pod-grace-period-without-margin': {
    rule: 'after the grace period and 10 s',
    without: 'The kubelet learns of the deletion late, so the container outlives its grace period.',
    file: HOLD_ENDS,
    find: '+ MARGIN_MS;',
    replace: ';',
    shownBy: breaks('dropped'),
  },
  'pod-longer-grace-period-forgotten': {
    rule: 'It uses the longer grace period of a deletion if it has seen one',
    without:
      'A forced deletion follows a deletion with a long grace period, which the container still uses.',
    file: HOLD_ENDS,
    find: 'Math.max(owner.graceSeconds, graceSeconds)',
    replace: 'owner.graceSeconds',
    shownBy: breaks('dropped'),
  },
  'pod-session-deleted-with-entry': {
    rule: 'The operator deletes the session 30 s after the entry',
    without: 'A client that has just read the entry waits for ever for the missing session.',
    file: `${CONTROLLER}/pod-sessions.ts`,
    find: 'addAfter(session, DELETE_AFTER_MS)',
    replace: 'add(session)',
    shownBy: HOLD_TESTS,
  },
};
