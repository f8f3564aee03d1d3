// @module-tag long
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { isLeaseholdError } from '../../../src/util/errors.ts';
import type { Lease } from '../../../src/protocol/lease.ts';
import { leaseName } from '../../../src/protocol/lease-name.ts';
import {
  lastTick,
  parseSchedule,
  type LastRun,
  type Plan,
  type RunEntry,
  type ScheduleRecord,
} from '../../../src/protocol/schedule.ts';
import { newSchedule, withEnd, withRun } from '../../../src/protocol/schedule-writes.ts';
import { forAll } from './budget.ts';
import { mangle, mangling } from './mangling.ts';

const moment = fc.integer({ min: 0, max: 4_000_000_000_000 });
const length = fc.nat({ max: 604_800_000 });
const word = fc.string({ unit: 'binary', minLength: 1, maxLength: 12 });
const maybe = <T>(value: fc.Arbitrary<T>): fc.Arbitrary<T | undefined> =>
  fc.option(value, { nil: undefined });

const plan: fc.Arbitrary<Plan> = fc.record({
  every: maybe(length),
  cron: maybe(word),
  timeZone: maybe(word),
  atMost: length,
  atLeast: length,
  catchUp: fc.constantFrom('skip', 'last'),
  retries: fc.constant(3),
  backoff: length,
});
const tries = {
  tryNumber: fc.integer({ min: 1, max: 5 }),
  retries: fc.nat({ max: 5 }),
  firstBegan: maybe(moment),
  request: maybe(word),
  repeats: maybe(moment),
};
const run: fc.Arbitrary<RunEntry> = fc.record({
  id: fc.constantFrom('1f9a3c21-1', 'c01dbe77-42'),
  session: word,
  sessionUid: word,
  ttl: fc.integer({ min: 2, max: 3_600 }),
  process: word,
  tick: moment,
  began: moment,
  atMost: length,
  fence: fc.bigInt({ min: 0n, max: 2n ** 80n }),
  ...tries,
});
const last: fc.Arbitrary<LastRun> = fc
  .record({
    tick: moment,
    began: moment,
    ended: maybe(moment),
    process: word,
    session: word,
    outcome: fc.constantFrom('done', 'failed', 'timed-out', 'stopped', 'lost'),
    message: maybe(word),
    ...tries,
  })
  // The next run adds a message to a lost run that has none.
  .filter(({ outcome, message }) => outcome !== 'lost' || message !== undefined);

/** Parses a Lease after a JSON round trip, as if it came from the API server. */
const stored = (lease: Lease): ScheduleRecord =>
  parseSchedule(JSON.parse(JSON.stringify(lease)) as Lease);
const made = (its: Plan): ScheduleRecord => stored(newSchedule(leaseName('Job'), 'ns', its, 0));

describe('the Lease of a scheduled job', () => {
  it('keeps the schedule and the recorded runs after serializing and parsing', () =>
    forAll(300, [plan, run, run, last], (its, first, second, end) => {
      const begun = stored(withRun(made(its), its, first, 0));
      expect(begun).toMatchObject({ plan: its, run: first, last: undefined, isNewer: false });
      const ended = stored(withEnd(begun, end, 0));
      expect(ended).toMatchObject({ plan: its, run: undefined, last: end });
      const again = stored(withRun(ended, its, second, 0));
      expect(again).toMatchObject({ run: second, last: end });
      const { tick, began, process, session } = second;
      const lost = { tick, began, process, session, outcome: 'lost', ended: undefined };
      const over = stored(withRun(again, its, first, 0));
      expect(over).toMatchObject({ run: first, last: lost, earlier: [end] });
    }));

  it('either fails to parse after corruption, or still names the last tick that ran', () =>
    forAll(
      1_000,
      [plan, run, last, fc.nat({ max: 2 }), mangling],
      (its, begun, end, which, how) => {
        const ended = withEnd(stored(withRun(made(its), its, begun, 0)), end, 0);
        const lease = withRun(stored(ended), its, begun, 0);
        const { annotations = {} } = lease.metadata;
        const key = ['plan', 'run', 'last'].map((name) => `schedule.leasehold.dev/${name}`)[which];
        const text = annotations[key ?? ''] ?? '';
        annotations[key ?? ''] = mangle(Buffer.from(text), how).toString();
        let record: ScheduleRecord;
        try {
          record = parseSchedule(lease);
        } catch (error) {
          expect(isLeaseholdError(error, 'UNREADABLE_RECORD')).toBe(true);
          return;
        }
        if (!record.isNewer) expect(lastTick(record)).toBeTypeOf('number');
        // If the corrupted Lease can be parsed, its recorded runs must stay the same after another write and parse.
        const { run: read, last: over } = record;
        if (read) expect(stored(withRun(record, its, read, 0)).run).toEqual(read);
        if (over) expect(stored(withEnd(record, over, 0)).last).toEqual(over);
      },
    ));
});
