// @module-tag long
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ticksOf, type Ticks } from '../../../src/protocol/ticks.ts';
import { forAll } from './budget.ts';

const HOUR_MS = 3_600_000;
/** The smallest step between two timestamps, in ms. A double has this precision for dates until 2039. */
const INSTANT_MS = 2 ** -12;

/** Asserts that `next` and `latest` give the same ticks, regardless of the time at which they are called. */
function expectAgreement(ticks: Ticks, at: number): void {
  const next = ticks.next(at);
  if (next === undefined) return;
  expect(next).toBeGreaterThan(at);
  expect(ticks.latest(next)).toBe(next);
  for (const between of [next - INSTANT_MS, at + (next - at) / 2]) {
    if (between > at && between < next) expect(ticks.next(between)).toBe(next);
  }
  const before = ticks.latest(next - INSTANT_MS);
  if (before === undefined) return;
  expect(before).toBeLessThanOrEqual(at);
  expect(ticks.next(before)).toBe(next);
}

describe('the scheduled times (ticks)', () => {
  it('of a fixed interval do not depend on the current time', async () => {
    const every = fc.integer({ min: 1_000, max: 2_147_483_647 });
    const instants = fc.integer({ min: -3, max: 3 }).map((count) => count * INSTANT_MS);
    await forAll(
      5_000,
      [every, fc.nat({ max: 2_100_000_000 }), instants],
      (interval, seconds, off) => {
        const ticks = ticksOf({ every: interval, cron: undefined, timeZone: undefined });
        expectAgreement(ticks, seconds * 1_000);
        expectAgreement(ticks, (ticks.latest(seconds * 1_000) ?? 0) + off);
      },
    );
  });

  it('of a cron expression do not depend on the current time, even around DST changes', async () => {
    const changes = Intl.supportedValuesOf('timeZone').flatMap(changesOf);
    expect(changes.length).toBeGreaterThan(100);
    const near = fc.integer({ min: -30 * HOUR_MS, max: 30 * HOUR_MS });
    await forAll(
      500,
      [expression, fc.constantFrom(...changes), near],
      (cron, { timeZone, at }, off) => {
        expectAgreement(ticksOf({ every: undefined, cron, timeZone }), at + off);
      },
    );
  });
});

const field = (min: number, max: number): fc.Arbitrary<string> => {
  const one = fc.integer({ min, max });
  return fc.oneof(
    fc.constant('*'),
    one.map(String),
    fc.tuple(one, one).map((both) => both.join(',')),
    fc.tuple(one, one).map((both) => both.sort((a, b) => a - b).join('-')),
    fc.integer({ min: 2, max }).map((step) => `*/${step}`),
  );
};
const mostly = (rest: fc.Arbitrary<string>): fc.Arbitrary<string> =>
  fc.oneof({ weight: 4, arbitrary: fc.constant('*') }, rest);
const expression = fc
  .tuple(
    fc.oneof(fc.constant(''), field(0, 59)),
    field(0, 59),
    field(0, 23),
    mostly(fc.oneof(field(1, 31), fc.constant('L'))),
    mostly(field(1, 12)),
    mostly(field(0, 6)),
  )
  .map((fields) => fields.join(' ').trim());

interface Change {
  readonly timeZone: string;
  readonly at: number;
}

/** Returns the times in 2026 at which a time zone's UTC offset changes. The precision is one hour. */
function changesOf(timeZone: string): Change[] {
  const format = new Intl.DateTimeFormat('en', { timeZone, timeZoneName: 'longOffset' });
  const offset = (at: number): string | undefined =>
    format.formatToParts(at).find(({ type }) => type === 'timeZoneName')?.value;
  const changes: Change[] = [];
  const begin = Date.UTC(2026, 0, 1);
  for (let day = 0; day < 365; day += 7) {
    let from = begin + day * 24 * HOUR_MS;
    let to = from + 7 * 24 * HOUR_MS;
    if (offset(from) === offset(to)) continue;
    while (to - from > HOUR_MS) {
      const middle = from + Math.ceil((to - from) / HOUR_MS / 2) * HOUR_MS;
      if (offset(middle) === offset(from)) from = middle;
      else to = middle;
    }
    changes.push({ timeZone, at: to });
  }
  return changes;
}
