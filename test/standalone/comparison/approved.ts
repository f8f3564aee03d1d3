import { ALL_BUT_VIOLATIONS } from '../../release/breaks.ts';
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
      / (sends \w+ (\w+\.(members|shard-N)|[\w-]+-ID)|emits (waiting|granted|membership-lost|api-trouble)(, first at \(ms\))?) (rises|falls)$/,
    test: {
      file: 'standalone/shards/count-change.test.ts',
      title: 'a new count waits for a slow member that had left before it joined',
    },
  },
  {
    kind: 'correction',
    change:
      'A surviving replica revokes the silent process of a run before the next tick, and so runs that tick.',
    programs: /^rare job after a (crash|lost node), TTL 300 s, long-lived$/,
    facts: /^waiter(.* rises|-N (sends WATCH x|emits session-silent, .*) falls)$/,
    test: {
      file: 'standalone/schedules/losses.test.ts',
      title: 'makes its job count as failing long before atMost',
    },
  },
  {
    kind: 'correction',
    change:
      'After a stall, a signal has aborted before the work continues, not only after the next timer.',
    programs:
      /^generated callers (29 of write\.run|(20|22|36|39|54|92) of (election\.run|shards\.run|redlock\.using|@Locked))\b/,
    facts: ALL_BUT_VIOLATIONS,
    test: {
      file: 'standalone/callbacks/blocked-event-loop.test.ts',
      title: 'after blocking steps, the signal of %s',
    },
  },
  {
    kind: 'correction',
    change: 'After a long hold, a waiter of another process goes before the next local caller.',
    programs:
      /^generated callers (69 of lock(All)?\.run|(0|10|13) of (redlock\.using|@Locked))\b.*in one process$/,
    facts: ALL_BUT_VIOLATIONS,
    test: {
      file: 'standalone/locks/local-turns.test.ts',
      title: 'reaches another process within 500 ms and one hold',
    },
  },
];
