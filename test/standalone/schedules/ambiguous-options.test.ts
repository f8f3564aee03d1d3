import { expect, test } from 'vitest';
import { planOf } from '../../../src/primitives/schedule/options.ts';
import { ticksOf, type Ticks } from '../../../src/protocol/ticks.ts';
import { textOf } from '../../../src/util/errors.ts';
import { failure } from '../support/diagnostics.ts';

const NOW = Date.parse('2027-01-05T10:00:00Z');

const configured = (cron: string, timeZone = 'UTC'): Ticks =>
  planOf('report', { cron, timeZone, atMost: '1m' }, NOW).ticks;
const stored = (cron: string, timeZone = 'UTC'): Ticks =>
  ticksOf({ every: undefined, cron, timeZone });

function suggestionFor(cron: string): string {
  try {
    configured(cron);
  } catch (error) {
    return /write '(.*?)'/.exec(textOf(error))?.[1] ?? '';
  }
  return expect.fail(`${cron} was accepted`);
}

function nextDays(ticks: Ticks): string {
  let at = NOW;
  return Array.from({ length: 5 }, () => {
    at = ticks.next(at) ?? NaN;
    return new Date(at).toISOString().slice(5, 10);
  }).join(' ');
}

// The days are those of robfig/cron 3.0.1, the parser of Kubernetes.
test.each([
  ['0 0 1 * */1', '02-01 03-01 04-01 05-01 06-01'],
  ['0 0 */1 * 1', '01-11 01-18 01-25 02-01 02-08'],
  ['0 0 1/1 * 1', '01-06 01-07 01-08 01-09 01-10'],
  ['0 0 * * 1/1', '01-06 01-07 01-08 01-09 01-11'],
  ['0 0 * * 1/2', '01-06 01-08 01-11 01-13 01-15'],
  ['0 0 * * 2,wed/2', '01-06 01-08 01-12 01-13 01-15'],
])('%s is rejected, and the suggested expression has the days of a CronJob', (cron, days) => {
  expect(() => configured(cron)).toThrow(failure('INVALID_ARGUMENT', 'Kubernetes'));
  expect(nextDays(configured(suggestionFor(cron)))).toBe(days);
});

test.each([
  '*/1 */1 */1 */1 */1',
  '0 0 */1 * *',
  '0 0 1/1 * ?',
  '0 0 */2 * 1',
  '0 0 * * 2/2',
  '0 0 * * 0/1',
  '0 0 L * 1/2',
  '0 0 0 * * 1/2',
])('%s is accepted, because Kubernetes agrees or rejects it', (cron) => {
  expect(() => configured(cron)).not.toThrow();
});

test.each([
  ['BST', 'Asia/Dhaka'],
  ['ast', 'America/Anchorage'],
])('the time zone %s is rejected, and still means %s in a stored schedule', (short, zone) => {
  expect(() => configured('0 3 * * *', short)).toThrow(failure('INVALID_ARGUMENT', zone));
  expect(stored('0 3 * * *', short).next(NOW)).toBe(configured('0 3 * * *', zone).next(NOW));
});

test.each([
  ['0 0 */1 * MON', '0 0 * * *'],
  ['0 0 0 1-7 * MON', '0 0 1-7 * MON'],
  ['0 0 0 ? * 2', '0 0 0 ? * TUE'],
])('the stored expression %s keeps the days of %s', (ambiguous, plain) => {
  expect(nextDays(stored(ambiguous))).toBe(nextDays(configured(plain)));
});

test.each(['UTC', 'utc', 'GMT', 'Etc/UTC', 'Asia/Kolkata', 'Japan'])(
  'the time zone %s is accepted',
  (zone) => {
    expect(() => configured('0 3 * * *', zone)).not.toThrow();
  },
);
