import type { Approval } from './approval.ts';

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
];
