import type { Rules } from '../mutant.ts';

export const locks: Rules = {
  'attempt-id-reused': {
    rule: "the session's 8 hex digits and a counter, new for each acquisition",
    without:
      'A delayed request of one attempt affects the next one. Abandoning the first attempt also abandons the next.',
    file: 'src/session/session.ts',
    find: 'this.#allocated += 1;',
    replace: 'if (this.#attempts.size > 0 || this.#allocated === 0) this.#allocated += 1;',
    shownBy: { scenario: 'locks', seeds: [1, 40] },
  },
  'quota-never-full': {
    rule: 'gives up only when the quota has rejected all of its CREATEs for 5 s',
    without: 'A call waits for ever under a full quota.',
    file: 'src/kube/lease/quota-lag.ts',
    find: 'now - this.#firstRejectedAt < MAX_LAG_MS',
    replace: 'true',
    shownBy: { test: 'test/standalone/admission/quota-lag.test.ts' },
  },
  'quota-full-despite-creates': {
    rule: 'gives up only when the quota has rejected all of its CREATEs for 5 s',
    without: 'A caller in a loop fails although few Leases exist.',
    file: 'src/kube/lease/quota-aware-create.ts',
    find: "if (created.kind === 'done') quotaLag.onCreated();",
    replace: '',
    shownBy: { test: 'test/standalone/admission/quota-lag.test.ts' },
  },
  'newer-version-dropped': {
    rule: 'Clients wait for entries of a newer version, and never change them',
    without:
      'An old client cannot tell whether an entry of a newer version is dead, and drops it while it lives.',
    file: 'src/protocol/settle.ts',
    find: '(entry.version <= FORMAT_VERSION && isDead(entry))',
    replace: 'entry.version > FORMAT_VERSION || isDead(entry)',
    shownBy: { test: 'test/standalone/locks/record.test.ts' },
  },
  'queue-by-id': {
    rule: 'The queue is sorted by `seen`, then attempt id',
    without: 'The waiter with the lowest session id is served first, whenever it came.',
    file: 'src/protocol/record.ts',
    find: 'return left === right ? byId(a, b) : left < right ? -1 : 1;',
    replace: 'return left === right || left !== 0n ? byId(a, b) : -1;',
    shownBy: { scenario: 'locks', seeds: [1, 40] },
  },
  'foreign-lease-taken': {
    rule: 'A Lease with neither the role `lock` nor an entry, or with a `spec.strategy`, belongs to something else. Clients never write it',
    without:
      "A client adds a queue to the Lease of an election with the lock's name, and deletes it later.",
    file: 'src/protocol/record.ts',
    find: "(role !== 'lock' && (role !== undefined || entries === 0)) || lease.spec?.strategy",
    replace: "role === 'session'",
    shownBy: { test: 'test/standalone/locks/record.test.ts' },
  },
  'unreadable-holder-ignored': {
    rule: 'An unreadable holder entry blocks the lock until somebody removes it',
    without:
      'Somebody garbles the annotation of a living holder, and the next waiter is granted the lock beside it.',
    file: 'src/protocol/settle.ts',
    find: 'record.unreadableHolders.length > 0',
    replace: 'false',
    also: [
      {
        file: 'src/primitives/lock/attempt-position.ts',
        find: 'record.unreadableHolders[0]',
        replace: 'undefined',
      },
    ],
    shownBy: { test: 'test/standalone/locks/record.test.ts' },
  },
  'unreadable-queue-blocks': {
    rule: 'Clients ignore an unreadable queue entry',
    without: 'Somebody garbles the annotation of a waiter, and nobody gets the lock again.',
    file: 'src/protocol/settle.ts',
    find: 'record.unreadableHolders.length > 0',
    replace: 'record.unreadableHolders.length + record.unreadableQueue.length > 0',
    shownBy: { test: 'test/standalone/locks/record.test.ts' },
  },
  'grant-by-session': {
    rule: 'has its attempt id, session and `uid` as a holder',
    without:
      "The release of a finished attempt is in flight, and the process's next attempt mistakes the old grant for its own.",
    file: 'src/primitives/lock/attempt-position.ts',
    find: 'record.holders.find((entry) => entry.id === id)',
    replace: 'record.holders.find((entry) => entry.session === session.name)',
    shownBy: { scenario: 'doubt', seeds: [1, 60] },
  },
  'no-check-after-reading': {
    rule: 'holds, if its session is valid after it has read this',
    without:
      'A process stops for a while after it has read its grant. Then it holds a lock that others have had since.',
    file: 'src/primitives/lock/acquire.ts',
    find: 'grant?.attempt.session.valid === true',
    replace: 'grant !== undefined',
    shownBy: { program: 'mutex' },
  },
  'watch-is-trusted': {
    rule: 'waits for an event, a death, or the next poll',
    without:
      'If a connection breaks silently, its watch delivers no events, and the waiter waits forever.',
    file: 'src/kube/lease/wait-poller.ts',
    find: 'lease.read(SENTINEL_LANE);',
    replace: '',
    shownBy: { test: 'test/standalone/locks/record.test.ts' },
  },
  'dead-are-kept': {
    rule: 'It removes holders and waiters that are dead, abandoned or leaving',
    without: 'A dead holder keeps its lock.',
    file: 'src/protocol/settle.ts',
    find: 'entry.version <= FORMAT_VERSION && isDead(entry)',
    replace: 'entry.version > FORMAT_VERSION && isDead(entry)',
    shownBy: { scenario: 'locks', seeds: [1, 40] },
  },
  'grant-beside-holder': {
    rule: 'grants the lock to the first in the queue, as far as the modes allow',
    without: 'A waiter is granted the lock beside a holder.',
    file: 'src/protocol/mode.ts',
    find: 'return holders.length === 0;',
    replace: 'return holders.length <= 1;',
    shownBy: { scenario: 'locks', seeds: [1, 40] },
  },
  'grant-from-the-end': {
    rule: 'grants the lock to the first in the queue',
    without: 'The last waiter is served first.',
    file: 'src/protocol/settle.ts',
    find: 'const entry of record.queue',
    replace: 'const entry of [...record.queue].reverse()',
    shownBy: { scenario: 'locks', seeds: [1, 40] },
  },
  'empty-record-is-kept': {
    rule: 'Settle deletes the record if nobody is left',
    without: 'Each lock leaves an unused Lease behind.',
    file: 'src/protocol/settle.ts',
    find: 'holders.length === 0 && waiting === 0 && !blocked && !isKeptWhenEmpty(record)',
    replace: 'record.holders.length + record.queue.length === 0',
    also: [{ find: "return { action: 'delete' };", replace: "return { action: 'none' };" }],
    shownBy: { scenario: 'locks', seeds: [1, 40] },
  },
  'record-with-finalizer-is-deleted': {
    rule: 'A record with a finalizer is only emptied',
    without: 'The record of a free lock stays terminating, and still names its last holder.',
    file: 'src/protocol/settle.ts',
    find: '|| record.hasFinalizers === true',
    replace: '',
    shownBy: { test: 'test/standalone/across-primitives/finalizers.test.ts' },
  },
  'delete-the-latest-version': {
    rule: 'The client writes the result by compare-and-swap: a PUT or DELETE with `uid` and `resourceVersion`',
    without: 'A release deletes a record that others have joined, or hold.',
    file: 'src/kube/lease/write-record.ts',
    find: 'const outcome = await api.remove(record.lease, limits);',
    replace: `
      const read = await api.get(record.lease.metadata.name);
      if (read.kind !== 'done') return { outcome: read, lease: undefined };
      const outcome = await api.remove(read.body);
    `,
    shownBy: { scenario: 'locks', seeds: [1, 40] },
  },
  'settle-on-the-latest-version': {
    rule: 'The client writes the result by compare-and-swap: a PUT or DELETE with `uid` and `resourceVersion`',
    without: 'A settlement that was computed from an old record undoes later grants and joins.',
    file: 'src/kube/lease/write-record.ts',
    find: 'const outcome = await api.replace( next,',
    replace: `
      const read = await api.get(next.metadata.name);
      if (read.kind !== 'done') return { outcome: read, lease: undefined };
      const { uid, resourceVersion } = read.body.metadata;
      const latest = { ...next, metadata: { ...next.metadata, uid, resourceVersion } };
      const outcome = await api.replace(latest,
    `,
    shownBy: { scenario: 'locks', seeds: [1, 40] },
  },
  'put-without-uid': {
    rule: 'a PUT or DELETE with `uid` and `resourceVersion`',
    without:
      'A PUT creates a Lease that is missing, so a late grant or renewal brings back a deleted one.',
    file: 'src/kube/lease/lease-api.ts',
    find: "return send(lease.metadata.name, { method: 'PUT', body: forWrite(lease) }, limits);",
    replace: `
      const { uid: _, ...metadata } = lease.metadata;
      const body = forWrite({ ...lease, metadata });
      return send(lease.metadata.name, { method: 'PUT', body }, limits);
    `,
    shownBy: { scenario: 'locks', seeds: [1, 40] },
  },
  'delete-without-version': {
    rule: 'a DELETE if nobody waits / a PUT or DELETE with `uid` and `resourceVersion`',
    without:
      'A DELETE based on an old version removes the entries of processes that have joined or acquired the lock since.',
    file: 'src/kube/lease/lease-api.ts',
    find: 'preconditions: { uid, resourceVersion }',
    replace: 'preconditions: { uid }',
    shownBy: { scenario: 'locks', seeds: [1, 40] },
  },
  'release-competes-for-ever': {
    rule: 'After two conflicts or rejections in a row / it removes its entry by a patch without a `resourceVersion`, and a waiter settles',
    without:
      'If a controller edits the lock all the time, a holder that has released stays in the record.',
    file: 'src/protocol/release-plan.ts',
    find: 'const MAX_REJECTIONS = 2;',
    replace: 'const MAX_REJECTIONS = 1e9;',
    shownBy: { test: 'test/standalone/across-primitives/edited-leases.test.ts' },
  },
  'withdrawal-removes-holder': {
    rule: 'a merge patch that removes the queue entry, and never a holder entry',
    without:
      'A waiter leaves a full queue for a while, and is granted the lock meanwhile. It holds, but its entry is removed.',
    file: 'src/primitives/lock/writes.ts',
    find: 'annotations: { [QUEUE_PREFIX + attempt.id]: null }',
    replace:
      'annotations: { [QUEUE_PREFIX + attempt.id]: null, [HOLDER_PREFIX + attempt.id]: null }',
    shownBy: { test: 'test/standalone/crowds/full-queue.test.ts' },
  },
  'cancel-ignores-grant': {
    rule: 'If the response shows that the lock was granted meanwhile, the client releases it',
    without:
      'The lock is granted to a wait that has just been cancelled, and stays with it as long as the process lives.',
    file: 'src/primitives/lock/acquisition.ts',
    find: 'joinedUid !== undefined || this.#attempt.doubtful',
    replace: 'joinedUid === undefined && this.#attempt.doubtful',
    shownBy: { test: 'test/standalone/locks/cancel.test.ts' },
  },
  'free-lock-is-not-settled': {
    rule: 'has no holder, or a dead or abandoned one',
    without: 'After conflicts a holder removes only its own entry, and no waiter grants the lock.',
    file: 'src/primitives/lock/wait-monitor.ts',
    find: 'const freed = record.holders.length === 0 ||',
    replace: 'const freed =',
    also: [{ find: 'settlement.granted.length > 0;', replace: 'record.holders.length > 0;' }],
    shownBy: { test: 'test/standalone/admission/guard-denials.test.ts' },
  },
  'try-does-not-settle': {
    rule: 'has no holder, or a dead or abandoned one',
    without: 'Processes that only try never get the lock of a dead holder.',
    file: 'src/primitives/lock/try-once.ts',
    find: "if (settlement.action === 'none') return { result: 'taken' };",
    replace: "if (record.holders.length > 0) return { result: 'taken' };",
    shownBy: { test: 'test/standalone/sessions/death.test.ts' },
  },
  'release-leaves-its-queue-entry': {
    rule: 'the holder removes that entry by a patch, too',
    without: 'An attempt that is over stays in the queue, and is granted the lock.',
    file: 'src/primitives/lock/writes.ts',
    find: `
      [QUEUE_PREFIX + attempt.id]: null,
      [HOLDER_PREFIX + attempt.id]: null,
    `,
    replace: '[HOLDER_PREFIX + attempt.id]: null,',
    shownBy: { test: 'test/standalone/locks/cancel.test.ts' },
  },
  'handover-ignores-entries': {
    rule: 'every annotation that it changes',
    without: 'A late handover grants the lock to an entry that was edited.',
    file: 'src/protocol/handover-patch.ts',
    find: 'new Set([...changed, ',
    replace: 'new Set([',
    shownBy: { test: 'test/standalone/crowds/handover.test.ts' },
  },
  'handover-ignores-pause': {
    rule: 'the permits',
    without: 'A handover grants a lock that was paused.',
    file: 'src/protocol/handover-patch.ts',
    find: '...changed, PERMITS_ANNOTATION,',
    replace: '...changed,',
    shownBy: { test: 'test/standalone/crowds/handover.test.ts' },
  },
  'handover-ignores-spec': {
    rule: 'the `spec`',
    without: 'A handover overwrites what others wrote into the spec.',
    file: 'src/protocol/handover-patch.ts',
    find: "test('/spec', spec),",
    replace: '',
    shownBy: { test: 'test/standalone/crowds/handover.test.ts' },
  },
  'handover-ignores-labels': {
    rule: 'the labels',
    without: 'A handover writes a Lease that is not a lock any more.',
    file: 'src/protocol/handover-patch.ts',
    find: "test('/metadata/labels', metadata.labels),",
    replace: '',
    shownBy: { test: 'test/standalone/crowds/handover.test.ts' },
  },
  'handover-ignores-uid': {
    rule: 'tests the `uid`',
    without: 'A handover writes a copy of the Lease, with a token from the original.',
    file: 'src/protocol/handover-patch.ts',
    find: "test('/metadata/uid', record.uid),",
    replace: '',
    shownBy: { test: 'test/standalone/crowds/handover.test.ts' },
  },
  'handover-by-any-holder': {
    rule: 'A sole exclusive holder',
    without: 'A reader grants the lock without comparing the other holders.',
    file: 'src/protocol/handover-patch.ts',
    find: "holder?.mode !== 'exclusive' || record.holders.length > 1",
    replace: '!holder',
    shownBy: { test: 'test/standalone/crowds/handover.test.ts' },
  },
  'guard-wants-the-record-empty': {
    rule: 'If it rejects a DELETE for a dead holder, the client removes the entries first',
    without: 'In a guarded namespace, the record of a dead holder is never deleted.',
    file: 'src/kube/lease/write-record.ts',
    find: 'guardRequiresEmpty(outcome.message)',
    replace: 'false',
    shownBy: { test: 'test/standalone/repair/revoke.test.ts' },
  },
};
