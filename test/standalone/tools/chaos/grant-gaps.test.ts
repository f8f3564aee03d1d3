import { describe, expect, test } from 'vitest';
import { figuresOf } from '../../../cluster/chaos/figures.ts';
import type { Sharing, Line } from '../../../cluster/chaos/history.ts';
import {
  history,
  hold,
  killed,
  read,
  rules,
  type Recorded,
} from '../../../cluster/chaos/recorded.ts';

const wait = (call: number, at: number): Line => ({
  type: 'wait',
  at,
  call,
  lock: 'a',
  how: 'patient',
});

describe('the measured gap between two holders', () => {
  test("lasts from the lock's release to the next grant if a caller is already waiting", () => {
    const first = history('w0.1', hold(1, 1, 100, 5_000, 200));
    const next = history('w1.1', [wait(1, 150)], hold(1, 2, 260, 5_000, 300).slice(1));
    expect(read([first, next]).checker.gaps.found).toEqual([
      { lock: 'a', at: 99, until: 100 },
      { lock: 'a', at: 200, until: 260 },
    ]);
  });

  test('starts at the next lock request if nobody was waiting', () => {
    const first = history('w0.1', hold(1, 1, 100, 5_000, 200));
    const next = history('w1.1', [wait(1, 1_000)], hold(1, 2, 1_050, 5_000, 1_060).slice(1));
    expect(read([first, next]).checker.gaps.found.at(-1)).toEqual({
      lock: 'a',
      at: 1_000,
      until: 1_050,
    });
  });

  test("excludes the time in which a dead holder's lock has not expired yet", () => {
    const dead = killed(history('w0.1', hold(1, 1, 100, 2_000)), 300, 'alone');
    const next = history('w1.1', [wait(1, 150)], hold(1, 2, 2_400, 5_000, 2_500).slice(1));
    expect(read([dead, next]).checker.gaps.found.at(-1)).toEqual({
      lock: 'a',
      at: 2_000,
      until: 2_400,
    });
  });
});

describe('the recovery check', () => {
  const storms = [
    { at: 0, until: 10_000, single: true },
    { at: 60_000, until: 70_000, single: false },
  ];
  const dead = killed(history('w0.1', hold(1, 10, 9_000, 10_600)), 9_100, 'alone');
  const waiter = (at: number, beside?: Sharing): Recorded =>
    history(
      'w1.1',
      [{ ...wait(1, 9_050), beside } as Line],
      hold(1, 11, at, at + 2_000, at + 1, beside).slice(1),
    );

  test('requires each lock to be granted within two TTLs plus three seconds after the faults stop', () => {
    expect(rules([dead, waiter(16_900)], { storms })).toEqual([]);
    expect(rules([dead, waiter(17_100)], { storms })).toEqual(['recovery']);
    expect(read([dead, waiter(16_900)], { storms }).checker.gaps.slowest).toBe(6_900);
  });

  test('extends the deadline by the time for which the machine stalled', () => {
    const stalls = [12_000, 13_000].map((at) => ({
      kind: 'machine-stall',
      target: 'machine',
      at,
      until: at + 400,
    }));
    expect(rules([dead, waiter(17_700)], { storms, faults: stalls })).toEqual([]);
    expect(rules([dead, waiter(17_900)], { storms, faults: stalls })).toEqual(['recovery']);
  });

  test('ignores a lock that has no waiter', () => {
    const late = history('w1.1', hold(1, 11, 30_000, 32_000, 30_001));
    expect(rules([dead, late], { storms })).toEqual([]);
  });

  test('requires a semaphore to grant permits to a waiter after all permits were released', () => {
    const all = { mode: 'permit', weight: 4, limit: 4 } as const;
    const holder = (release: number): Recorded =>
      history('w2.1', hold(1, 10, 9_000, release + 400, release, { ...all, weight: 1 }));
    expect(rules([holder(9_100), waiter(17_100, all)], { storms })).toEqual(['recovery']);
    expect(rules([holder(16_500), waiter(17_100, all)], { storms })).toEqual([]);
  });
});

test('given an isolated fault, the report shows the longest time without a holder and the number of lost locks', () => {
  const lost = { type: 'lost', server: 'chaos', reason: 'it was forgotten' } as const;
  const first = history('w0.1', hold(1, 1, 1_000, 9_000, 1_200));
  const lostEvent: Line = { type: 'event', at: 8_100, event: lost };
  const next = history('w1.1', [wait(1, 1_100)], hold(1, 2, 8_000, 9_000).slice(1), [lostEvent]);
  const fault = { kind: 'host-kill', target: 's1', at: 1_150, until: 1_160 };
  const evidence = { faults: [fault], storms: [{ at: 1_140, until: 1_170, single: true }] };
  const { checker } = read([first, next], evidence);
  expect(figuresOf(checker).costs).toEqual([
    { kind: 'host-kill', times: 1, median: 6_800, worst: 6_800, lost: 1 },
  ]);
});
