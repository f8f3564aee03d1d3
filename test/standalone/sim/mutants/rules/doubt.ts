import type { Rules } from '../mutant.ts';

export const doubt: Rules = {
  'unknown-release-is-done': {
    section: 'docs/protocol/outages.md#doubt',
    without:
      'A release never arrives, but the client assumes that it succeeded. The entry stays, and its session is alive.',
    file: 'src/primitives/lock/release.ts',
    find: 'write: () => writeRelease(target, attempt, record, backoff, rejoin)',
    replace: `
      write: async () => {
        const outcome = await writeRelease(target, attempt, record, backoff, rejoin);
        return outcome.kind === 'unknown' ? { kind: 'done' } : outcome;
      }
    `,
    shownBy: { scenario: 'doubt', seeds: [22, 82] },
  },
  'doubt-ignored': {
    section: 'docs/protocol/outages.md#doubt',
    without:
      'A CREATE that arrives after the end of its attempt holds the lock as long as the process lives.',
    file: 'src/session/session.ts',
    find: 'if (this.doubtful)',
    replace: 'if (this.doubtful && !this.session.valid)',
    shownBy: { program: 'try' },
  },
  'void-not-told': {
    section: 'docs/protocol/outages.md#doubt',
    without: 'Other processes never learn that the attempt was abandoned.',
    file: 'src/session/session.ts',
    find: 'this.#abandoned.size > 0',
    replace: 'false',
    shownBy: { scenario: 'doubt', seeds: [1, 60] },
  },
  'create-sent-again': {
    section: 'docs/protocol/outages.md#doubt',
    without: 'The second CREATE gets a definite response, but the first one may still arrive.',
    file: 'src/primitives/lock/writes.ts',
    find: 'api.create(lease, options)',
    replace: `
      api.create(lease, options).then((first) => (first.kind === 'unknown' ? api.create(lease, options) : first))
    `,
    shownBy: { program: 'try' },
  },
  'renewal-tried-again-at-once': {
    section: 'docs/protocol/outages.md#doubt',
    without: 'If etcd cannot write, each process sends its renewal hundreds of times a second.',
    file: 'src/session/keep-alive.ts',
    find: 'if (isConflict(outcome)) return true;',
    replace: 'return true;',
    shownBy: { scenario: 'mixed', seeds: [1, 40], breaks: ['requests'] },
  },
  'current-while-held-only': {
    section: 'docs/protocol/sessions.md#challenge',
    without:
      'A process that has not noticed its grant yet abandons the attempt when it is challenged, and then relies on the grant.',
    file: 'src/session/session.ts',
    find: 'if (this.#isFinished(challenged))',
    replace: `
      const isHeld = this.#attempts.get(challenged)?.onChallenge !== undefined;
      if (!isHeld && challenged.startsWith(this.suffix))
    `,
    shownBy: { scenario: 'doubt', seeds: [54, 253] },
  },
  'challenge-voids-current': {
    section: 'docs/protocol/sessions.md#challenge',
    without: 'A challenged holder keeps working, but other processes treat its entry as dead.',
    file: 'src/session/session.ts',
    find: 'this.#isFinished(challenged)',
    replace: 'challenged.startsWith(this.suffix)',
    shownBy: { scenario: 'locks', seeds: [1, 40] },
  },
};
