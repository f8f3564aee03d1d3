import { describe, expect, test } from 'vitest';
import type { Sharing, Line } from '../../../cluster/chaos/history.ts';
import {
  fenceOf,
  history,
  hold,
  killed,
  rules,
  type Recorded,
} from '../../../cluster/chaos/recorded.ts';

const beside: Sharing = { mode: 'shared' };

type Times = [call: number, version: number, from: number, until: number, release?: number];

function reading(...[call, version, from, until, release]: Times): Line[] {
  return hold(call, version, from, until, release, beside);
}

/**
 * Returns the history lines of a `downgrade()` call, which turns a write lock into a read lock. If `fence` is
 * undefined, the call fails with `LOST`.
 */
function downgrade(calledAt: number, fence: string | undefined, readFrom: number): Line[] {
  return [
    { type: 'release', at: calledAt, call: 1 },
    { type: 'wait', at: calledAt, call: 2, lock: 'a', how: 'downgrade', beside },
    fence === undefined
      ? { type: 'unheld', at: readFrom, call: 2, outcome: 'LOST' }
      : { type: 'held', at: readFrom, call: 2, lock: 'a', until: 3_000, fence, beside },
    ...(fence === undefined ? [] : [{ type: 'release', at: readFrom + 100, call: 2 } as const]),
  ];
}

describe('the exclusion check for read-write locks', () => {
  const first = history('w0.1', reading(1, 10, 1_000, 3_000, 1_500));

  test('accepts readers that overlap each other', () => {
    const others = history(
      'w1.1',
      reading(1, 11, 1_100, 3_000, 1_200),
      reading(2, 11, 1_150, 3_000, 1_200),
    );
    expect(rules([first, others])).toEqual([]);
  });

  test('reports a reader that overlaps a writer, regardless of which started first', () => {
    const late = history('w1.1', hold(1, 11, 1_499, 3_000, 1_600));
    const early = history('w1.1', hold(1, 9, 900, 3_000, 1_001));
    const between = history('w1.1', hold(1, 11, 1_501, 3_000, 1_600));
    expect(rules([first, late])).toEqual(['exclusion']);
    expect(rules([early, first])).toEqual(['exclusion']);
    expect(rules([first, between])).toEqual([]);
  });

  test('reports a writer that overlaps readers, including a reader in the same process', () => {
    const other = history('w1.1', reading(1, 11, 1_100, 3_000, 1_200));
    const own = history(
      'w0.1',
      reading(1, 10, 1_000, 3_000, 1_500),
      hold(2, 12, 1_110, 3_000, 1_120),
    );
    expect(rules([own])).toEqual(['exclusion']);
    expect(rules([own, other])).toEqual(['exclusion']);
  });
});

describe('fencing tokens of readers and writers', () => {
  const writer = history('w0.1', hold(1, 10, 1_000, 3_000, 1_100));

  test("a writer's token must be higher than the tokens of all earlier readers", () => {
    const readers = history(
      'w1.1',
      reading(1, 12, 1_200, 3_000, 1_300),
      reading(2, 11, 1_210, 3_000, 1_310),
    );
    const next = (version: number): Recorded =>
      history('w2.1', hold(1, version, 1_400, 3_000, 1_500));
    expect(rules([writer, readers, next(13)])).toEqual([]);
    expect(rules([writer, readers, next(12)])).toEqual(['fence']);
    expect(rules([writer, readers, next(11)])).toEqual(['fence']);
  });

  test("a reader's token must exceed the tokens of earlier writers, but need not exceed the tokens of earlier readers", () => {
    const high = history('w1.1', reading(1, 15, 1_200, 3_000, 1_300));
    const later = (version: number): Recorded =>
      history('w2.1', reading(1, version, 1_210, 3_000, 1_310));
    expect(rules([writer, high, later(11)])).toEqual([]);
    expect(rules([writer, high, later(10)])).toEqual(['fence']);
    expect(rules([writer, high, later(9)])).toEqual(['fence']);
  });
});

describe('a downgrade from a write lock to a read lock', () => {
  const next = String(BigInt(fenceOf(10)) + 1n);
  const written = hold(1, 10, 1_000, 3_000);
  const good = history('w0.1', written, downgrade(1_100, next, 1_300));

  test('counts as a read lock from the start of the call, so other processes may read but not write', () => {
    const reader = history('w1.1', reading(1, 11, 1_200, 3_000, 1_350));
    const within = history('w1.1', hold(1, 11, 1_150, 3_000, 1_160));
    const after = history('w1.1', hold(1, 11, 1_401, 3_000, 1_500));
    expect(rules([good, reader])).toEqual([]);
    expect(rules([good, within])).toEqual(['exclusion']);
    expect(rules([good, after])).toEqual([]);
  });

  test('does not exclude writers if the downgrade fails', () => {
    const failed = history('w0.1', written, downgrade(1_100, undefined, 1_300));
    const within = history('w1.1', hold(1, 11, 1_150, 3_000, 1_160));
    expect(rules([failed, within])).toEqual([]);
  });

  test('does not exclude writers if its process is killed during the call', () => {
    const lines = downgrade(1_100, undefined, 1_300).slice(0, 2);
    const dead = killed(history('w0.1', written, lines), 1_120, 'alone');
    const within = history('w1.1', hold(1, 11, 1_150, 3_000, 1_160));
    expect(rules([dead, within])).toEqual([]);
  });

  test('is reported as an error if it fails with any code other than LOST', () => {
    const lines = downgrade(1_100, undefined, 1_300);
    const refused = lines.with(2, { type: 'unheld', at: 1_300, call: 2, outcome: 'TIMEOUT' });
    expect(rules([history('w0.1', written, refused)])).toEqual(['error']);
  });

  test('must get a higher fencing token than the original write lock', () => {
    const same = history('w0.1', written, downgrade(1_100, fenceOf(10), 1_300));
    const writer = (version: number): Recorded =>
      history('w1.1', hold(1, version, 1_401, 3_000, 1_500));
    expect(rules([same])).toEqual(['fence']);
    expect(rules([good, writer(10)])).toEqual(['fence']);
  });
});
