import type { Release } from '../../../harness/util/releases.ts';
import type { Approval } from './approval.ts';

/** The newest release. Empty the list below when you change this. */
export const APPROVED_SINCE: Release = 'f0de2015424f';

/** Each way in which the checkout behaves differently from that release. */
export const APPROVED: readonly Approval[] = [
  {
    kind: 'addition',
    change: "A change of the API server's state emits an event.",
    programs: /./,
    facts: / emits api-health rises$/,
  },
  {
    kind: 'correction',
    change: 'After an outage, a client no longer creates a session that has already expired.',
    programs: /outage|^generated callers /,
    facts: / (sends (POST|DELETE) \S+-ID|emits session-(started|ended)) falls$/,
    test: {
      file: 'standalone/virtual/new-session.test.ts',
      title: 'is valid after an outage that was longer than its TTL',
    },
  },
  {
    kind: 'tie',
    change: "A release or downgrade precedes a rival's join, and so has no conflict to retry.",
    programs: /^generated callers (52 of write\.run in Leases|(29|50) of @Locked)$/,
    facts: /^a sends (GET|PUT) (invoices|x) falls$/,
  },
];
