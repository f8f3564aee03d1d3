import { expect, it } from 'vitest';
import { planOf } from '../../../src/primitives/schedule/options.ts';
import { failure } from '../support/diagnostics.ts';

const planned = (cron: string) => planOf('report', { cron, atMost: '1m' }, 0);

it.each([
  ['0 0/5 8-20 * * ?', '0 0-59/5 8-20 * * ?', '01-01T08:00'],
  ['50,5/20 1/6 * * *', '50,5-59/20 1-23/6 * * *', '01-01T01:05'],
  ['0 0 0 1 JAN/3 ?', '0 0 0 1 JAN-12/3 ?', '04-01T00:00'],
  ['0 0 9 1/1 * MON', '0 0 9 * * MON', '01-05T09:00'],
  ['0 3 * * 7-2', '0 3 * * 0-2', '01-04T03:00'],
  ['10-30/5  3 * * mon-fri/2', '10-30/5  3 * * mon-fri/2', '01-02T03:10'],
  ['0 0 0 1-7 * +MON', '0 0 0 1-7 * +MON', '01-05T00:00'],
  ['0 22-23,0-2 * * *', '0 22-23,0-2 * * *', '01-01T01:00'],
])('the cron expression %s is stored as %s, and is first due at %s', (cron, stored, first) => {
  const { plan, ticks } = planned(cron);
  expect(plan.cron).toBe(stored);
  expect(ticks.next(0)).toBe(Date.parse(`1970-${first}Z`));
});

it.each([
  ['0 22-2 * * *', 'write 22-23,0-2'],
  ['0 0/90 * * * *', "every: '90m'"],
  ['0 0 0 L-3 * *', 'write L'],
  ['0 0 0 1-7 * MON', 'write +MON'],
  ['0 0 0 * * */2', 'starts on Monday'],
  ['0 0 0 ? * 2', 'Sunday in Quartz'],
])('the cron expression %s is rejected with the remedy %s', (cron, remedy) => {
  expect(() => planned(cron)).toThrow(failure('INVALID_ARGUMENT', remedy));
});

it.each(['0 0 0 8-14 * +MON', '0 0 0 * * MON,WED,FRI', '0 0 1-7 * MON'])(
  'the cron expression %s is accepted, because Spring agrees or rejects it',
  (cron) => {
    expect(planned(cron).plan.cron).toBe(cron);
  },
);
