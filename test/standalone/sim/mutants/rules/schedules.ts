import type { Rules } from '../mutant.ts';

export const schedules: Rules = {
  'tick-is-begun-again': {
    rule: 'The tick must be later than those of `run` and `last`',
    without: 'A process repeats a tick that has already run.',
    file: 'src/protocol/pending-run.ts',
    find: 'tick <= (lastTick(record) ?? -Infinity)',
    replace: 'tick < (lastTick(record) ?? -Infinity)',
    shownBy: { scenario: 'jobs', seeds: [1, 20], breaks: ['tick-twice'] },
  },
  'run-of-the-living-is-over': {
    rule: 'its session must be dead or have abandoned the attempt',
    without: 'A process treats an active run as lost, and starts the next one.',
    file: 'src/primitives/schedule/begin.ts',
    find: 'return isProvenDead(target, run, signal);',
    replace: `
      await isProvenDead(target, run, signal);
      return true;
    `,
    shownBy: { scenario: 'jobs', seeds: [1, 40], breaks: ['overlap'] },
  },
  'run-is-over-too-soon': {
    rule: 'the process has seen that run for over (`atMost` + 5 s) / 0.8',
    without: 'A process treats an active run as expired, and starts the next one.',
    file: 'src/primitives/schedule/begin.ts',
    find: '(run.atMost + GRACE_MS) / (1 - MARGIN)',
    replace: 'run.atMost / 2',
    shownBy: { scenario: 'jobs', seeds: [1, 80], breaks: ['overlap'] },
  },
  'run-begins-in-doubt': {
    rule: 'The work starts when the record is known to name the attempt',
    without:
      'The response is lost, and the work starts although the record may not contain the run.',
    file: 'src/primitives/schedule/begin.ts',
    find: "if (outcome.kind === 'done') {",
    replace: `
      if (outcome.kind === 'unknown') {
        entered = record;
      } else if (outcome.kind === 'done') {
    `,
    shownBy: { scenario: 'jobs', seeds: [1, 80], breaks: ['tick-twice', 'overlap', 'fence'] },
  },
  'doubtful-run-is-left': {
    rule: 'the process restores the record, so that another process can run the tick',
    without:
      'A process stops and does not run its tick. Its late request may still write the run, so nobody else runs the tick.',
    file: 'src/primitives/schedule/begin.ts',
    find: '(await rollBack(target, record, attempt, signal))',
    replace: 'true',
    shownBy: { test: 'test/standalone/schedules/scheduled-work.test.ts' },
  },
  'run-outlives-its-session': {
    rule: 'the run is valid as long as its session',
    without: 'Work continues although its session is lost.',
    file: 'src/primitives/schedule/live-run.ts',
    find: '!this.#begun.attempt.session.valid',
    replace: 'false',
    shownBy: { scenario: 'jobs', seeds: [1, 80], breaks: ['overlap'] },
  },
  'run-without-end': {
    rule: 'and until `sentAt` + `atMost`',
    without: 'Work continues after `atMost`, when others count the run as over.',
    file: 'src/primitives/schedule/live-run.ts',
    find: 'begun.sentAt + begun.run.atMost',
    replace: 'begun.sentAt + 10 * begun.run.atMost',
    shownBy: { scenario: 'jobs', seeds: [1, 80], breaks: ['overlap'] },
  },
  'run-counts-from-its-answer': {
    rule: '`sentAt` is the last moment at which the record certainly did not name the run',
    without: 'Work relies on its run for longer than others wait for it.',
    file: 'src/primitives/schedule/begin.ts',
    find: "if (!entered && read.kind === 'done') sentAt = readAt;",
    replace: 'sentAt = Math.max(readAt, deps.clock.now());',
    shownBy: { test: 'test/standalone/schedules/scheduled-work.test.ts' },
  },
  'end-of-another-run': {
    rule: 'If `run` still names the attempt',
    without: "A process that finishes late records the end of another process's run.",
    file: 'src/primitives/schedule/perform.ts',
    find: 'record.run?.id !== run.id',
    replace: '!record.run',
    shownBy: { scenario: 'jobs', seeds: [1, 80], breaks: ['tick-twice', 'overlap', 'fence'] },
  },
  'retried-without-being-asked': {
    rule: 'The latest tick may begin again if its run states `retries`',
    without: 'Newer programs repeat the work of a program that does not support retries.',
    file: 'src/protocol/pending-run.ts',
    find: 'tryNumber > Math.min(retries, plan.retries)',
    replace: 'tryNumber > Math.max(retries, plan.retries)',
    shownBy: { test: 'test/standalone/schedules/retries.test.ts' },
  },
  'retried-without-end': {
    rule: 'was tried at most that often',
    without: 'A job that always fails is repeated until the next tick.',
    file: 'src/protocol/pending-run.ts',
    find: 'tryNumber > Math.min(retries, plan.retries)',
    replace: 'Math.min(retries, plan.retries) === 0',
    shownBy: { scenario: 'jobs', seeds: [1, 40], breaks: ['tick-twice'] },
  },
  'done-is-retried': {
    rule: 'and is dead, `failed`, `stopped` or `lost`',
    without: 'Work that has succeeded is done again.',
    file: 'src/protocol/pending-run.ts',
    find: "(last?.outcome === 'done' || last?.outcome === 'timed-out')",
    replace: "last?.outcome === 'timed-out'",
    shownBy: { scenario: 'jobs', seeds: [1, 40], breaks: ['tick-twice'] },
  },
  'paused-job-runs': {
    rule: 'No tick begins while the annotation `schedule.leasehold.dev/paused` is there',
    without: 'A job runs although somebody has paused it.',
    file: 'src/primitives/schedule/begin.ts',
    find: 'isScheduledTick && isSkipped(record, pendingRun.tick)',
    replace: 'false',
    shownBy: { test: 'test/standalone/schedules/pause-and-trigger.test.ts' },
  },
  'new-schedule-is-caught-up': {
    rule: 'Processes with that schedule ignore its ticks up to `since`',
    without: 'A deployment that changes the hour of a nightly job runs the job again.',
    file: 'src/protocol/ticks.ts',
    find: 'tick !== undefined && tick > since',
    replace: 'tick !== undefined',
    shownBy: { test: 'test/standalone/schedules/rollouts.test.ts' },
  },
  'proof-of-death-skips-tick': {
    rule: "may begin later by that run's TTL",
    without: 'With a long TTL, a crash in a nightly job also skips the next night.',
    file: 'src/protocol/pending-run.ts',
    find: '(run?.ttl ?? 0) * 1_000',
    replace: '0',
    shownBy: { test: 'test/standalone/schedules/crashes.test.ts' },
  },
  'repeat-lowers-the-stored-tick': {
    rule: 'so stored ticks never decrease',
    without: 'After the repeat of an old tick, a process that starts runs the latest tick again.',
    file: 'src/protocol/pending-run.ts',
    find: 'Math.max(lastTick(record) ?? createdAt, repeat.tick)',
    replace: 'repeat.tick',
    shownBy: { test: 'test/standalone/schedules/repeats.test.ts' },
  },
  'missed-tick-is-caught-up': {
    rule: 'and `run()` never begins them',
    without: "A tick that was skipped under `catchUp: 'skip'` runs when the default is deployed.",
    file: 'src/protocol/pending-run.ts',
    find: 'tick <= (record.missed?.last ?? -Infinity)',
    replace: 'false',
    shownBy: { test: 'test/standalone/schedules/losses.test.ts' },
  },
  'request-is-kept': {
    rule: 'The write that begins the run removes the request',
    without: 'Somebody triggers a job once, and each process runs it again and again.',
    file: 'src/protocol/schedule-writes.ts',
    find: 'request.id === run.request',
    replace: 'false',
    shownBy: { scenario: 'jobs', seeds: [1, 40], breaks: ['tick-unasked'] },
  },
};
