import type { Release } from '../../../harness/util/releases.ts';
import type { Approval } from './approval.ts';

/** The newest release. Empty the list below when you change this. */
export const APPROVED_SINCE: Release = 'ac67dd7e1b8c';

/** Each way in which the checkout behaves differently from that release. */
export const APPROVED: readonly Approval[] = [
  {
    kind: 'addition',
    change: 'A callback of election.run that returns while leading emits an event.',
    programs: /./,
    facts: / emits leader-returned(-early)? rises$/,
  },
];
