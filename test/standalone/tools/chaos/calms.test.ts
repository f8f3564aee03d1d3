import { expect, test } from 'vitest';
import { calmPeriodsOf, recoveryLimit, type Evidence } from '../../../cluster/chaos/evidence.ts';
import type { Fault } from '../../../cluster/chaos/history.ts';

const ttl = 2_000;
const limit = recoveryLimit(ttl);
const storms = [
  { at: 1_000, until: 5_000, single: false },
  { at: 20_000, until: 25_000, single: true },
];

function calms(...stalls: [at: number, until: number, target?: string][]): number[][] {
  const faults = stalls.map(([at, until, target = 'machine']): Fault => ({
    kind: 'machine-stall',
    target,
    at,
    until,
  }));
  const evidence: Evidence = { processes: [], ttl, storms, faults };
  return calmPeriodsOf(evidence).map(({ from, dueAt, until }) => [from, dueAt, until]);
}

test('a fault-free period lasts from one burst of faults to the next, and has a recovery deadline', () => {
  expect(calms()).toEqual([
    [5_000, 5_000 + limit, 20_000],
    [25_000, 25_000 + limit, Infinity],
  ]);
});

test('machine stalls extend the recovery deadline, and overlapping stalls count once', () => {
  const [first] = calms([6_000, 6_300], [6_100, 6_400], [30_000, 30_400]);
  expect(first).toEqual([5_000, 5_000 + limit + 400, 20_000]);
});

test('a stall that is long enough to expire a session starts a new fault-free period, even if only one worker stalled', () => {
  const times = calms([8_000, 9_000, 'w1'], [24_000, 26_000]).map(([from, , until]) => [
    from,
    until,
  ]);
  expect(times).toEqual([
    [5_000, 8_000],
    [9_000, 20_000],
    [26_000, Infinity],
  ]);
});
