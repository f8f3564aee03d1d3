import { describe, expect, test } from 'vitest';
import type { Sharing } from '../../../cluster/chaos/history.ts';
import { history, hold, killed, rules, type Recorded } from '../../../cluster/chaos/recorded.ts';

describe('the mutual exclusion check', () => {
  test('accepts holders that follow each other without an overlap', () => {
    const first = history('w0.1', hold(1, 10, 1_000, 3_000, 1_100));
    const second = history('w1.1', hold(1, 11, 1_101, 3_000, 1_200));
    expect(rules([first, second])).toEqual([]);
  });

  test('reports two processes that hold a lock at the same time', () => {
    const first = history('w0.1', hold(1, 10, 1_000, 3_000, 1_100));
    const second = history('w1.1', hold(1, 11, 1_099, 3_000, 1_200));
    expect(rules([first, second])).toEqual(['exclusion']);
  });

  test('reports every process that overlaps a single long-running holder', () => {
    const long = history('w0.1', hold(1, 10, 1_000, 3_000));
    const others = history(
      'w1.1',
      hold(1, 11, 1_100, 3_000, 1_200),
      hold(2, 12, 1_300, 3_000, 1_400),
    );
    expect(rules([long, others])).toEqual(['exclusion', 'exclusion']);
  });

  test.each<[string, Sharing | undefined]>([
    ['exclusion', undefined],
    ['exclusion', { mode: 'shared' }],
    ['permits', { mode: 'permit', weight: 4, limit: 4 }],
  ])(
    'counts a killed process as a holder until its lock expires (rule %s, mode %o)',
    (rule, mode) => {
      const dead = killed(
        history('w0.1', hold(1, 10, 1_000, 2_600, undefined, mode)),
        ...([1_050, 'alone'] as const),
      );
      const next = (from: number): Recorded =>
        history('w1.1', hold(1, 11, from, 4_000, 2_700, rule === 'permits' ? mode : undefined));
      expect(rules([dead, next(2_599)])).toEqual([rule]);
      expect(rules([dead, next(2_601)])).toEqual([]);
    },
  );

  test('given a supervisor that saw the exit, stops counting a killed process as a holder immediately', () => {
    const dead = killed(history('w0.1', hold(1, 10, 1_000, 2_600)), 1_050, 'supervised');
    const early = history('w1.1', hold(1, 11, 1_049, 4_000, 2_700));
    const late = history('w1.1', hold(1, 11, 1_051, 4_000, 2_700));
    expect(rules([dead, early])).toEqual(['exclusion']);
    expect(rules([dead, late])).toEqual([]);
  });

  test('still counts a killed process as a holder after its worker has restarted', () => {
    const dead = killed(history('w0.1', hold(1, 10, 1_000, 2_600)), 1_050, 'alone');
    const next = history(
      'w0.2',
      [{ type: 'begin', at: 1_500, pid: 1, ttl: 2_000 }],
      hold(1, 11, 2_599, 4_000, 2_700),
    );
    expect(rules([dead, next])).toEqual(['exclusion']);
  });

  test("extends a holder's time after a renewal, and ignores a lock that had already expired when it was acquired", () => {
    const renewed = hold(1, 10, 1_000, 2_600, 4_500);
    renewed.splice(2, 0, { type: 'still', at: 2_000, call: 1, until: 4_000 });
    const stale = history('w1.1', hold(1, 11, 3_500, 3_400, 3_600));
    const young = history('w1.1', hold(1, 11, 3_500, 5_000, 3_600));
    expect(rules([history('w0.1', renewed), stale])).toEqual([]);
    expect(rules([history('w0.1', renewed), young])).toEqual(['exclusion']);
  });

  test('checks a lock that had expired when it was acquired, if a later renewal makes the lock valid', () => {
    const paused = hold(1, 10, 1_000, 900, 2_000);
    paused.splice(2, 0, { type: 'still', at: 1_100, call: 1, until: 3_000 });
    const other = history('w1.1', hold(1, 11, 1_500, 3_000, 1_600));
    const later = history('w1.1', hold(1, 9, 2_001, 3_000, 2_100));
    expect(rules([history('w0.1', paused), other])).toEqual(['exclusion']);
    expect(rules([history('w0.1', paused), later])).toEqual(['fence']);
    const earlier = history('w1.1', hold(1, 11, 800, 990, 900));
    expect(rules([history('w0.1', paused), earlier])).toEqual(['fence']);
    expect(rules([history('w0.1', hold(1, 10, 1_000, 900, 2_000)), earlier])).toEqual([]);
  });

  test('stops counting a process as a holder when the process reports the lock as lost', () => {
    const lost = hold(1, 10, 1_000, 3_000);
    lost.push({ type: 'lost', at: 1_400, call: 1, reason: 'revoked' });
    const next = history('w1.1', hold(1, 11, 1_401, 3_000, 1_500));
    expect(rules([history('w0.1', lost), next])).toEqual([]);
  });
});

test('the checker reports fencing tokens that do not strictly increase', () => {
  const first = history('w0.1', hold(1, 10, 1_000, 3_000, 1_100));
  const same = history('w1.1', hold(1, 10, 1_200, 3_000, 1_300));
  const lower = history('w1.1', hold(1, 9, 1_200, 3_000, 1_300));
  expect(rules([first, same])).toEqual(['fence']);
  expect(rules([first, lower])).toEqual(['fence']);
});
