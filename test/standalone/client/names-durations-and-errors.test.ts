import { inspect } from 'node:util';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { connect } from '../../../src/index.ts';
import { lockDelaySeconds } from '../../../src/protocol/lock-delay.ts';
import { limitOf, milliseconds, ttlSeconds } from '../../../src/util/duration.ts';
import { LeaseholdError, isLeaseholdError } from '../../../src/util/errors.ts';
import { microTime, versionOf } from '../../../src/protocol/lease.ts';
import { checkNamespace, leaseName, sessionPrefix } from '../../../src/protocol/lease-name.ts';
import { validUntil } from '../../../src/protocol/validity.ts';
import { electionSettings } from '../../../src/primitives/election/options.ts';
import { renewedAtServer } from '../../../src/protocol/session-lease.ts';
import { forAll } from '../fuzz/budget.ts';
import { failure } from '../support/diagnostics.ts';

describe('names', () => {
  it.each(['Invoices', 'a_b', '-a', 'a-', 'a..b', '.', ' ', 'ü', 'a'.repeat(254), '../etc', 'a/b'])(
    'that are not valid Lease names are converted to a sanitized prefix and a hash: %s',
    (name) => {
      expect(leaseName(name).lease).toMatch(/^([a-z0-9-]{1,40}-)?[0-9a-f]{16}$/);
    },
  );

  it.each(['', 'a'.repeat(1_025), 7 as never])(
    'are rejected if empty, too long or not a string: %j',
    (name) => {
      expect(() => leaseName(name)).toThrow(failure('INVALID_ARGUMENT'));
    },
  );

  it('of sessions begin with the sanitized hostname', () => {
    expect(sessionPrefix('Billing_2.local')).toBe('billing-2-local');
    expect(sessionPrefix('***')).toBe('host');
    expect(sessionPrefix('a'.repeat(300)).length).toBeLessThanOrEqual(200);
  });

  it('of namespaces are DNS labels', () => {
    expect(() => checkNamespace('kube-system')).not.toThrow();
    for (const name of ['', 'a.b', 'A', '-a', 'a'.repeat(64), 'a/b', '..']) {
      expect(() => checkNamespace(name)).toThrow(failure('INVALID_ARGUMENT'));
    }
  });

  it('of namespaces cannot be null', async () => {
    await expect(connect({ namespace: null as never })).rejects.toThrow(
      failure('INVALID_ARGUMENT', 'namespace is null: give a string, or leave it out'),
    );
  });
});

describe('durations', () => {
  it.each([
    [0, 0],
    [1.5, 1.5],
    ['500ms', 500],
    ['30s', 30_000],
    ['1.5s', 1_500],
    ['5m', 300_000],
    ['2h', 7_200_000],
    ['2.3h', 8_280_000],
    ['1.1h', 3_960_000],
    ['0.5ms', 0.5],
    ['1m30s', 90_000],
    ['1h0m0s', 3_600_000],
    ['1m5ms', 60_005],
    ['1h2m3.5s4ms', 3_723_504],
    ['30 seconds', 30_000],
    ['1 minute', 60_000],
    ['2 hours', 7_200_000],
    ['1 millisecond', 1],
  ])('the duration %j is parsed as %j ms', (duration, value) => {
    expect(milliseconds(duration, 'timeout')).toBe(value);
  });

  it.each([
    -1,
    Number.NaN,
    Number.POSITIVE_INFINITY,
    2 ** 31,
    '1d',
    '',
    's',
    '5',
    '1e3s',
    '-1s',
    ' 1s',
    '1m30',
    '1m30m',
    '30s1m',
    '1m 30s',
    '1m1.2.3s',
    '596h60m',
  ])('the invalid duration %j is rejected', (duration) => {
    expect(() => milliseconds(duration, 'timeout')).toThrow(failure('INVALID_ARGUMENT'));
  });

  it.each([
    ['PT0.5S', 500],
    ['PT1M30S', 90_000],
    ['P1DT1H', 90_000_000],
  ])('the Temporal.Duration %s has %i ms', (text, value) => {
    expect(milliseconds(Temporal.Duration.from(text), 'timeout')).toBe(value);
  });

  it.each(['-PT1S', 'P25D', 'P1W', 'P1M', 'P1Y'])(
    'the Temporal.Duration %s is rejected',
    (text) => {
      expect(() => milliseconds(Temporal.Duration.from(text), 'timeout')).toThrow(
        failure('INVALID_ARGUMENT', `timeout is "${text}": give 0 to 596 hours`),
      );
    },
  );

  it('cannot be a Temporal.Instant', () => {
    // @ts-expect-error -- JavaScript callers have no compiler
    expect(() => limitOf(Temporal.Now.instant())).toThrow(failure('INVALID_ARGUMENT'));
  });

  it('may be infinite only for the timeout of a wait', () => {
    expect(limitOf(Infinity)).toBeUndefined();
    expect(limitOf(undefined)).toBeUndefined();
    expect(limitOf('5s')).toBe(5_000);
    expect(() => limitOf(-Infinity)).toThrow('timeout is -Infinity: give');
    expect(() => ttlSeconds(Infinity, 'ttl')).toThrow('ttl is Infinity: give');
    expect(() => lockDelaySeconds(Infinity)).toThrow('lockDelay is Infinity: give');
  });

  it('of a TTL must be whole seconds, from 2 s to 1 h', () => {
    expect(ttlSeconds('15s', 'ttl')).toBe(15);
    for (const bad of ['1s', '2500ms', '61m', 0, 1_999]) {
      expect(() => ttlSeconds(bad, 'ttl')).toThrow(failure('INVALID_ARGUMENT'));
    }
  });

  it('are rejected with a hint if a number without a unit looks like seconds', () => {
    const meant = "is 15: numbers are milliseconds. For seconds, write '15s'";
    expect(() => ttlSeconds(15, 'ttl')).toThrow(`ttl ${meant}`);
    expect(() => lockDelaySeconds(15)).toThrow(`lockDelay ${meant}`);
    expect(() => milliseconds('15', '--timeout')).toThrow(
      /^--timeout is "15": give .*up to '596h'$/,
    );
    expect(() => ttlSeconds('15', 'ttl')).toThrow(
      `ttl is "15": give whole seconds, from '2s' to '3600s'`,
    );
    expect(() => ttlSeconds(1_500, 'ttl')).toThrow("ttl is 1500: give whole seconds, from '2s'");
  });

  it('of an election are rejected unless leaseDuration > renewDeadline > 1.2 * retryPeriod > 0', () => {
    expect(electionSettings({}, 'me')).toMatchObject({ leaseSeconds: 15, renewDeadline: 10_000 });
    for (const unsafe of [
      { leaseDuration: '10s', renewDeadline: '10s' },
      { renewDeadline: '2s', retryPeriod: '2s' },
      { renewDeadline: '2.4s', retryPeriod: '2s' },
      { retryPeriod: 0 },
    ]) {
      expect(() => electionSettings(unsafe, 'me')).toThrow(failure('UNSAFE_CONFIGURATION'));
    }
  });
});

describe('times and versions', () => {
  it('timestamps have exactly six fraction digits and sort chronologically', async () => {
    const moment = fc.double({ min: 0, max: 4e12, noNaN: true });
    await forAll(100, [moment, moment], (a, b) => {
      expect(microTime(a)).toMatch(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z$/);
      if (a + 0.002 < b) expect(microTime(a) < microTime(b)).toBe(true);
    });
    expect(microTime(Date.UTC(2026, 0, 2, 3, 4, 5, 6) + 0.5)).toBe('2026-01-02T03:04:05.006500Z');
  });

  it('a renewal is valid from its send time for the TTL minus a safety margin', () => {
    expect(validUntil(1_000, 15_000)).toBe(13_000);
    expect(validUntil(1_000, 15_000, 5_000)).toBe(11_000);
  });

  it('renewedAtServer() uses the managedFields entry that wrote renewTime, and ignores other edits', () => {
    const managedFields = [
      { time: '2026-01-01T00:00:10Z', fieldsV1: { 'f:spec': { 'f:renewTime': {} } } },
      { time: '2026-01-01T00:09:00Z', fieldsV1: { 'f:metadata': { 'f:labels': {} } } },
      { time: '2026-01-01T00:08:00Z', fieldsV1: { 'f:spec': 'strange' } as never },
    ];
    const renewed = renewedAtServer({ metadata: { name: 's', managedFields } });
    expect(renewed).toBe(Date.UTC(2026, 0, 1, 0, 0, 10));
    expect(renewedAtServer({ metadata: { name: 's' } })).toBeUndefined();
  });

  it('resourceVersions are compared as numbers', () => {
    const of = (resourceVersion?: string): bigint =>
      versionOf({ metadata: { name: 'x', ...(resourceVersion ? { resourceVersion } : {}) } });
    expect(of('9') < of('10')).toBe(true);
    expect([of(), of('abc')]).toEqual([0n, 0n]);
  });
});

it('errors are recognized by name and code, even from another copy of the package', () => {
  const error = new LeaseholdError('LOST', 'gone', { cause: 1 });
  expect(isLeaseholdError(error, 'LOST')).toBe(true);
  expect(isLeaseholdError(error, 'CLOSED')).toBe(false);
  const copy = Object.assign(new Error('gone'), { name: 'LeaseholdError', code: 'LOST' });
  expect(isLeaseholdError(copy, 'LOST')).toBe(true);
  expect(isLeaseholdError(new Error('x'))).toBe(false);
  expect(isLeaseholdError({ name: 'LeaseholdError' })).toBe(false);
});

it('an error without a cause is printed without a cause', () => {
  expect(inspect(new LeaseholdError('LOST', 'gone', { cause: undefined }))).not.toContain('cause');
});
