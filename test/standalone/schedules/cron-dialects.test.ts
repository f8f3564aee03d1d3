import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { foreignCron, hasAmbiguousWeekdays } from '../../../src/protocol/cron-dialects.ts';
import { ticksOf } from '../../../src/protocol/ticks.ts';
import { planOf } from '../../../src/primitives/schedule/options.ts';
import { forAll } from '../fuzz/budget.ts';
import { failure } from '../support/diagnostics.ts';

const DAYS = ['SUN', 'MON', 'TUE', 'WED', 'THU', 'FRI', 'SAT'];

it.each([
  ['0 10 * * ? *', "cron: '0 10 * * *'"],
  ['0 10 ? * 2-6 *', "cron: '0 10 * * MON-FRI'"],
  ['cron(0/15 8-17 ? * MON-FRI *)', "cron: '*/15 8-17 * * MON-FRI'"],
  ['0 10 ? * 6L *', "cron: '0 10 * * FRIL'"],
  ['0 10 ? * 3#1 *', "cron: '0 10 * * TUE#1'"],
  ['0 10 1 1 ? 2027', "cron: '0 10 1 1 *', in every year"],
  ['0 10 1 1 * 2027', "cron: '0 10 1 1 *', in every year"],
  ['@every 1h30m', "every: '1h30m'"],
  ['rate(5 minutes)', "every: '5m'"],
  ['30 5/20 10 ? * 7 *', "cron: '30 5-59/20 10 * * SAT'"],
  ['H H * * *', "cron: '0 0 * * *'"],
  ['H/15 * * * *', "cron: '*/15 * * * *'"],
  ['H(0-29)/10 * * * *', "cron: '0-29/10 * * * *'"],
  ['CRON_TZ=Europe/Berlin 0 6 * * *', "cron: '0 6 * * *', timeZone: 'Europe/Berlin'"],
  ['TZ=UTC 0 6 * * *', "cron: '0 6 * * *', timeZone: 'UTC'"],
  ['@every 5m', "every: '5m'"],
  ['daily', "cron: '0 0 * * *'"],
  ['Mon..Fri *-*-* 10:00:00', "cron: '0 10 * * MON-FRI'"],
  ['Mon,Thu 08:30', "cron: '30 8 * * MON,THU'"],
  ['*-*-01 04:00:30', "cron: '30 0 4 1 * *'"],
])(
  "the schedule %s uses another scheduler's syntax, and is rejected with the suggestion %s",
  (cron, options) => {
    const job = (): unknown => planOf('report', { cron, atMost: '1m' }, 0);
    expect(job).toThrow(failure('INVALID_ARGUMENT', options));
    const line = /^cron: '(.*?)'/.exec(options)?.[1];
    if (line !== undefined)
      expect(ticksOf({ every: undefined, cron: line, timeZone: 'UTC' }).next(0)).toBeGreaterThan(0);
  },
);

describe('a cron expression', () => {
  const number = (max: number): fc.Arbitrary<string> =>
    fc.oneof(fc.constant('*'), fc.integer({ min: 1, max }).map(String));
  const times = fc.tuple(number(59), number(23), number(12));
  const days = fc.uniqueArray(fc.integer({ min: 0, max: 6 }), { minLength: 1 });

  it('in AWS syntax is translated to an expression with the same scheduled times', async () => {
    await forAll(100, [times, days], ([minute, hour, month], weekdays) => {
      const names = weekdays.map((day) => DAYS[day]).join(',');
      const numbers = weekdays.map((day) => day + 1).join(',');
      expect(foreignCron(`${minute} ${hour} ? ${month} ${numbers} *`)).toEqual({
        of: 'AWS',
        options: `cron: '${minute} ${hour} * ${month} ${names}'`,
      });
    });
  });

  it("in leasehold's syntax is never detected as another scheduler's syntax, even with seconds or `?`", async () => {
    const day = fc.constantFrom('*', '?', 'L', 'LW', '15W', '1,15', '*/2');
    const weekday = fc.constantFrom('*', '?', 'MON-FRI', '5L', '5#2', '0', '7');
    await forAll(
      100,
      [times, day, weekday, fc.boolean()],
      ([minute, hour, month], a, b, hasSeconds) => {
        const cron = `${hasSeconds ? '0 ' : ''}${minute} ${hour} ${a} ${month} ${b}`;
        expect(ticksOf({ every: undefined, cron, timeZone: 'UTC' }).next(0)).toBeGreaterThan(0);
        expect(foreignCron(cron)).toBeUndefined();
      },
    );
    for (const cron of ['@daily', '@weekly', '2099-12-24T10:00:00']) {
      expect(foreignCron(cron)).toBeUndefined();
    }
  });

  it.each([
    ['0 0 10 ? * 2-6', true],
    ['0 0 10 ? * MON-FRI', false],
    ['0 0 10 * * 2-6', false],
    ['0 10 ? * 2-6', false],
  ])(
    'is checked for weekday numbers that mean other days in Quartz (%s: %s)',
    (cron, isDoubtful) => {
      expect(hasAmbiguousWeekdays(cron)).toBe(isDoubtful);
    },
  );
});
