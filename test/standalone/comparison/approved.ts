import type { Release } from '../../../harness/util/releases.ts';
import type { Approval } from './approval.ts';

/** The newest release. Empty the list below when you change this. */
export const APPROVED_SINCE: Release = '7759c54efa6d';

/** Each way in which the checkout behaves differently from that release. */
export const APPROVED: readonly Approval[] = [
  {
    kind: 'correction',
    change:
      'More than ten holders publish a growing limit less often, to leave gaps for other writers.',
    programs: /^methods: extend by many holders$/,
    facts: / sends .* falls$/,
    test: {
      file: 'standalone/virtual/extending-holders.test.ts',
      title: 'requestRelease and resize succeed',
    },
  },
];
