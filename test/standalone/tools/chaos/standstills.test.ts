import { describe, expect, test } from 'vitest';
import { figuresOf } from '../../../cluster/chaos/figures.ts';
import type { Company, Line } from '../../../cluster/chaos/history.ts';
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

describe('a standstill', () => {
  test('lasts from the release to the next grant, if somebody waits', () => {
    const first = history('w0.1', hold(1, 1, 100, 5_000, 200));
    const next = history('w1.1', [wait(1, 150)], hold(1, 2, 260, 5_000, 300).slice(1));
    expect(read([first, next]).checker.standstills.found).toEqual([
      { lock: 'a', at: 99, until: 100 },
      { lock: 'a', at: 200, until: 260 },
    ]);
  });

  test('begins when the lock is wanted', () => {
    const first = history('w0.1', hold(1, 1, 100, 5_000, 200));
    const next = history('w1.1', [wait(1, 1_000)], hold(1, 2, 1_050, 5_000, 1_060).slice(1));
    expect(read([first, next]).checker.standstills.found.at(-1)).toEqual({
      lock: 'a',
      at: 1_000,
      until: 1_050,
    });
  });

  test('does not count the time in which a dead holder may still rely on the lock', () => {
    const dead = killed(history('w0.1', hold(1, 1, 100, 2_000)), 300, 'alone');
    const next = history('w1.1', [wait(1, 150)], hold(1, 2, 2_400, 5_000, 2_500).slice(1));
    expect(read([dead, next]).checker.standstills.found.at(-1)).toEqual({
      lock: 'a',
      at: 2_000,
      until: 2_400,
    });
  });
});

describe('recovery', () => {
  const storms = [
    { at: 0, until: 10_000, single: true },
    { at: 60_000, until: 70_000, single: false },
  ];
  const dead = killed(history('w0.1', hold(1, 10, 9_000, 10_600)), 9_100, 'alone');
  const waiter = (at: number, beside?: Company): Recorded =>
    history(
      'w1.1',
      [{ ...wait(1, 9_050), beside } as Line],
      hold(1, 11, at, at + 2_000, at + 1, beside).slice(1),
    );

  test('each lock must be granted again within two ttls and three seconds of each storm', () => {
    expect(rules([dead, waiter(16_900)], { storms })).toEqual([]);
    expect(rules([dead, waiter(17_100)], { storms })).toEqual(['recovery']);
    expect(read([dead, waiter(16_900)], { storms }).checker.standstills.slowest).toBe(6_900);
  });

  test('the time in which the machine stood still is given back', () => {
    const stalls = [12_000, 13_000].map((at) => ({
      kind: 'machine-stall',
      target: 'machine',
      at,
      until: at + 400,
    }));
    expect(rules([dead, waiter(17_700)], { storms, faults: stalls })).toEqual([]);
    expect(rules([dead, waiter(17_900)], { storms, faults: stalls })).toEqual(['recovery']);
  });

  test('a lock that nobody wants need not be granted', () => {
    const late = history('w1.1', hold(1, 11, 30_000, 32_000, 30_001));
    expect(rules([dead, late], { storms })).toEqual([]);
  });

  test('permits, too, must be granted where nobody holds any', () => {
    const all = { mode: 'permit', weight: 4, limit: 4 } as const;
    const holder = (release: number): Recorded =>
      history('w2.1', hold(1, 10, 9_000, release + 400, release, { ...all, weight: 1 }));
    expect(rules([holder(9_100), waiter(17_100, all)], { storms })).toEqual(['recovery']);
    expect(rules([holder(16_500), waiter(17_100, all)], { storms })).toEqual([]);
  });
});

test('a single fault costs the longest standstill after it, and the locks that others lose', () => {
  const lost = { type: 'lost', server: 'chaos', reason: 'it was forgotten' } as const;
  const first = history('w0.1', hold(1, 1, 1_000, 9_000, 1_200));
  const told: Line = { type: 'event', at: 8_100, event: lost };
  const next = history('w1.1', [wait(1, 1_100)], hold(1, 2, 8_000, 9_000).slice(1), [told]);
  const fault = { kind: 'host-kill', target: 's1', at: 1_150, until: 1_160 };
  const evidence = { faults: [fault], storms: [{ at: 1_140, until: 1_170, single: true }] };
  const { checker } = read([first, next], evidence);
  expect(figuresOf(checker).costs).toEqual([
    { kind: 'host-kill', times: 1, median: 6_800, worst: 6_800, lost: 1 },
  ]);
});
