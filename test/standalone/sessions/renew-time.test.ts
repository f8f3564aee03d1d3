import { expect, it } from 'vitest';
import { nextRenewTime } from '../../../src/protocol/renew-time.ts';

const at = (clock: string): string => `2026-01-01T${clock}Z`;

it.each([
  ['follows a date that has advanced', '12:00:00.000999', '12:00:00.001', '12:00:00.001000'],
  ['adds 1 µs if the date is the same', '12:00:00.000000', '12:00:00.000', '12:00:00.000001'],
  [
    'adds 1 µs if the date is under 1 s behind',
    '12:00:00.999998',
    '12:00:00.000',
    '12:00:00.999999',
  ],
  ['carries into the next hour', '12:59:59.999999', '12:59:59.000', '13:00:00.000000'],
  ['follows a date that was set back by 1 s', '12:00:01.000000', '12:00:00.000', '12:00:00.000000'],
])('renewTime %s', (_, last, date, expected) => {
  expect(nextRenewTime(at(last), Date.parse(at(date)))).toBe(at(expected));
});

it.each(['1970', '2026', '9999'])(
  'renewTime grows by exactly 1 µs while the date stands still in %s',
  (year) => {
    let last: string | undefined;
    for (let count = 0; count <= 2_500; count += 1) last = nextRenewTime(last, Date.parse(year));
    expect(last).toBe(`${year}-01-01T00:00:00.002500Z`);
  },
);
