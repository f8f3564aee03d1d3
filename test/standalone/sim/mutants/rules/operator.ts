import type { Rules } from '../mutant.ts';

export const operator: Rules = {
  'operator-believes-a-guess': {
    rule: "the kubelet reports the end of the session's container / All conditions",
    without:
      'A kubelet reports the termination of a container that it has lost track of, while the process still runs.',
    file: 'src/operator/cache/observed-pod.ts',
    find: '|| !isObservedExit(terminated)',
    replace: '',
    shownBy: { test: 'test/standalone/unit/operator-death.test.ts' },
  },
  'operator-takes-any-container': {
    rule: "the kubelet reports the end of the session's container",
    without: 'The end of a sidecar revokes the session of a living process.',
    file: 'src/operator/proofs/death.ts',
    find: 'start >= latest.finishedAt) return undefined;',
    replace: 'start >= latest.finishedAt) continue;',
    shownBy: { test: 'test/standalone/unit/operator-death.test.ts' },
  },
  'operator-takes-any-pod': {
    rule: "the kubelet reports the end of the session's container",
    without: "The end of one Pod's container revokes the session of another Pod.",
    file: 'src/operator/proofs/death.ts',
    find: '|| owners[0].uid !== pod.uid',
    replace: '',
    shownBy: { test: 'test/standalone/unit/operator-death.test.ts' },
  },
  'operator-ignores-when': {
    rule: 'The session began in that run',
    without: "The end of a container's last run revokes the session of the present one.",
    file: 'src/operator/proofs/death.ts',
    find: 'startedAt <= start && start < finishedAt',
    replace: 'startedAt <= start || start < finishedAt',
    shownBy: { test: 'test/standalone/unit/operator-death.test.ts' },
  },
  'operator-ignores-a-clock-set-back': {
    rule: 'by the clocks of node and API server',
    without:
      "The node's clock was set back, so the living session seems to have begun before the last container ended.",
    file: 'src/operator/cache/observed-pod.ts',
    find: 'earlier.some(({ finishedAt }) => finishedAt > began)',
    replace: 'false',
    shownBy: { test: 'test/standalone/unit/operator-death.test.ts' },
  },
  'operator-trusts-the-node': {
    rule: 'by the clocks of node and API server',
    without:
      "The node's clock was set back, so a process that began after the end seems to have begun before it.",
    file: 'src/operator/proofs/death.ts',
    find: 'written <= stored + MAX_AHEAD_MS && written >= stored - latency',
    replace: 'written <= stored + MAX_AHEAD_MS * 1e9 && written >= stored - latency * 1e9',
    shownBy: { test: 'test/standalone/unit/operator-death.test.ts' },
  },
  'operator-forgets-renewals': {
    rule: 'and was not renewed since',
    without: 'A process renews after the reported end, so it lives, and loses its locks.',
    file: 'src/operator/proofs/death.ts',
    find: 'renewTime >= last + RESOLUTION_MS',
    replace: 'false',
    also: [{ find: 'finishedAt < latest', replace: 'false' }],
    shownBy: { test: 'test/standalone/unit/operator-death.test.ts' },
  },
  'operator-does-not-wait': {
    rule: 'If the operator missed the report of the termination, the session must also have gone without a renewal for ttl/3 + ttl/10',
    without:
      'The operator sees an old termination late, and gives a live process no time to renew.',
    file: 'src/operator/proofs/death.ts',
    find: 'left < 0',
    replace: 'left < Infinity',
    shownBy: { test: 'test/standalone/unit/operator-death.test.ts' },
  },
  'operator-ignores-lock-delay': {
    rule: 'Each process that settles counts it',
    without: 'The operator passes on the locks of a dead holder before their lock-delay is over.',
    file: 'src/operator/controllers/locks/settler.ts',
    find: 'isFinal && this.#context.clock.now() - finalSince >= lockDelayOf(entry)',
    replace: 'isFinal',
    shownBy: { test: 'test/standalone/unit/operator-settler.test.ts' },
  },
  'operator-takes-old-deaths-for-granted': {
    rule: 'A death counts until an hour after the lock-delay',
    without:
      'A restore of etcd brings back a session, and its process lives on. The operator takes away its locks as long as the operator runs.',
    file: 'src/operator/controllers/locks/settler.ts',
    find: 'countedFor >= FORGOTTEN_AFTER_MS',
    replace: 'false',
    shownBy: { test: 'test/standalone/unit/operator-settler.test.ts' },
  },
  'operator-takes-the-unlisted-for-missing': {
    rule: 'dead one TTL after a read has shown that',
    without:
      'A session loses its label, so a LIST by label omits it. Other processes get its locks while it still holds them.',
    file: 'src/operator/controllers/garbage-collection/missing-sessions.ts',
    find: 'if (isMissing(read))',
    replace: "if (read.kind === 'done' || isMissing(read))",
    shownBy: { test: 'test/standalone/unit/operator-garbage-collector.test.ts' },
  },
  'operator-takes-the-unlisted-for-dead': {
    rule: 'A Pod that is missing, not ready or being deleted may still run',
    without:
      "The leader's Pod is not in the list, but leads. The end of another Pod with its name releases the Lease.",
    file: 'src/operator/cache/pod-store.ts',
    find: 'pods: [...present, ...gone]',
    replace: 'pods: present.filter(({ uid }) => !gone.some((one) => one.uid === uid))',
    shownBy: { test: 'test/standalone/unit/operator-term-proof.test.ts' },
  },
  'operator-takes-a-name-for-a-process': {
    rule: 'The operator releases the Lease of a leader that has ended',
    without:
      'The next process in a Pod has the same name. It continues the term, and the operator releases its Lease.',
    file: 'src/operator/proofs/holder-identity.ts',
    find: "named.unique !== '' && !isOfPod",
    replace: "named.unique === '' || !isOfPod",
    shownBy: { test: 'test/standalone/unit/operator-term-proof.test.ts' },
  },
  'operator-takes-one-of-two-pods': {
    rule: 'The operator releases the Lease of a leader that has ended',
    without:
      "Two Pods may have the leader's identity. The operator releases the Lease when the one that does not lead ends.",
    file: 'src/operator/proofs/term-end.ts',
    find: '!pod || another ||',
    replace: '!pod ||',
    shownBy: { test: 'test/standalone/unit/operator-term-proof.test.ts' },
  },
  'operator-ignores-the-opt-in': {
    rule: 'only if the Lease or its namespace has the label `leasehold.dev/reclaim=enabled`',
    without: 'The operator releases Leases whose owners did not ask for it.',
    file: 'src/operator/controllers/terms/reclaim-policy.ts',
    find: '&& leaderPodOf(lease) !== undefined',
    replace: '',
    shownBy: { test: 'test/standalone/unit/operator-terms.test.ts' },
  },
  'operator-ignores-the-opt-out': {
    rule: 'It releases none with `leasehold.dev/reclaim=disabled`',
    without:
      'The operator releases a Lease although the work of its leader outlives the container.',
    file: 'src/operator/controllers/terms/reclaim-policy.ts',
    find: 'policy !== DISABLED &&',
    replace: '',
    shownBy: { test: 'test/standalone/unit/operator-failover.test.ts' },
  },
  'leader-pod-of-any-term': {
    rule: 'It counts only while `renewal` matches the `spec`',
    without:
      "The end of a former leader's container releases the Lease of another library's leader.",
    file: 'src/protocol/leader-pod.ts',
    find: '|| note.renewal !== renewalOf(lease)',
    replace: '',
    shownBy: { test: 'test/standalone/unit/operator-failover.test.ts' },
  },
  'leader-pod-of-any-renewal': {
    rule: 'That includes `renewTime`',
    without:
      'client-go continues the term in another container, and the operator releases its Lease.',
    file: 'src/protocol/leader-pod.ts',
    find: "/${lease.spec?.renewTime ?? ''}",
    replace: '',
    shownBy: { test: 'test/standalone/unit/operator-failover.test.ts' },
  },
  'term-ends-with-any-pod': {
    rule: 'in the Pod with that `uid`',
    without: "The end of another Pod's container releases the Lease of a live leader.",
    file: 'src/operator/proofs/term-end.ts',
    find: 'uid === named.uid',
    replace: "uid !== ''",
    shownBy: { test: 'test/standalone/unit/operator-failover.test.ts' },
  },
  'term-ends-with-any-container': {
    rule: 'a terminated run of the named container',
    without: 'The end of a mesh proxy releases the Lease of a live leader.',
    file: 'src/operator/proofs/term-end.ts',
    find: 'named.container ?? annotatedContainer(own)',
    replace: 'own.containers.find(({ mayRun }) => !mayRun)?.name',
    shownBy: { test: 'test/standalone/unit/operator-failover.test.ts' },
  },
  'sidecar-ends-before-its-programs': {
    rule: 'one status must show all containers of the Pod as terminated',
    without: 'The operator frees the locks of a dead sidecar while its program still works.',
    file: 'src/operator/proofs/death.ts',
    find: 'containers.some(({ mayRun }) => mayRun)',
    replace: 'containers.some(({ terminations }) => terminations.length === 0)',
    shownBy: { test: 'test/standalone/unit/operator-death.test.ts' },
  },
  'sidecar-serves-only-its-pod': {
    rule: 'the Pod must have several containers and its own network',
    without: 'A program outside the Pod still relies on the dead sidecar.',
    file: 'src/operator/proofs/death.ts',
    find: 'hostname === undefined || containers.length < 2',
    replace: 'false',
    shownBy: { test: 'test/standalone/unit/operator-death.test.ts' },
  },
  'operator-ends-the-next-run': {
    rule: 'if it still names the dead session',
    without:
      "The operator ends the run of the dead process's successor, and a third run starts beside it.",
    file: 'src/operator/controllers/sessions/lost-runs.ts',
    find: 'record.run.sessionUid !== session.uid',
    replace: 'false',
    shownBy: { test: 'test/standalone/unit/operator-failover.test.ts' },
  },
};
