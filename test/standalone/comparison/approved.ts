import type { Approval } from './approval.ts';

const ENDED_WORK = {
  file: 'standalone/across-primitives/aborted-requests.test.ts',
  title: 'a lock whose work has ended does not expire during its crash delay',
};

/** How the checkout differs from the last release without breaking a program. Empty the list after each release. */
export const APPROVED: readonly Approval[] = [
  {
    kind: 'correction',
    change:
      'The wait of @Locked ends when an enclosing hold is lost, instead of taking a lock that it cannot use.',
    programs: /^(@Locked as a cleanup|@LeaderOnly with @Locked .*(in an outage|paused))/,
    facts: /( emits (acquired|released|wait-failed)| sends GET leader|call resolves, longest)/,
    test: {
      file: 'standalone/adapters/nestjs-nesting.isolated.test.ts',
      title: 'end the wait for a lock if the term is lost %s',
    },
  },
  {
    kind: 'correction',
    change:
      'close() does not blame work that has stopped, while its release waits for the API server.',
    programs: /with close|closed meanwhile/,
    facts: / emits close-waits falls$/,
    test: {
      file: 'standalone/across-primitives/aborted-requests.test.ts',
      title: 'close() in an outage does not blame the stopped work of %s',
    },
  },
  {
    kind: 'correction',
    change: 'A lock whose work has ended is neither expired nor lost during its crash delay.',
    programs: /^generated callers .* of (lock|write|semaphore|lockAll)\.run.*with close/,
    facts: / emits ((expired|lost)(, \w+ at \(ms\))? falls|released rises)$/,
    test: ENDED_WORK,
  },
  {
    kind: 'correction',
    change:
      'A lock that its server still has after a pause in the crash delay is released, and so is its session.',
    programs: /^generated callers 65 of (lock|write)\.run on a lock server/,
    facts: /(^a emits (released|session-ended).*| sends (GET|DELETE) a-ID) rises$/,
    test: ENDED_WORK,
  },
  {
    kind: 'correction',
    change:
      'After a pause beyond atMost and the TTL, the release does not wait for a crash delay that protects nothing.',
    programs: /^generated callers .* of (lock|write|semaphore|lockAll)\.run.*with atMost/,
    facts:
      / emits (session-(lost|ended)|lost|released)(, \w+ at \(ms\))? (rises|falls)$| sends (.* falls|PUT a-ID rises)$/,
    test: {
      file: 'standalone/across-primitives/aborted-requests.test.ts',
      title:
        'after a pause that outlasts atMost and the TTL, run() reports the lost session and rejects at once',
    },
  },
];
