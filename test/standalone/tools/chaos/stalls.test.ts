import { expect, test } from 'vitest';
import { monotonic } from '../../../cluster/chaos/history.ts';
import { StallWatch, stalledWithin } from '../../../cluster/chaos/stalls.ts';

test("a late timer is recorded as a machine stall, starting at the timer's due time", () => {
  const watch = new StallWatch();
  // Stop the real timer, so that the `StallWatch` only sees the times that the test passes to `tick()`.
  watch.stop();
  const start = monotonic() + 60_000;
  watch.tick(start);
  const [first] = watch.stalls.splice(0);
  expect(first?.until).toBe(start);
  watch.tick(start + 110);
  watch.tick(start + 300);
  expect(watch.stalls).toEqual([]);
  watch.tick(start + 3_400);
  expect(watch.stalls).toEqual([
    { kind: 'machine-stall', target: 'machine', at: start + 400, until: start + 3_400 },
  ]);
  expect(stalledWithin(watch.stalls, start + 1_400, start + 9_000)).toBe(2_000);
  expect(stalledWithin(watch.stalls, start + 3_400, start + 9_000)).toBe(0);
});

test('one second with over 25 % CPU steal time counts as a stall, and overlapping stalls count once', () => {
  const watch = new StallWatch();
  watch.stop();
  const start = monotonic() + 60_000;
  watch.checkSteal(start, { all: 1_000, stolen: 50 });
  watch.stalls.length = 0;
  watch.add(start + 300, start + 700);
  watch.checkSteal(start + 1_000, { all: 1_200, stolen: 101 });
  expect(stalledWithin(watch.stalls, start - 1_000, start + 2_000)).toBe(1_000);
  watch.checkSteal(start + 2_000, { all: 1_400, stolen: 151 });
  expect(watch.stalls).toHaveLength(2);
});
