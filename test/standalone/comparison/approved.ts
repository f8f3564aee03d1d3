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
  {
    kind: 'correction',
    change: 'A caller that asks its own process for a release goes before the work that yields.',
    programs: /^methods: requestRelease, then run/,
    facts:
      /(TIMEOUT|wait-failed|\(ms\)) falls$| (acquired|released|waiting|granted|callback|resolves) rises$/,
    test: {
      file: 'standalone/virtual/own-release-request.test.ts',
      title: 'a caller that asks for a release gets the lock before the work that yields',
    },
  },
  {
    kind: 'correction',
    // The order differs only by microtasks, so it shows only where requests take no time.
    change:
      "A crowd backs off. A join can overtake the holder's write of the same instant, which is retried.",
    programs: /^generated callers (52 of write\.run in Leases|(29|50) of @Locked)$/,
    facts: /^a sends (GET|PUT) (invoices|x) rises$/,
    test: {
      file: 'standalone/virtual/crowds.test.ts',
      title: 'gets through %s with few tries in etcd',
    },
  },
];
