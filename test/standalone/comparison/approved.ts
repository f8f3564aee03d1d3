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
  {
    kind: 'correction',
    change: 'A pause of the process does not delay the report of the next outage.',
    programs: /^generated callers 37 of write\.run in Leases$/,
    facts: / emits api-trouble, first at \(ms\) falls$/,
    test: {
      file: 'standalone/unit/circuit-breaker.test.ts',
      title: 'does not count a pause of the process as latency of the server',
    },
  },
  {
    kind: 'correction',
    change:
      "The timeout of a candidate's read grows in an outage, so that read is more often pending at its end.",
    programs: /^@LeaderOnly with @Locked ignores its signal, in an outage, /,
    facts: /^self sends GET leader rises$/,
    test: {
      file: 'standalone/virtual/slow-control-plane.test.ts',
      title: 'no read of a candidate times out if the API server is slow after an outage',
    },
  },
  {
    kind: 'correction',
    change:
      'A standby stops its proof of death when the run ends, so it creates no session if another one has taken over.',
    programs: /^generated callers 22 of job\.run$/,
    facts: /^rival-a emits session-started, (first|last) at \(ms\) rises$/,
    test: {
      file: 'standalone/virtual/job-proof-of-death.test.ts',
      title: 'continues as soon as that run is recorded as lost, and leaves no timer behind',
    },
  },
];
