import { describe, expect, it } from 'vitest';
import type { Lease } from '../../../src/protocol/lease.ts';
import { parseSchedule, type Plan, type RunEntry } from '../../../src/protocol/schedule.ts';
import {
  newSchedule,
  withEnd,
  withPausing,
  withRun,
} from '../../../src/protocol/schedule-writes.ts';
import type { ScheduleView } from '../../../src/inspect/views.ts';
import {
  PLAN as FREQUENT,
  described,
  lastRun,
  listed,
  snapshotOf,
  session as sessionLease,
} from '../support/leases.ts';

const TICK = Date.parse('2026-11-21T02:00:00Z');
const NAME = { lease: 'nightly', original: 'nightly' };

const PLAN: Plan = {
  ...FREQUENT,
  every: undefined,
  cron: '0 3 * * *',
  timeZone: 'Europe/Berlin',
  atMost: 600_000,
  atLeast: 30_000,
};
const FAILED = lastRun(TICK, {
  began: TICK + 20,
  ended: TICK + 41_020,
  session: 'billing-1f9a3c21',
  outcome: 'failed',
  message: 'no\u001b[31m paper',
});
const RUN: RunEntry = {
  ...FAILED,
  id: '1f9a3c21-1',
  sessionUid: 'uid-billing-1f9a3c21',
  ttl: 15,
  atMost: 600_000,
  fence: 65_536n,
};

function stored(lease: Lease): Lease {
  return { ...lease, metadata: { ...lease.metadata, uid: 'uid-n', resourceVersion: '7' } };
}

const made = stored(newSchedule(NAME, 'ns', PLAN, TICK));
const running = stored(withRun(parseSchedule(made), PLAN, RUN, TICK));
const failed = stored(withEnd(parseSchedule(running), FAILED, TICK));
const session = (renewed: number, holderIdentity = 'billing'): Lease =>
  sessionLease(RUN.session, renewed, {}, { holderIdentity });

function shown(...leases: Lease[]) {
  const snapshot = snapshotOf(...leases);
  const [view] = snapshot.views(snapshot.facts) as Iterable<ScheduleView>;
  if (!view) throw new Error('there is no schedule');
  return { view, table: listed(snapshot, 'schedule', true), lines: described(snapshot) };
}

describe('the view of a schedule', () => {
  it('shows the next tick of a job that has never run', () => {
    const { view, table, lines } = shown(made);
    expect(view).toMatchObject({
      state: 'idle',
      last: null,
      run: null,
      next: '2026-11-22T02:00:00.000Z',
      nextSeconds: 16.5 * 3_600 - 13,
    });
    expect(table).toEqual([
      'SCHEDULE  STATE  LAST  OUTCOME  BY  NEXT  WHEN                     TOOK  LEASE',
      'nightly   idle   -     -        -   16h   0 3 * * * Europe/Berlin  -     nightly',
    ]);
    expect(lines).toEqual([
      'Schedule    nightly',
      'Namespace   ns',
      'State       idle',
      'When        0 3 * * * Europe/Berlin',
      'Limits      a run may take at most 10m; runs start at least 30s apart',
      'Missed runs skipped',
      'Next        in 16h, at 2026-11-22 02:00:00Z',
      '',
      'Last run    none yet',
      '',
      'Events      none',
    ]);
  });

  it('shows the outcome of the last run, with control characters escaped', () => {
    const { view, table, lines } = shown(failed);
    expect(view.last).toEqual({
      tick: '2026-11-21T02:00:00.000Z',
      repeated: false,
      began: '2026-11-21T02:00:00.020Z',
      beganAgoSeconds: 27_012,
      ended: '2026-11-21T02:00:41.020Z',
      tookSeconds: 41,
      process: 'billing-x2kq4',
      session: 'billing-1f9a3c21',
      outcome: 'failed',
      message: 'no\u001b[31m paper',
      tryNumber: 1,
      triggered: false,
    });
    expect(table[1]).toMatch(/^nightly +idle +7h30m ago +failed +billing-x2kq4 +16h /);
    expect(lines).toContain(String.raw`Last run    failed: no\u{1b}[31m paper`);
    expect(lines).toContain('  Ended     at 2026-11-21 02:00:41Z, after 41s');
  });

  it('shows the current run and its session', () => {
    const { view, table, lines } = shown(running, session(3));
    expect(view).toMatchObject({ state: 'running', run: { sessionState: 'live', fence: '65536' } });
    expect(table[1]).toMatch(/^nightly +running +- +- +billing-x2kq4 /);
    expect(lines).toContain('  Session   billing-1f9a3c21, live');
  });

  it.each([
    ['overdue', [session(40)]],
    ['missing', []],
    ['blank', [session(1, '')]],
  ] as const)("shows the state of the current run's session: %s", (state, sessions) => {
    expect(shown(running, ...sessions).view).toMatchObject({ state });
  });

  it('shows a run without a recorded end as lost after the next run has started', () => {
    const next = { ...RUN, id: '1f9a3c21-2', tick: TICK + 86_400_000 };
    const { lines } = shown(stored(withRun(parseSchedule(running), PLAN, next, TICK)), session(1));
    expect(lines).toContain('Last run    lost: its process died or stopped responding');
    expect(lines).toContain('  Ended     not recorded by the process that ran the job');
  });

  it('shows the outcomes of up to four earlier runs in addition to the last run', () => {
    let lease = made;
    for (let count = 1; count <= 7; count += 1) {
      const its = { tick: TICK + count * 60_000, tryNumber: count, request: 'x' };
      const begun = stored(withRun(parseSchedule(lease), PLAN, { ...RUN, ...its }, TICK));
      lease = stored(withEnd(parseSchedule(begun), { ...FAILED, ...its }, TICK));
    }
    const { view, lines } = shown(lease);
    expect(view.lastRuns.map(({ tryNumber }) => tryNumber)).toEqual([7, 6, 5, 4, 3]);
    expect(view.lastRuns[0]).toEqual(view.last);
    expect(lines).toContain('  Tick      2026-11-21 02:07:00Z (triggered by hand, try 7)');
    const earlier = lines.slice(lines.indexOf('Earlier runs') + 1).slice(0, 5);
    expect(earlier).toEqual([
      ...[6, 5, 4, 3].map((count) => {
        const how = `failed after 41s in billing-x2kq4 (triggered by hand, try ${count})`;
        return String.raw`  2026-11-21 02:0${count}:00Z  ${how}: no\u{1b}[31m paper`;
      }),
      '',
    ]);
  });

  it('shows since when a job is paused, and how to resume it', () => {
    const who = { by: 'mia', reason: 'migration\u001b 42' };
    const pausing = { since: TICK, until: undefined, ...who };
    const { view, table, lines } = shown(stored(withPausing(parseSchedule(failed), pausing)));
    expect(view).toMatchObject({
      state: 'idle',
      paused: true,
      pausedSince: '2026-11-21T02:00:00.000Z',
      pausedBy: 'mia',
      pausedReason: who.reason,
    });
    expect(table[1]).toMatch(/^nightly +paused +7h30m ago +failed +billing-x2kq4 +- /);
    expect(lines).toContain(
      String.raw`Paused      since 2026-11-21 02:00:00Z, by mia: migration\u{1b} 42`,
    );
    expect(lines).toContain('  leasehold resume nightly -n ns');
    const over = { ...pausing, until: TICK + 1 };
    expect(shown(stored(withPausing(parseSchedule(failed), over))).view.paused).toBe(false);
  });

  it('gives advice if the schedule cannot be parsed', () => {
    const annotations = { ...made.metadata.annotations, 'schedule.leasehold.dev/run': '{}' };
    const { view, lines } = shown({ ...made, metadata: { ...made.metadata, annotations } });
    expect(view).toMatchObject({ state: 'unreadable', next: null });
    expect(view.unreadable).toMatch(/annotation schedule.leasehold.dev\/run/);
    expect(lines).toContain('What to do');
  });

  it('shows the interval, even if the interval is too large to compute the next tick', () => {
    const every = (interval: number) => {
      const plan = { ...PLAN, every: interval, cron: undefined, timeZone: undefined };
      return shown(stored(newSchedule(NAME, 'ns', plan, TICK)));
    };
    const { view, lines } = every(600_000);
    expect(view).toMatchObject({ everySeconds: 600, cron: null, timeZone: null });
    expect(lines).toContain('When        every 10m');
    expect(every(9e15).view).toMatchObject({ state: 'idle', next: null, nextSeconds: null });
  });
});
