import { expect, test } from 'vitest';
import { planOf } from '../../../src/primitives/schedule/options.ts';
import { processWarnings } from '../support/diagnostics.ts';

const NOW = Date.parse('2027-01-05T10:00:00Z');

const ticksOf = (cron: string, timeZone = 'UTC') =>
  planOf('report', { cron, timeZone, atMost: '1m' }, NOW).ticks;

function nextDays(cron: string): string {
  const ticks = ticksOf(cron);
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
])('%s warns once, and suggests an expression for the days of a CronJob', (cron, days) => {
  const warnings = processWarnings();
  expect(nextDays(cron)).not.toBe(days);
  ticksOf(cron);
  const [, suggested = ''] = /write '(.*?)'/.exec(warnings.join()) ?? [];
  expect(nextDays(suggested)).toBe(days);
  expect(warnings).toEqual([expect.stringContaining('Kubernetes')]);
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
])('%s does not warn, because Kubernetes agrees or rejects it', (cron) => {
  const warnings = processWarnings();
  ticksOf(cron);
  expect(warnings).toEqual([]);
});

test.each([
  ['BST', 'Asia/Dhaka'],
  ['ast', 'America/Anchorage'],
])('the time zone %s warns once, and still means %s', (abbreviation, zone) => {
  const warnings = processWarnings();
  for (const cron of ['0 3 * * *', '0 4 * * *']) {
    expect(ticksOf(cron, abbreviation).next(NOW)).toBe(ticksOf(cron, zone).next(NOW));
  }
  expect(warnings).toEqual([expect.stringContaining(`is read as ${zone}`)]);
});

test.each(['UTC', 'utc', 'GMT', 'Etc/UTC', 'Asia/Kolkata', 'Japan'])(
  'the time zone %s does not warn',
  (zone) => {
    const warnings = processWarnings();
    ticksOf('0 3 * * *', zone);
    expect(warnings).toEqual([]);
  },
);
