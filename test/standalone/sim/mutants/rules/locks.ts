import type { Rules } from '../mutant.ts';

export const locks: Rules = {
  'attempt-id-reused': {
    section: 'docs/reference/formats.md#the-lock-record',
    without:
      'A delayed request of one attempt affects the next one. Abandoning the first attempt also abandons the next.',
    file: 'src/session/session.ts',
    find: 'this.#allocated += 1;',
    replace: 'if (this.#attempts.size > 0 || this.#allocated === 0) this.#allocated += 1;',
    shownBy: { scenario: 'locks', seeds: [1, 40] },
  },
  'queue-by-id': {
    section: 'docs/reference/formats.md#the-lock-record',
    without: 'The waiter with the lowest session id is served first, whenever it came.',
    file: 'src/protocol/record.ts',
    find: 'return left === right ? byId(a, b) : left < right ? -1 : 1;',
    replace: 'return left === right || left !== 0n ? byId(a, b) : -1;',
    shownBy: { scenario: 'locks', seeds: [1, 40] },
  },
  'grant-by-session': {
    section: 'docs/protocol/locks.md#acquire',
    without:
      "The release of a finished attempt is in flight, and the process's next attempt mistakes the old grant for its own.",
    file: 'src/primitives/lock/attempt-position.ts',
    find: 'record.holders.find((entry) => entry.id === id)',
    replace: 'record.holders.find((entry) => entry.session === session.name)',
    shownBy: { scenario: 'doubt', seeds: [1, 60] },
  },
  'no-check-after-reading': {
    section: 'docs/protocol/locks.md#acquire',
    without:
      'A process stops for a while after it has read its grant. Then it holds a lock that others have had since.',
    file: 'src/primitives/lock/acquire.ts',
    find: 'grant?.attempt.session.valid === true',
    replace: 'grant !== undefined',
    shownBy: { program: 'mutex' },
  },
  'dead-are-kept': {
    section: 'docs/protocol/locks.md#settle',
    without: 'A dead holder keeps its lock.',
    file: 'src/protocol/settle.ts',
    find: 'entry.version <= FORMAT_VERSION && isDead(entry)',
    replace: 'entry.version > FORMAT_VERSION && isDead(entry)',
    shownBy: { scenario: 'locks', seeds: [1, 40] },
  },
  'grant-beside-holder': {
    section: 'docs/protocol/locks.md#settle',
    without: 'A waiter is granted the lock beside a holder.',
    file: 'src/protocol/mode.ts',
    find: 'return holders.length === 0;',
    replace: 'return holders.length <= 1;',
    shownBy: { scenario: 'locks', seeds: [1, 40] },
  },
  'grant-from-the-end': {
    section: 'docs/protocol/locks.md#settle',
    without: 'The last waiter is served first.',
    file: 'src/protocol/settle.ts',
    find: 'const entry of record.queue',
    replace: 'const entry of [...record.queue].reverse()',
    shownBy: { scenario: 'locks', seeds: [1, 40] },
  },
  'empty-record-is-kept': {
    section: 'docs/protocol/locks.md#settle',
    without: 'Each lock leaves an unused Lease behind.',
    file: 'src/protocol/settle.ts',
    find: 'holders.length === 0 && waiting === 0 && !blocked && !isKeptWhenEmpty(record)',
    replace: 'record.holders.length + record.queue.length === 0',
    also: [{ find: "return { action: 'delete' };", replace: "return { action: 'none' };" }],
    shownBy: { scenario: 'locks', seeds: [1, 40] },
  },
  'delete-the-latest-version': {
    section: 'docs/protocol/locks.md#settle',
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
    section: 'docs/protocol/locks.md#settle',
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
    section: 'docs/protocol/locks.md#settle',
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
    section: 'docs/protocol/locks.md#release',
    without:
      'A DELETE based on an old version removes the entries of processes that have joined or acquired the lock since.',
    file: 'src/kube/lease/lease-api.ts',
    find: 'preconditions: { uid, resourceVersion }',
    replace: 'preconditions: { uid }',
    shownBy: { scenario: 'locks', seeds: [1, 40] },
  },
};
