import type { Rules } from '../mutant.ts';

export const fencing: Rules = {
  'fence-per-record': {
    section: 'docs/protocol/locks.md#fencing',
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
    section: 'docs/protocol/locks.md#fencing',
    without: 'A waiter gets a lower token than the processes that held the lock while it waited.',
    file: 'src/protocol/settle.ts',
    find: 'String(record.version + 1n)',
    replace: 'String(entry.seen ?? record.version + 1n)',
    shownBy: { scenario: 'locks', seeds: [1, 40] },
  },
  'fence-of-the-version-read': {
    section: 'docs/protocol/locks.md#fencing',
    without:
      "The creator's token is the version in which it first saw itself. The next holder, granted on that version, gets the same one.",
    file: 'src/protocol/settle.ts',
    find: 'String(record.version + 1n)',
    replace: 'String(record.version)',
    shownBy: { program: 'mutex' },
  },
  'turns-without-fence': {
    section: 'docs/protocol/locks.md#fencing',
    without: 'Two turns of one process have the same token.',
    file: 'src/primitives/lock/holder-entry.ts',
    find: 'this.#turns += 1;',
    replace: '',
    shownBy: { scenario: 'locks', seeds: [1, 40] },
  },
  'holder-ignores-session': {
    section: 'docs/protocol.md#why-there-are-never-two-holders',
    without: 'A process that is cut off relies on its lock after others have revoked its session.',
    file: 'src/primitives/lock/holder-entry.ts',
    find: 'this.#grant.attempt.session.valid &&',
    replace: '',
    shownBy: { scenario: 'locks', seeds: [1, 40], breaks: ['overlap'] },
  },
  'release-in-doubt-is-taken-back': {
    section: 'docs/protocol.md#why-there-are-never-two-holders',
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
    section: 'docs/protocol.md#why-there-are-never-two-holders',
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
};
