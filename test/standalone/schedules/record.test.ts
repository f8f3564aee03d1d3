import { describe, expect, it } from 'vitest';
import type { Lease } from '../../../src/protocol/lease.ts';
import { leaseName } from '../../../src/protocol/lease-name.ts';
import { isPaused, parseSchedule, type LastRun } from '../../../src/protocol/schedule.ts';
import { newSchedule, withEnd, withPausing } from '../../../src/protocol/schedule-writes.ts';
import { PLAN, lastRun } from '../support/leases.ts';

const LAST = lastRun(Date.UTC(2026, 10, 21, 9));

const after = (last: LastRun): Lease =>
  withEnd(parseSchedule(newSchedule(leaseName('job'), 'ns', PLAN, 0)), last, 0);

describe('the last run of a schedule', () => {
  it('is rejected if a timestamp has no UTC offset, because processes could assume different time zones', () => {
    const lease = after(LAST);
    const { annotations = {} } = lease.metadata;
    const key = 'schedule.leasehold.dev/last';
    annotations[key] = annotations[key]?.replaceAll('.000Z', '') ?? '';
    expect(() => parseSchedule(lease)).toThrow(`annotation ${key} of Lease job cannot be read`);
  });
});

describe('the pause of a schedule', () => {
  const KEY = 'schedule.leasehold.dev/paused';
  const since = Date.UTC(2026, 10, 21, 10);
  const paused = (text: string) => {
    const lease = after(LAST);
    lease.metadata.annotations = { ...lease.metadata.annotations, [KEY]: text };
    return parseSchedule(lease);
  };

  it('is stored as JSON, and can also be read without the optional fields `by` and `reason`', () => {
    const pausing = { since, until: undefined, by: 'mia', reason: 'migration 42' };
    const lease = withPausing(parseSchedule(after(LAST)), pausing);
    const text = lease.metadata.annotations?.[KEY] ?? '';
    expect(text).toBe(
      '{"v":1,"since":"2026-11-21T10:00:00.000Z","by":"mia","reason":"migration 42"}',
    );
    expect(paused(text).pausing).toEqual(pausing);
    const old = paused('{"v":1,"since":"2026-11-21T10:00:00.000Z"}');
    expect(old.pausing).toEqual({ since, until: undefined, by: undefined, reason: undefined });
    expect(isPaused(old)).toBe(true);
  });

  it('ends at the time in its `until` field, even if its `reason` field is malformed', () => {
    const record = paused('{"v":1,"until":"2026-11-21T10:00:00.000Z","by":"","reason":42}');
    expect(record.pausing).toMatchObject({ until: since, by: undefined, reason: undefined });
    expect(isPaused(record)).toBe(false);
  });
});
