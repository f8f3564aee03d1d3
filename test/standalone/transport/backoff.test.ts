import { expect, test } from 'vitest';
import { backoffDelay, ExponentialBackoff } from '../../../src/util/backoff.ts';

const POLICY = { initialMs: 100, maxMs: 500 };

function delays(backoff: ExponentialBackoff, count: number, maxMs?: number): number[] {
  return Array.from({ length: count }, () => backoff.next(maxMs));
}

test('the delay doubles up to its limit, and starts again after a reset', () => {
  const backoff = new ExponentialBackoff(POLICY);
  expect(delays(backoff, 5)).toEqual([100, 200, 400, 500, 500]);
  backoff.reset();
  expect(backoff.next()).toBe(100);
  expect([0, 2, 5_000].map((retries) => backoffDelay(POLICY, retries))).toEqual([100, 400, 500]);
});

test('a higher limit continues from the last delay, however many retries there were', () => {
  const backoff = new ExponentialBackoff(POLICY);
  delays(backoff, 50);
  expect(delays(backoff, 3, 3_000)).toEqual([1_000, 2_000, 3_000]);
});

test('jitter spreads a delay over its range', () => {
  const first = (random: number, policy = {}) =>
    new ExponentialBackoff({ ...POLICY, ...policy }, () => random).next();
  expect([first(0), first(0.5), first(0.25, { jitter: [0, 1] })]).toEqual([50, 100, 25]);
});
