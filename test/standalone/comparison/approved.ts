import type { Approval } from './approval.ts';

/** How the checkout differs from the last release without breaking a program. Empty the list after each release. */
export const APPROVED: readonly Approval[] = [
  {
    kind: 'correction',
    change: 'A surviving replica checks the process of a run, and reports the run if it is lost.',
    programs: /job|Scheduled/,
    facts:
      / (emits (run-failed \(lost\)|session-silent)|sends GET (rival|holder-N|self)-ID) rises$/,
    test: {
      file: 'standalone/schedules/losses.test.ts',
      title: 'makes its job count as failing long before atMost',
    },
  },
  {
    kind: 'correction',
    change:
      'The last member of a shard set stops its work before it leaves the group, and watches for no successor.',
    programs: /shards/,
    facts:
      /(sends (WATCH x\.shard-N falls|(GET|DELETE) x\.members)|emits (group-changed|member-left))/,
    test: {
      file: 'standalone/shards/count-change.test.ts',
      title: 'a new count waits for a slow member that had left before it joined',
    },
  },
  {
    kind: 'correction',
    change:
      'A member that stops before it leaves releases its shards instead of handing them over, and is a member for longer.',
    programs: /^(generated callers \d+ of shards\.run|shards in a rollout of \{"count")/,
    facts:
      / (sends \w+ (\w+\.(members|shard-N)|[\w-]+-ID)|emits (waiting|granted|membership-lost|api-trouble)) (rises|falls)$/,
    test: {
      file: 'standalone/shards/count-change.test.ts',
      title: 'a new count waits for a slow member that had left before it joined',
    },
  },
];
