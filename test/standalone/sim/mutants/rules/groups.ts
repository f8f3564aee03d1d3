import type { Rules } from '../mutant.ts';

export const groups: Rules = {
  'members-follow-nobody': {
    rule: 'Each member observes the sessions of the next two',
    without: 'A dead process stays a member, and its shards have no owner.',
    file: 'src/primitives/group/neighbors.ts',
    find: 'others.slice(0, limit)',
    replace: '[]',
    shownBy: { scenario: 'shards', seeds: [1, 10] },
  },
  'members-read-ahead-in-an-outage': {
    rule: 'It skips these reads if its own renewal is late',
    without: 'Each member sends 14 more reads to an API server that already fails.',
    file: 'src/primitives/group/neighbors.ts',
    find: '|| sessions.ownerOf(own)?.isRenewalLate',
    replace: '',
    shownBy: { test: 'test/standalone/shards/dead-neighbors.test.ts' },
  },
  'members-of-before-stay': {
    rule: "If the record's version goes back (a restore of etcd), it challenges the members",
    without:
      'A restore of etcd brings back a former member, which stays as long as its process lives.',
    file: 'src/primitives/group/neighbors.ts',
    find: 'view.version < this.#version',
    replace: 'false',
    shownBy: { test: 'test/standalone/shards/group.test.ts' },
  },
  'shard-given-up-at-once': {
    rule: 'The present owner works until somebody waits',
    without: 'A shard is idle until its next owner takes it.',
    file: 'src/primitives/shards/shard-worker.ts',
    find: 'if (!this.isOwner && !isMember) {',
    replace: 'if (!this.#moving) {',
    shownBy: { test: 'test/standalone/shards/shards.test.ts' },
  },
  'shard-given-up-before-its-work-ends': {
    rule: 'releases the lock when its work has ended',
    without: "The next owner starts while the previous owner's work is still stopping.",
    file: 'src/primitives/shards/shard-worker.ts',
    find: 'await scope.run(() => this.#context.work(owned));',
    replace:
      'await Promise.race([scope.run(() => this.#context.work(owned)), firstAbort(signal)]);',
    shownBy: { scenario: 'shards', seeds: [1, 10], breaks: ['overlap'] },
  },
  'deadlock-by-old-renewals': {
    rule: 'sessions with three new renewals',
    without:
      'A wait is rejected as a deadlock because of another wait that has ended, but that its session and entry still show.',
    file: 'src/primitives/lock/deadlock-watch.ts',
    find: 'const RENEWALS_FOR_PROOF = 3;',
    replace: 'const RENEWALS_FOR_PROOF = 0;',
    shownBy: { test: 'test/standalone/locks/deadlock.test.ts' },
  },
  'deadlock-of-what-is-not-awaited': {
    rule: 'waits that keep their holds, and so none of kind `inside`',
    without:
      'A wait is rejected as a deadlock because of a wait that started inside a run, although the run does not await it.',
    file: 'src/primitives/lock/deadlock-watch.ts',
    find: "other.kind !== 'inside' && !isLater(other)",
    replace: '!isLater(other)',
    shownBy: { test: 'test/standalone/locks/deadlock.test.ts' },
  },
  'deadlock-ends-all-waits': {
    rule: 'One failed wait is enough to break a cycle',
    without: 'All waits in a cycle fail, and restart at the same time.',
    file: 'src/primitives/lock/deadlock-watch.ts',
    find: 'compare(locks, other, wait) > 0',
    replace: 'false',
    shownBy: { test: 'test/standalone/locks/deadlock.test.ts' },
  },
};
