import type { Rules } from '../mutant.ts';

export const fencing: Rules = {
  'fence-per-record': {
    rule: '`held.fence` grows with every grant of a lock, also when the Lease is created again',
    without: 'The token begins at 1 again with each new record.',
    file: 'src/protocol/settle.ts',
    find: 'String(record.version + 1n)',
    replace: 'String((record.lease.spec?.leaseTransitions ?? 0) + 2)',
    also: [
      {
        file: 'src/primitives/lock/writes.ts',
        find: "version: versionOf(outcome.body), how: 'created'",
        replace: "version: BigInt((outcome.body.spec?.leaseTransitions ?? 0) + 1), how: 'created'",
      },
    ],
    shownBy: { scenario: 'locks', seeds: [1, 40] },
  },
  'fence-from-seen': {
    rule: 'A write based on version r grants with `fence` = r + 1',
    without: 'A waiter gets a lower token than the processes that held the lock while it waited.',
    file: 'src/protocol/settle.ts',
    find: 'String(record.version + 1n)',
    replace: 'String(entry.seen ?? record.version + 1n)',
    shownBy: { scenario: 'locks', seeds: [1, 40] },
  },
  'fence-of-the-version-read': {
    rule: 'A write based on version r grants with `fence` = r + 1',
    without:
      "The creator's token is the version in which it first saw itself. The next holder, granted on that version, gets the same one.",
    file: 'src/protocol/settle.ts',
    find: 'String(record.version + 1n)',
    replace: 'String(record.version)',
    shownBy: { program: 'mutex' },
  },
  'turns-without-fence': {
    rule: 'plus the number of earlier turns on the entry',
    without: 'Two turns of one process have the same token.',
    file: 'src/primitives/lock/holder-entry.ts',
    find: 'this.#turns += 1;',
    replace: '',
    shownBy: { scenario: 'locks', seeds: [1, 40] },
  },
  'turns-without-end': {
    rule: 'When the count of turns reaches 65,535, the process releases the lock',
    without: 'Turn 65,536 has the token of the next grant.',
    file: 'src/primitives/lock/holder-entry.ts',
    find: 'this.valid && this.#turns < MAX_TURNS',
    replace: 'this.valid && this.#turns < MAX_TURNS * 16n',
    shownBy: { test: 'test/standalone/locks/cohort.test.ts' },
  },
  'term-fence-by-transitions': {
    rule: 'The token of an election is the version of the write that won it × 65,536',
    without:
      'After somebody has deleted the Lease, the count of transitions begins again, and the tokens with it.',
    file: 'src/primitives/election/term.ts',
    find: 'versionOf(won.lease)',
    replace: 'BigInt(won.lease.spec?.leaseTransitions ?? 0)',
    shownBy: { test: 'test/standalone/elections/election.test.ts' },
  },
  'holder-ignores-session': {
    rule: 'It relies on the lock only while / its session is valid by its own clock',
    without: 'A process that is cut off relies on its lock after others have revoked its session.',
    file: 'src/primitives/lock/holder-entry.ts',
    find: 'this.#grant.attempt.session.valid &&',
    replace: '',
    shownBy: { scenario: 'locks', seeds: [1, 40], breaks: ['overlap'] },
  },
  'release-in-doubt-is-taken-back': {
    rule: 'It relies on the lock only while / it has not sent a release of a',
    without:
      'The response to a release is lost. The process passes the lock to its next caller, and then the release takes effect.',
    file: 'src/primitives/lock/release.ts',
    find: 'attempt.leave();',
    replace: '',
    also: [
      {
        find: `
          (lease) => {
            if (!stop && !session.valid && !session.isDeleted)
        `,
        replace: `
          (lease, { inDoubt }) => {
            if (inDoubt || !session.valid)
        `,
      },
      {
        find: 'if (end === undefined) return false;',
        replace: `
          if (end === undefined) return false;
          attempt.leave();
        `,
      },
      {
        file: 'src/primitives/lock/holder-entry.ts',
        find: `
          this.#end();
          const { attempt } = this.#grant;
          attempt.leave();
          const send = (): Promise<boolean> => release(this.#target, attempt, { rejoin });
          const start = (): Promise<boolean> => this.#target.releases?.add(attempt.id, send) ?? send();
          const { leaves, postponedReleases } = this.#target.context;
          if (this.#postponeRelease) {
            return postponedReleases.track(attempt.lease, this.#postponeRelease().then(start));
          }
          return leaves.tryLeave(this.#target, attempt)?.then(start) ?? start();
        `,
        replace: `
          const confirmed = await release(this.#target, this.#grant.attempt);
          if (confirmed || !this.#grant.attempt.session.valid) this.#end();
          return confirmed || this.#hasEnded();
        `,
      },
      {
        file: 'src/primitives/lock/cohort.ts',
        find: `try {
      return await this.#track(entry.release(rejoin));
    } finally {
      this.#entries.delete(entry);
      this.#staleEntries.schedule(entry.attempt);
    }`,
        replace: `
          let confirmed = await this.#track(entry.release());
          const next = confirmed || !entry.valid ? undefined : this.#waiters.shift();
          next?.resolve(entry.createHold(this, next, 'local'));
          if (next) return false;
          while (!confirmed) confirmed = await entry.release();
          this.#entries.delete(entry);
          return confirmed;
        `,
      },
    ],
    shownBy: { scenario: 'doubt', seeds: [1, 60] },
  },
  'patch-out-whoever-holds': {
    rule: 'A patch that removes a holder names an attempt whose release was sent',
    without: 'A client that cancels a wait removes the holder.',
    file: 'src/primitives/lock/release.ts',
    find: 'const outcome = await removeEntries(target, attempt, record.uid, { labels, annotations }, limits);',
    replace: `
      const [holder] = record.holders;
      if (holder) await removeEntries(target, { ...attempt, id: holder.id }, record.uid);
      const outcome = await removeEntries(target, attempt, record.uid);
    `,
    shownBy: { scenario: 'doubt', seeds: [1, 60] },
  },
  'watch-without-bookmarks-untried': {
    rule: 'The client opens a watch in the first way that the server accepts',
    without: 'If etcd reports no progress, no watch ever begins, and the client polls all locks.',
    file: 'src/kube/lease/watch-modes.ts',
    find: "{ query: { resourceVersion: '0' }, sendsInitialState: false, hasBookmarks: false },",
    replace: '',
    shownBy: { test: 'test/standalone/watches/watch-dialects.test.ts' },
  },
  'reads-do-not-stand-in': {
    rule: 'the client reads the Lease every 2 to 15 s until the watch has caught up',
    without: 'Behind a proxy that holds back watches, a waiter learns of its grant after minutes.',
    file: 'src/kube/lease/fallback-poller.ts',
    find: 'const MAX_WATCH_LAG_MS = 2_000;',
    replace: 'const MAX_WATCH_LAG_MS = 1e12;',
    shownBy: { test: 'test/standalone/watches/watch-dialects.test.ts' },
  },
};
