import { describe, expect, test } from 'vitest';
import type { Sharing, Line } from '../../../cluster/chaos/history.ts';
import { fenceOf, history, hold, rules, type Recorded } from '../../../cluster/chaos/recorded.ts';

/** Returns the history lines of a call that holds `weight` permits. The semaphore has four permits in total. */
function take(
  weight: number,
  ...[call, version, from, until, release]: [number, number, number, number, number?]
): Line[] {
  const permits: Sharing = { mode: 'permit', weight, limit: 4 };
  return hold(call, version, from, until, release, permits);
}

describe('the permit check', () => {
  const three = history('w0.1', take(3, 1, 10, 1_000, 3_000, 1_500));

  test('accepts concurrent holders up to the permit limit, in one process or in several', () => {
    const one = history('w1.1', take(1, 1, 11, 1_100, 3_000, 1_600));
    const all = history('w0.1', [
      ...take(2, 1, 10, 1_000, 3_000, 1_500),
      ...take(2, 2, 11, 1_100, 3_000, 1_500),
    ]);
    const later = history('w1.1', take(4, 1, 12, 1_501, 3_000, 1_600));
    expect(rules([three, one])).toEqual([]);
    expect(rules([all, later])).toEqual([]);
  });

  test('reports holders that exceed the permit limit, in one process or in several', () => {
    const two = history('w1.1', take(2, 1, 11, 1_499, 3_000, 1_600));
    const own = history(
      'w0.1',
      take(3, 1, 10, 1_000, 3_000, 1_500),
      take(2, 2, 11, 1_100, 3_000, 1_200),
    );
    expect(rules([three, two])).toEqual(['permits']);
    expect(rules([own])).toEqual(['permits']);
  });

  test('sums only the permits that are held at the same moment', () => {
    const others = history(
      'w1.1',
      take(1, 1, 11, 1_050, 3_000, 1_100),
      take(1, 2, 12, 1_150, 3_000, 1_200),
      take(1, 3, 14, 1_250, 3_000),
    );
    expect(rules([three, others])).toEqual([]);
    const more = history('w2.1', take(1, 1, 13, 1_160, 3_000, 1_170));
    expect(rules([three, others, more])).toEqual(['permits']);
  });

  test('reports an exceeded permit limit even if one holder releases its permits much later', () => {
    const long = history('w0.1', take(2, 1, 10, 1_000, 3_000, 2_900));
    const short = history(
      'w1.1',
      take(2, 1, 11, 1_100, 3_000, 1_200),
      take(3, 2, 12, 1_300, 3_000, 1_400),
      take(2, 3, 13, 1_500, 3_000, 1_600),
    );
    expect(rules([long, short])).toEqual(['permits']);
  });
});

describe('fencing tokens of permits', () => {
  const first = history('w0.1', take(1, 1, 10, 1_000, 3_000, 1_200));

  test('must be higher than the tokens of all permits that were held when the request started', () => {
    const higher = history('w1.1', take(1, 1, 11, 1_100, 3_000, 1_200));
    const same = history('w1.1', take(1, 1, 10, 1_100, 3_000, 1_200));
    const lower = history('w1.1', take(1, 1, 9, 1_300, 3_000, 1_400));
    expect(rules([first, higher])).toEqual([]);
    expect(rules([first, same])).toEqual(['fence']);
    expect(rules([first, lower])).toEqual(['fence']);
  });

  describe('that have passed within a process', () => {
    const other = history('w1.1', take(1, 1, 12, 1_050, 3_000, 1_300));
    const secondCall = (version: number) =>
      history('w0.1', [...first.lines], take(1, 2, version, 1_200.5, 3_000, 1_300));
    const acquired = (version: number, how: string): Recorded => {
      const event = { type: 'acquired', lock: 'a', fence: fenceOf(version), how } as const;
      return history('w0-sidecar.1', [{ type: 'event', at: 1_200.2, event }]);
    };

    test('may repeat, and may be lower than those of other processes', () => {
      expect(rules([other, secondCall(10), acquired(10, 'local')])).toEqual([]);
    });

    test('must not be lower than those of the same process', () => {
      expect(rules([secondCall(9), acquired(9, 'local')])).toEqual(['fence']);
    });

    test('do not excuse a grant', () => {
      expect(rules([secondCall(10), acquired(10, 'granted')])).toEqual(['fence']);
      expect(rules([other, secondCall(11), acquired(10, 'local')])).toEqual(['fence']);
    });

    test('do not excuse a grant of the same token to another process', () => {
      const granted = history('w1.1', take(1, 1, 10, 1_200.5, 3_000, 1_300));
      expect(rules([first, granted, acquired(10, 'local')])).toEqual(['fence']);
    });
  });

  test('need not increase between concurrent requests', () => {
    const beside: Sharing = { mode: 'permit', weight: 1, limit: 4 };
    const asked = (version: number): Line[] => [
      { type: 'wait', at: 900, call: 1, lock: 'a', how: 'patient', beside },
      {
        type: 'held',
        at: 1_010,
        call: 1,
        lock: 'a',
        until: 3_000,
        fence: fenceOf(version),
        beside,
      },
      { type: 'release', at: 1_020, call: 1 },
    ];
    expect(rules([first, history('w1.1', asked(10))])).toEqual([]);
    expect(rules([first, history('w1.1', asked(9))])).toEqual([]);
  });
});
